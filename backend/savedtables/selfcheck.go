package savedtables

import (
	"cmp"
	"context"
	"errors"
	"reflect"
	"slices"
	"strings"

	"sluice.internal/sluice.git/internal/sqlquote"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
)

// SelfCheck tests whether Save can be trusted for this server, login and Format. A proof cannot notice what the
// server hides about both the original and the copy, so SelfCheck uses tables whose features it knows.
//
// The session may have tables of its own. Only the Reason SelfCheckFailed is a verdict about the server. After
// any other, the check can be repeated.
func (c Conn) SelfCheck(ctx context.Context) error {
	r := c.begin(ctx, roundtrip.CheckTables)
	r.inserts = IdentityInserts
	err := r.checkSamples()
	if err == nil {
		err = r.checkComparison()
	}
	if err == nil {
		err = r.checkExclusions()
	}
	return r.finish(verdict(err))
}

// verdict turns the failures that the server is to blame for into SelfCheckFailed.
func verdict(err error) error {
	f, ok := errors.AsType[*Failure](err)
	if ok && (f.Reason == Unreadable || f.Reason == Mismatch || f.refused()) {
		return &Failure{Reason: SelfCheckFailed, Detail: cmp.Or(f.Detail, "the server has refused a test"), Number: f.Number, Class: f.Class}
	}
	return err
}

// checkSamples tests that every allowed feature is listed, is described as it was created, and survives a restore.
func (r *run) checkSamples() error {
	if _, err := r.list(nil); err != nil { // refuses an open transaction before anything is created
		return err
	}
	all := samples()
	objects, names := make([]object, len(all)), make([]string, len(all))
	var sql strings.Builder
	for i := range all {
		names[i] = r.newTrialName()
		objects[i].name = names[i]
		sql.WriteString(all[i].createSQL(names[i]))
	}
	if err := r.exec(sql.String()); err != nil {
		return err
	}
	listed, err := r.list(names)
	if err != nil {
		return err
	}
	for _, name := range names {
		if !slices.ContainsFunc(listed, func(o object) bool { return o.name == name }) {
			return fail(SelfCheckFailed, "", "tempdb's catalog does not list the session's tables")
		}
	}
	tables, err := r.describeSamples(all, objects)
	if err != nil {
		return err
	}
	_, err = r.copyTables(tables, Options{})
	if f, ok := errors.AsType[*Failure](err); ok && slices.Contains(names, f.Table) {
		f.Detail = strings.TrimSuffix("in the test of "+all[slices.Index(names, f.Table)].feature+", "+f.Detail, ", ")
		f.Table = ""
	}
	return err
}

func (r *run) describeSamples(all []sample, objects []object) (tables []*table, err error) {
	sets, err := r.query(describeSQL(objects), describeSets*len(objects), keepCatalog)
	if err != nil {
		return nil, err
	}
	for i := range all {
		s := &all[i]
		switch d, err := readDefinition(objects[i], sets[describeSets*i:]); {
		case err == nil && reflect.DeepEqual(d, s.definition):
			tables = append(tables, &table{name: objects[i].name, definition: d})
		case !s.mayBeRefused || !isUnsupported(err):
			return nil, fail(SelfCheckFailed, "", "tempdb's catalog does not describe "+s.feature+" correctly")
		}
	}
	return tables, nil
}

func isUnsupported(err error) bool {
	f, ok := errors.AsType[*Failure](err)
	return ok && f.Reason == Unsupported
}

// checkComparison tests that the server's comparison notices a small change to a value of each type, and a
// missing duplicate in either table.
func (r *run) checkComparison() error {
	columns, a, b, _ := allTypes()
	var sql strings.Builder
	create := func(rows string) string {
		name, s := r.newTrialName(), sample{definition: definition{columns: columns}, rows: rows}
		sql.WriteString(s.createSQL(name))
		return name
	}
	original, changed, doubled := create(a), create(b), create(a+", "+a)
	if err := r.exec(sql.String()); err != nil {
		return err
	}
	sql.Reset()
	differences := []string{"a missing duplicate", "an additional duplicate"}
	sql.WriteString(compareSQL(columns, doubled, original) + compareSQL(columns, original, doubled))
	for i, c := range columns {
		differences = append(differences, "a changed value of the type "+c.typ.String())
		sql.WriteString(compareSQL(columns[i:i+1], original, changed))
	}
	sets, err := r.query(sql.String(), len(differences), keepShort)
	for i := 0; i < len(sets) && err == nil; i++ {
		if differs, ok := readComparison(&sets[i]); !ok || !differs {
			err = fail(SelfCheckFailed, "", "the server's comparison misses "+differences[i])
		}
	}
	return err
}

// checkExclusions tests that the description reveals each excluded feature. If the server refuses to create a
// feature, then clients cannot have it either.
func (r *run) checkExclusions() error {
	var created []object
	var features []string
	for _, e := range exclusions {
		name := r.newTrialName()
		names := strings.NewReplacer("{table}", sqlquote.Name(name), "{name}", sqlquote.Name(name[1:]))
		err := r.exec(Settings + names.Replace(e.sql))
		if f, ok := errors.AsType[*Failure](err); ok && f.refused() {
			continue
		}
		if err != nil {
			return err
		}
		created, features = append(created, object{name: name}), append(features, e.feature)
	}
	if len(created) == 0 {
		return fail(SelfCheckFailed, "", "the server has refused every test table")
	}
	sets, err := r.query(describeSQL(created), describeSets*len(created), keepCatalog)
	if err != nil {
		return err
	}
	for i := range created {
		if _, err := readDefinition(created[i], sets[describeSets*i:]); err == nil {
			return fail(SelfCheckFailed, "", "tempdb's catalog does not reveal "+features[i])
		}
	}
	return nil
}
