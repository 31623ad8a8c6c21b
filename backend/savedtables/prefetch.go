package savedtables

import (
	"errors"
	"slices"
	"strings"

	"sluice.internal/sluice.git/tds"
)

// Most saves find the tables of the previous one, and so would send the same four batches. They are then sent as one.
// Each step still makes its own batch and checks, and uses the prefetched results only if it would have sent that text.

// batch is the text of a step, and its number of result sets.
type batch struct {
	sql  string
	sets int
}

// prefetch runs the steps that a save of the previous tables would take. After a refusal, the steps run one by one.
func (r *run) prefetch(o Options) error {
	isUnknown := func(p provedTable) bool {
		return !slices.ContainsFunc(o.Names, func(name string) bool { return strings.EqualFold(name, p.name) })
	}
	previous := Proof{tables: slices.DeleteFunc(slices.Clone(o.Proved.tables), isUnknown)}
	if len(previous.tables) == 0 || len(previous.tables) != len(o.Names) {
		return nil
	}
	steps, sql := previous.steps(listingFor(o))
	count := 0
	for _, step := range steps {
		count += step.sets
	}
	sets, err := r.query(sql, count, keepCatalog+MaxBytes)
	if f, ok := errors.AsType[*Failure](err); ok && f.Reason != Interrupted && f.Reason != TooSlow {
		return nil
	}
	r.expected, r.prefetched = steps, sets
	return err
}

// steps returns the batches of a save that finds the same definitions, and a text that has their results. The rows are
// included only if no change to them could make their transfer long.
func (p Proof) steps(list listing) (steps []batch, sql string) {
	n := len(p.tables)
	objects := make([]object, n)
	var measure, export, limited strings.Builder
	var size int64
	for i, t := range p.tables {
		objects[i].name = t.name
		measure.WriteString(t.measure)
		export.WriteString(selectAll + t.source)
		limited.WriteString(selectFirstRound + t.source)
		size += t.maxSize
	}
	steps = []batch{list.batch(), {describeSQL(objects), describeSets * n}, {measure.String(), n}}
	sql = steps[0].sql + "IF @@TRANCOUNT > 0 RETURN\n" + steps[1].sql + steps[2].sql
	if size > MaxBytes {
		return steps, sql
	}
	// A table that reaches the limit is measured again, which discards these rows.
	return append(steps, batch{export.String(), n}), sql + limited.String()
}

// takePrefetched returns the results of a batch if it is the next that was prefetched. Otherwise it discards the rest.
func (r *run) takePrefetched(b batch) (sets []tds.ResultSet, ok bool) {
	if len(r.expected) == 0 || r.expected[0] != b {
		r.expected, r.prefetched = nil, nil
		return nil, false
	}
	sets, r.prefetched = r.prefetched[:b.sets], r.prefetched[b.sets:]
	r.expected = r.expected[1:]
	return sets, true
}

// maxFirstRound returns the largest possible size of the rows that selectFirstRound returns. It exceeds MaxBytes if that
// size is unlimited, or if the table has more rows.
func (t *table) maxFirstRound() int64 {
	const maxFixedSize = 72 // a datetimeoffset as a string; it also covers the length of a string
	var row int64
	for _, c := range t.columns {
		if c.typ.size == unlimited || t.rows >= firstRound {
			return MaxBytes + 1
		}
		row += max(c.typ.size, 0) + maxFixedSize
	}
	return row * firstRound
}
