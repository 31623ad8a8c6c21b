package storedcode

import (
	"cmp"
	"slices"
	"time"

	"sluice.internal/sluice.git/analysis/readonly"
	"sluice.internal/sluice.git/analysis/statement"
)

// Undo says whether a cancel, a rollback and a reset undo a request, however far it has run.
type Undo struct {
	// Proven means that they do. If Writes is set, that also requires the request to run in a transaction.
	Proven bool
	// Pending means that the answer depends on a lookup, which has been requested.
	Pending bool
	// Writes means that the request may change rows of a permanent table. Otherwise it only reads and locks.
	Writes bool
	// TempWrites means that its code may write #tables that the session had before.
	TempWrites bool
	// Partway means that a cancel alone might leave a completed write in the transaction, or might end the transaction.
	Partway bool
}

// Undo answers for a request that was sent at the given time, and is still running. v must come from
// statement.Judge.ForUndo. Undo waits for lookups until the deadline.
func (k *Client) Undo(v *statement.Verdict, sent, deadline time.Time) Undo {
	own := statement.UndoOf(v)
	footprint, _ := v.Footprint()
	if own.Irreversible || k.view == nil || k.UncommittedCode() {
		return Undo{}
	}
	read := k.newNameRead(k.event)
	read.firstUse = sent
	read.spidSilenced = true // a rollback has nothing to undo for it
	for stage := 0; ; stage++ {
		w := readWalk{read: read, mode: requestAll, firstObstacle: firstObstacle{full: true}, undo: new(undoFindings)}
		database := k.view.place.Database
		for o := range footprint.Objects() {
			w.visit(nameUse{Object: o}, database)
		}
		w.visitTargets(&own, database, false)
		if u := w.undoResult(); !u.Pending || stage == maxStages || !w.pending.await(deadline) {
			return u
		}
	}
}

// ConfirmCalls replaces the Confirmation from CheckReads for a transaction whose session is busy. It reports whether a
// check that began after the last call shows that the procedures have only read. pending means that the answer depends
// on a lookup, for which ConfirmCalls waits until the deadline.
func (r *Reads) ConfirmCalls(deadline time.Time) (confirmed, pending bool) {
	if r.set == nil || r.set.obstacle != readonly.None || r.set.refused {
		return false, false
	}
	for _, p := range r.set.pending {
		if confirmed, pending := p.confirm(deadline); !confirmed {
			return false, pending
		}
	}
	return true, false
}

func (p nameRead) confirm(deadline time.Time) (confirmed, pending bool) {
	if p.view == nil {
		return false, false
	}
	for stage := 0; ; stage++ {
		w := readWalk{read: p, mode: requestAll, undo: new(undoFindings)}
		w.visit(nameUse{Object: p.Object}, p.view.place.Database)
		switch {
		case !w.callsFirstSchemas(), w.obstacle != readonly.None, w.refused:
			return false, false
		case !w.unknown:
			return true, false
		case stage == maxStages || !w.pending.await(deadline):
			return false, true
		}
	}
}

// callsFirstSchemas is the part of callCondition that a check cannot replace: a procedure that has run and was dropped
// leaves no trace, so each must be in the first schema that the server tries. It requests an unknown default schema.
func (w *readWalk) callsFirstSchemas() bool {
	v := w.read.view
	for _, called := range w.procedures {
		switch schema := v.schema.Load(); {
		case called.name.Schema != "":
		case called.name.Database != v.place.Database:
			return false
		case schema == nil:
			unlock := v.lib.lock()
			w.submit(v, &v.schemaTask)
			unlock()
			w.unknown = true
		case *schema != called.code.schema:
			return false
		}
	}
	return true
}

// await waits for the end of the attempt, and returns false if there is none or the deadline comes first.
func (p progress) await(deadline time.Time) bool {
	if p.done == nil {
		return false
	}
	select {
	case <-p.done:
		return true
	case <-time.After(time.Until(deadline)):
		return false
	}
}

// undoFindings is the part of a readWalk that only Client.Undo needs. Such a walk also follows the targets of writes.
type undoFindings struct {
	irreversible   bool
	writes         bool
	calleeWrites   bool
	tempWrites     bool
	partway        bool
	waitsAfterCall bool
}

func (w *readWalk) undoResult() Undo {
	u := w.undo
	switch {
	case u.irreversible, w.refused, w.obstacle.Final(), w.hazards&readonly.UnknownCode != 0:
		return Undo{}
	case w.unknown:
		return Undo{Pending: true}
	}
	return Undo{Proven: true, Writes: u.writes, TempWrites: u.tempWrites, Partway: u.partway || u.waitsAfterCall && u.calleeWrites}
}

