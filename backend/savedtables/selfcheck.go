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

// exclusionsPerStep keeps a step of the self-check about as short as the save of one table.
const exclusionsPerStep = 3

// Progress records the steps that a self-check has passed. The zero value is its beginning.
type Progress struct {
	// Disabled are the features that have failed, and Cause is the first of those failures.
	Disabled Features
	Cause    *Failure

	steps           int
	createdExcluded bool // the server has accepted a table with an excluded feature
}

// SelfCheck tests whether Save can be trusted for this server, login and Format. A proof cannot notice what the
// server hides about both the original and the copy, so SelfCheck uses tables whose features it knows.
//
// The session may have tables of its own. Only the Reason SelfCheckFailed is a verdict about the server. After
// any other, the check can continue from p, also in another session. After a success, Save must get p.Disabled.
func (c Conn) SelfCheck(ctx context.Context, p *Progress) error {
	r := c.begin(ctx, roundtrip.CheckTables)
	r.inserts = IdentityInserts
	return r.finish(verdict(r.checkFrom(p)))
}

// checkFrom runs the remaining steps. No step needs the tables of another.
func (r *run) checkFrom(p *Progress) error {
	if _, err := r.list(nil); err != nil { // refuses an open transaction before anything is created
		return err
	}
	for steps := r.checkSteps(p); p.steps < len(steps); p.steps++ {
		step := steps[p.steps]
		if step.of&p.Disabled != 0 {
			continue
		}
		err := verdict(step.run())
		if f, ok := errors.AsType[*Failure](err); ok && f.Reason == SelfCheckFailed && step.of != 0 {
			err = r.disable(step.of, f, p)
		}
		if err != nil {
			return err
		}
	}
	if !p.createdExcluded {
		return fail(SelfCheckFailed, "", "the server has refused every test table")
	}
	return nil
}

// checkStep is a test that only the tables with one feature depend on, or all tables if that is 0.
type checkStep struct {
	of  Features
	run func() error
}

func (r *run) checkSteps(p *Progress) (steps []checkStep) {
	for _, o := range slices.Concat([]optionalFeature{{}}, optionalFeatures) {
		add := func(run func() error) { steps = append(steps, checkStep{o.bit, run}) }
		for i, s := range samples(0) {
			if s.of == o.bit {
				add(func() error { return r.checkSample(&samples(p.Disabled)[i]) })
			}
		}
		if slices.Contains(typeFeatures, o.bit) {
			add(func() error { return r.checkComparison(o.bit) })
		}
		for some := range slices.Chunk(exclusions[o.bit], exclusionsPerStep) {
			add(func() error { return r.checkExclusions(some, 0, p) })
		}
	}
	return steps
}

// disable excludes a feature that has failed. Like any excluded feature, the catalog must reveal it: a table in which
// it is hidden would be saved without it.
func (r *run) disable(feature Features, cause *Failure, p *Progress) error {
	var forms []exclusion
	for _, o := range optionalFeatures {
		for _, sql := range o.forms {
			if o.bit == feature {
				forms = append(forms, exclusion{o.name, sql})
			}
		}
	}
	err := r.checkExclusions(forms, feature, p)
	if err == nil {
		p.Disabled, p.Cause = p.Disabled|feature, cmp.Or(p.Cause, cause)
	}
	return err
}

// verdict turns the failures that the server is to blame for into SelfCheckFailed.
func verdict(err error) error {
	f, ok := errors.AsType[*Failure](err)
	if ok && (f.Reason == Unreadable || f.Reason == Mismatch || f.refused()) {
		return &Failure{Reason: SelfCheckFailed, Detail: cmp.Or(f.Detail, "the server has refused a test"), Number: f.Number, Class: f.Class}
	}
	return err
}

// checkSample tests that a table with allowed features is listed, is described as it was created, and survives a restore.
func (r *run) checkSample(s *sample) error {
	name := r.newTrialName()
	if err := r.exec(Settings + s.createSQL(name)); err != nil {
		return err
	}
	listed, err := r.list([]string{name})
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(listed, func(o object) bool { return o.name == name }) {
		return fail(SelfCheckFailed, "", "tempdb's catalog does not list the session's tables")
	}
	sets, err := r.query(describeSQL([]object{{name: name}}), describeSets, keepCatalog)
	if err != nil {
		return err
	}
	d, err := readDefinition(object{name: name}, sets)
	if s.mayBeRefused && isUnsupported(err) {
		return nil
	}
	if err != nil || !reflect.DeepEqual(d, s.definition) {
		return fail(SelfCheckFailed, "", "tempdb's catalog does not describe "+s.feature+" correctly")
	}
	_, err = r.copyTables([]*table{{name: name, definition: d}}, Options{})
	if f, ok := errors.AsType[*Failure](err); ok && f.Table == name {
		f.Detail = strings.TrimSuffix("in the test of "+s.feature+", "+f.Detail, ", ")
		f.Table = ""
	}
	return err
}

func isUnsupported(err error) bool {
	f, ok := errors.AsType[*Failure](err)
	return ok && f.Reason == Unsupported
}

// checkComparison tests that the server's comparison notices a small change to a value of each type of a
// feature, and a missing duplicate in either table.
func (r *run) checkComparison(f Features) error {
	columns, a, b, _ := typesOf(f)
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
func (r *run) checkExclusions(some []exclusion, disabled Features, p *Progress) error {
	var created []object
	var features []string
	for _, e := range some {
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
		return nil
	}
	p.createdExcluded = true
	sets, err := r.query(describeSQL(created), describeSets*len(created), keepCatalog)
	if err != nil {
		return err
	}
	for i := range created {
		if d, err := readDefinition(created[i], sets[describeSets*i:]); err == nil && disabled.Allow(d.features()) == nil {
			return fail(SelfCheckFailed, "", "tempdb's catalog does not reveal "+features[i])
		}
	}
	return nil
}
