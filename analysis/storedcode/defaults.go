package storedcode

import (
	"errors"
	"strings"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/internal/sqlquote"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
)

// Most column defaults are constants, and are created and dropped with scratch tables. Only a default's text
// shows that it is constant, and reading the text waits for DDL locks. So a check reads the text only if the
// set of all defaults has changed.

const (
	rowDefaults       = 'D' // a fingerprint of all column defaults, check constraints, tables and security policies
	rowActiveDefaults = 'A' // a fingerprint of the active defaults, which may depend on the backend or call a function
)

// lockedDefaultsGrace is how long checks for code changes may skip column defaults because one is locked.
const lockedDefaultsGrace = time.Minute

// errDefaultsLocked means that nothing has changed, except perhaps a column default.
var errDefaultsLocked = errors.New("a column default is locked")

// activeDefaultCondition returns a SQL condition that is true for a default k that may depend on the backend, or
// call a user-defined function.
func activeDefaultCondition() string {
	return "(" + sessionDefault() + " OR " + callsFunctionCondition + ")"
}

func defaultsChecksumSelect(tag, sys, view, condition string) string {
	sum := sumOfHashes("k.object_id", "CONVERT(nvarchar(30), k.modify_date, 126)", "p.schema_id", "p.name"+collateBinary)
	return "SELECT CONCAT(" + sqlquote.Unicode(tag) + ", COUNT(1), N' ', " + sum + ") FROM " + sys + view + " k LEFT JOIN " + sys + ".objects p ON p.object_id = k.parent_object_id WHERE " + condition
}

func activeDefaultsSelect(sys string) string {
	return defaultsChecksumSelect(string(rowActiveDefaults), sys, ".default_constraints", activeDefaultCondition())
}

func activeDefaultsQuery(database string) Query {
	sys := sqlquote.Name(database) + ".sys"
	return Query{Kind: roundtrip.CatalogStamp, Text: activeDefaultsSelect(sys) + unionAll + activeExpressionsSelect(sys+".", "")}
}

// defaultsStamp fingerprints a database's column defaults and other expressions (tablerules.go). It is nil if the database has not been read.
type defaultsStamp struct {
	active      string                 // from rowActiveDefaults; "" if the text has not been read
	expressions string                 // from rowActiveExpressions; it is read together with active
	all         atomic.Pointer[string] // the latest fingerprint of all defaults for which active is known to be correct
}

func parseDefaultsStamp(rows []string) *defaultsStamp {
	all, _ := findTaggedRow(rows, rowDefaults)
	active, _ := findTaggedRow(rows, rowActiveDefaults)
	expressions, _ := findTaggedRow(rows, rowActiveExpressions)
	s := &defaultsStamp{active: strings.Clone(active), expressions: strings.Clone(expressions)}
	s.all.Store(new(strings.Clone(all)))
	return s
}

func (s *defaultsStamp) same(o *defaultsStamp) bool {
	switch {
	case s == nil || o == nil:
		return s == o
	case s.active != "" && o.active != "":
		return s.active == o.active && s.expressions == o.expressions
	}
	return *s.all.Load() == *o.all.Load()
}

// sameExpressions reports whether the tables' expressions, apart from default constraints, are unchanged. An
// objectIndex does not list those.
func (s *defaultsStamp) sameExpressions(o *defaultsStamp) bool {
	return s != nil && o != nil && s.expressions == o.expressions
}

// advance records a later stamp for which same is true, so that the next check need not read the text.
func (s *defaultsStamp) advance(later *defaultsStamp) {
	if s != nil {
		s.all.Store(later.all.Load())
	}
}

// readActiveDefaults reads the fingerprint of the active defaults, if d differs from old only in its defaults.
func (d *database) readActiveDefaults(ask queryFunc, name string, old *database) error {
	if !d.sameModules(old) || d.defaults.same(old.defaults) {
		return nil
	}
	rows, active, err := askForRow(ask, activeDefaultsQuery(name), rowActiveDefaults)
	if hasNumber(err, errorLockTimeout) {
		return errDefaultsLocked
	}
	d.defaults.active = active
	d.defaults.expressions, _ = findTaggedRow(rows, rowActiveExpressions)
	return err
}