// visitTargets records what a text does, and follows the objects that it may write. A trigger is a part of the statement
// that fires it, so the order of its own statements does not matter.
func (w *readWalk) visitTargets(text *statement.Undo, database string, inTrigger bool) {
	u := w.undo
	u.irreversible = u.irreversible || text.Irreversible
	u.writes = u.writes || len(text.Targets) > 0
	u.tempWrites = u.tempWrites || text.TempWrites
	u.partway = u.partway || text.Partway && !inTrigger
	u.waitsAfterCall = u.waitsAfterCall || text.WaitsAfterCall && !inTrigger
	for _, target := range text.Targets {
		w.visitTarget(target, target.Access, database)
	}
}

// visitTarget follows a write. Without a schema, every schema counts, because the catalog knows only which have code.
func (w *readWalk) visitTarget(o readonly.Object, a readonly.Access, database string) {
	o.Access, o.Schema = a, cmp.Or(o.Schema, statement.AnyName)
	w.visit(nameUse{Object: o}, database)
}

// visitUndo is the part of visitUses for Client.Undo.
func (w *readWalk) visitUndo(o *footprint, from nameUse) {
	if o.undo != nil {
		w.undo.calleeWrites = w.undo.calleeWrites || from.Access == readonly.Calls && len(o.undo.Targets) > 0
		w.visitTargets(o.undo, from.Database, o.kind == "TR")
	}
}

// visitWritten follows all that a write to a name may run or change.
func (w *readWalk) visitWritten(name nameUse, objects []footprint) {
	for i := range objects {
		o := &objects[i]
		if o.modifiedAfter.After(w.read.firstUse) { // an earlier version may be running
			w.noteIn(readonly.CodeUnconfirmed, name)
		}
		inserts := name.Access == readonly.Inserts
		switch o.kind {
		case identityKind:
			w.undo.irreversible = w.undo.irreversible || inserts
		case "D":
			if inserts {
				w.visitUses(o, name)
			}
		case "FK", setDefaultKind:
			child := o.uses[0]
			w.visitTarget(child, child.Access, name.Database)
			child.Access = readonly.Selects
			w.visit(nameUse{Object: child}, name.Database)
		case "V", "IF", "SN":
			w.undo.irreversible = w.undo.irreversible || o.tempTables
			w.visitUses(o, name)
			for _, base := range o.uses {
				w.visitTarget(base, name.Access, name.Database)
			}
		default:
			w.visitUses(o, name)
		}
	}
}

// awaitsCheckForUndo requests a check that begins after the name's last request was sent, unless there has been one. Only
// that shows which procedures and triggers have run. Views and functions cannot write, so they need none. The caller
// holds the library's lock.
func (w *readWalk) awaitsCheckForUndo(v *View, name nameUse) bool {
	if w.undo == nil || name.Access != readonly.Calls && !name.Access.Writes() {
		return false
	}
	c, used := v.current.Load(), w.read.firstUse
	if w.read.ended.After(used) {
		used = w.read.ended
	}
	if !c.needsCheckAfter(used) {
		return false
	}
	w.submit(v, &c.read)
	return true
}

// The values of definition.kind that only writeFootprints has.
const (
	identityKind   = "ID" // the table has an identity column
	setDefaultKind = "FD" // like FK, for a foreign key with the action SET DEFAULT
)

// undoSelects returns the selects that writeFootprints needs besides writeSelects.
func (q definitionSelects) undoSelects() []string {
	indexes, where := q.matchClauses("p", "d")
	return []string{
		q.objectsSelect("o", "", "('IF')"),
		q.cascadesSelect(setDefaultKind, "3 IN (f.delete_referential_action, f.update_referential_action)"),
		"SELECT CONCAT(N'" + identityKind + "1', d.name" + collateBinary + indexes + ", NCHAR(1))" + withTable(q.sys, q.sys+"columns k WITH (NOLOCK)", "k.object_id") +
			" JOIN " + q.sys + "schemas d ON d.schema_id = p.schema_id WHERE k.is_identity = 1" + where,
	}
}

// tablePartFootprint returns the footprint of a definition that belongs to a table, and has no version of its own.
func tablePartFootprint(d definition) (o footprint, ok bool) {
	o = footprint{kind: d.kind, schema: d.schema}
	switch {
	case d.kind == identityKind:
	case d.kind == "FK":
		o.uses = []readonly.Object{{Access: readonly.Changes, Schema: d.schema, Name: d.text}}
	case d.kind == setDefaultKind:
		o.uses = []readonly.Object{{Access: readonly.Inserts, Schema: d.schema, Name: d.text}}
	case slices.Contains([]string{"D", ruleKind}, d.kind):
		o.analyze(d.text, false)
	default:
		return o, false
	}
	return o, true
}
