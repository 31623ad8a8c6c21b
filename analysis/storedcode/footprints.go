package storedcode

import (
	"slices"
	"strings"
	"time"
	"unsafe"

	"sluice.internal/sluice.git/analysis/readonly"
	"sluice.internal/sluice.git/analysis/statement"
)

// dateResolution is an upper bound on the resolution of the server's dates.
const dateResolution = 20 * time.Millisecond

// footprints is the result of a lookup that decides whether a transaction can be released. It has the
// footprint of each object that one name may resolve to. Unlike a summary, it has IDs and dates, so
// databases never share it. It is immutable.
type footprints struct {
	objects []footprint
	readAt  time.Time // when the query was sent
}

// footprint describes a module, a synonym, or one computed column or security predicate of a table.
type footprint struct {
	kind, schema       string
	id, schemaID, date string
	// The object was last modified between these times, on the node's clock. modifiedBefore is at most the end
	// of the lookup, so confirming a call that began after the lookup does not depend on the server's clock.
	modifiedAfter, modifiedBefore time.Time

	obstacle    readonly.Obstacle
	hazards     readonly.Hazards
	beyondLocks bool // see readonly.Footprint.BeyondLocks
	tempTables  bool // see readonly.Footprint.TempTables
	uses        []readonly.Object
	undo        *statement.Undo // nil if it is the zero value
	// impersonates means that the module, or a part of it, may run as another user than its caller.
	impersonates bool
}

// size accepts a nil f.
func (f *footprints) size() (n int) {
	const textBytes, useBytes = 128, 96
	if f != nil {
		for _, o := range f.objects {
			n += int(unsafe.Sizeof(o)) + textBytes + useBytes*len(o.uses)
			if o.undo != nil {
				n += int(unsafe.Sizeof(*o.undo)) + useBytes*len(o.undo.Targets)
			}
		}
	}
	return n
}

// addFootprints stores the results of a batch's footprint lookups. It also derives footprints for the
// procedures, views and functions that were fetched for their summaries.
func (g *graphRead) addFootprints(batch []*node, found [][]definition, rows []string, sent time.Time) {
	end, _ := findTaggedRow(rows, rowEnd)
	hidden := end != string(rowPermission) || batch[0].kind >= queryFootprints && g.source.reader.hasHiddenObjects(rows)
	for i, n := range batch {
		if !n.wantsFootprints() {
			if n.kind == writeSummary || n.database != "" || n.systemScope() != 0 || len(found[i]) == 0 {
				continue
			}
			kind := callFootprints
			if n.kind == querySummary {
				kind = queryFootprints
			}
			n = &node{lookup: lookup{kind: kind, scope: n.scope, schema: n.schema, name: n.name}}
			g.derivedFootprints = append(g.derivedFootprints, n)
		}
		n.fetched = true
		if hidden {
			n.hide()
			continue
		}
		n.knowledge = codeRead
		if !g.guardAnalyzer(n, func() { n.footprints = newFootprints(found[i], n.kind, sent) }) {
			n.hide()
			continue
		}
		n.failed = n.footprints == nil
	}
}

// newFootprints returns nil if a row is malformed, or an object is so new that another change could get the
// same date.
func newFootprints(found []definition, kind lookupKind, sent time.Time) *footprints {
	const layout = "2006-01-02T15:04:05"
	f, received := &footprints{readAt: sent}, time.Now()
	for _, d := range found {
		if d.kind == "D" && kind != writeFootprints { // a read runs no column default
			continue
		}
		if o, ok := tablePartFootprint(d); ok {
			f.objects = append(f.objects, o)
			continue
		}
		fields := strings.Fields(d.version)
		if len(fields) != 4 {
			return nil
		}
		modified, badDate := time.Parse(layout, fields[2])
		serverTime, badTime := time.Parse(layout, fields[3])
		age := serverTime.Sub(modified)
		if badDate != nil || badTime != nil || age < dateResolution && -age < received.Sub(sent)+dateResolution {
			return nil
		}
		o := footprint{kind: d.kind, schema: d.schema, id: fields[0], schemaID: fields[1], date: fields[2], modifiedBefore: received}
		if age > 0 { // a restored database may have dates in the future
			o.modifiedAfter = sent.Add(-age).Add(-dateResolution)
			o.modifiedBefore = received.Add(-age).Add(dateResolution)
		}
		o.analyze(d.text, kind == callFootprints || d.kind == "TR")
		f.objects = append(f.objects, o)
	}
	return f
}

// analyze finds the obstacle in a text, or else the names that it uses.
func (o *footprint) analyze(text string, called bool) {
	var f readonly.Footprint
	var undo statement.Undo
	switch {
	case o.kind == "ET":
		f.Note(readonly.Remote)
	case text == "": // encrypted, CLR or extended
		f.Note(readonly.UnreadableCode)
	case o.kind == "SN" && called:
		f, undo = statement.FootprintAndUndoOf("AS EXEC "+text, true)
	case o.kind == "SN":
		f, undo = statement.FootprintAndUndoOf("FROM "+text, false)
	default:
		f, undo = statement.FootprintAndUndoOf(text, called && o.kind != "FN")
	}
	if f.Cursors.Fetched {
		f.Note(readonly.OtherStatement)
	}
	undo.Irreversible = undo.Irreversible || f.Irreversible
	if !undo.IsZero() {
		o.undo = &undo
	}
	o.obstacle = f.Obstacle
	o.hazards = f.Hazards
	o.beyondLocks = f.BeyondLocks
	o.tempTables = f.TempTables
	o.impersonates = f.Impersonates
	o.uses = slices.Collect(f.Objects())
	for i, name := range o.uses {
		if name.Schema == "" && (o.kind == "SN" || name.Database != "") { // the schema depends on the executing user
			o.uses[i].Schema = statement.AnyName
		}
	}
}
