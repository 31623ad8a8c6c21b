// Package serverstate checks the settings that the analyzer predicts against the changes that
// the server reports by SESSIONSTATE and ENVCHANGE.
//
// Microsoft does not document SESSIONSTATE's values, so they are compared but not decoded. A
// change that cannot be confirmed makes its options unknown, and the session reads them back.
package serverstate

import (
	"bytes"
	"encoding/hex"
	"hash/maphash"
	"slices"
	"strings"

	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/tds"
)

// State ids, as SqlClient's test server names them.
const (
	idFlags       = 0
	idDates       = 2
	idDeadlock    = 4
	idLockTimeout = 5
	idIsolation   = 7
	idTextSize    = 9
	idContextInfo = 11
)

// readableOptions returns the options that a state id covers and that statement.ReadBack can read.
func readableOptions(id byte) statement.Options {
	switch id {
	case idFlags:
		return statement.Options(readableFlags)
	case idDates:
		return 1<<statement.DateFirst | 1<<statement.DateFormat | 1<<statement.Language
	case idLockTimeout:
		return 1 << statement.LockTimeout
	case idIsolation:
		return 1 << statement.Isolation
	case idTextSize:
		return 1 << statement.TextSize
	}
	return 0
}

// unknownStateOptions are the options that a state id of unknown meaning may stand for.
const unknownStateOptions = 1<<statement.Isolation - 1<<statement.RemoteProcTransactions | 1<<statement.RowCount | 1<<statement.CostLimit

// maxValue bounds the stored bytes of a value. CONTEXT_INFO, the longest known one, has 128 bytes.
const maxValue = 256

// change is the latest value of a state that has not been checked yet.
type change struct {
	id          byte
	value       []byte
	recoverable bool
}

// Tracker collects the changes reported for one server session.
type Tracker struct {
	login      []tds.SessionStateValue
	changes    []change
	unverified statement.Options
	expected   bool // the client's own SQL explains a change of the ON/OFF options
}

// NewTracker returns the Tracker of a session whose login was answered with these features.
func NewTracker(features []tds.Feature) Tracker {
	var t Tracker
	for _, f := range features {
		if f.ID == tds.FeatureSessionRecovery {
			t.login, _ = tds.DecodeSessionStates(f.Data) // if the states cannot be decoded, every change is read back
		}
	}
	return t
}

// Report records a SESSIONSTATE token.
func (t *Tracker) Report(s tds.SessionState) {
	for _, v := range s.States {
		t.changes = slices.DeleteFunc(t.changes, func(c change) bool { return c.id == v.ID })
		t.changes = append(t.changes, change{v.ID, bytes.Clone(v.Value[:min(len(v.Value), maxValue)]), s.Recoverable})
	}
}

// Expect records which options a request has set.
func (t *Tracker) Expect(set statement.Options) {
	t.expected = t.expected || set&(statement.Options(readableFlags)|1<<statement.Database) != 0
}

// Doubt records that options must be read back, whatever SESSIONSTATE reports.
func (t *Tracker) Doubt(o statement.Options) { t.unverified |= o }

// Reset records a reset of the session, which may keep the isolation level. An unchecked level must then be read back.
// Its reported value proves nothing any more, because the server need not report a return to the login's level.
func (t *Tracker) Reset() {
	unchecked := t.unverified & (1 << statement.Isolation)
	if slices.ContainsFunc(t.changes, func(c change) bool { return c.id == idIsolation }) {
		unchecked = 1 << statement.Isolation
	}
	t.Clear()
	t.unverified = unchecked
}

// Clear records that the session is back in its login state.
func (t *Tracker) Clear() { *t = Tracker{login: t.login, changes: t.changes[:0]} }

// Clone returns a copy that later reports do not change.
func (t *Tracker) Clone() *Tracker {
	c := *t
	c.changes = slices.Clone(t.changes)
	return &c
}

// Pending reports whether any reported change or unverified option awaits Check.
func (t *Tracker) Pending() bool { return len(t.changes) > 0 || t.unverified != 0 }

// Check compares the predicted settings with the changes that the server has reported, and clears
// the Tracker. It returns the client's settings, in which each unconfirmed option is marked
// unknown. The caller must read those options back. Passing the result to Lesson.Learn saves later
// clients that query.
//
// The login is part of the cache key, because defaults differ between logins.
func (t *Tracker) Check(predicted statement.Settings, inferred *Inferred, login uint64, cache *Cache) (statement.Settings, Lesson) {
	var lesson Lesson
	s := predicted
	for _, c := range t.changes {
		options := readableOptions(c.id)
		if options == 0 {
			s = s.Forget(t.unexplainedOptions(c, &predicted))
			continue
		}
		atLogin, _ := t.hasLoginValue(c)
		if atLogin && c.id == idFlags {
			s = inferred.drop(s)
		}
		stated := statement.Settings{}.Adopt(s, options)
		if atLogin && stated == (statement.Settings{}) {
			continue
		}
		key := cacheKey{login, options, maphash.Bytes(cache.seed, c.value), stated}
		if c.id == idFlags {
			key.predicted = stated.Adopt(statement.Settings{}, statement.Options(*inferred)&^stated.Unknown())
			key.options &^= leftToDatabase(&s)
			if !t.expected && !cache.known.Contains(key) { // SQL that the analyzer has missed may have set any option
				key.options = options
			}
			inferred.add(&s, key.options)
		}
		if read, ok := cache.known.Get(key); ok {
			s = s.Adopt(read, key.options)
			continue
		}
		if stated.Unknown() == 0 {
			lesson.keys = append(lesson.keys, key)
		}
		s = s.Forget(key.options)
	}
	s = s.Forget(t.unverified)
	t.Clear()
	return s, lesson
}

// hasLoginValue reports whether a state has the value that the login gave it, and whether the login
// listed it.
func (t *Tracker) hasLoginValue(c change) (same, listed bool) {
	i := slices.IndexFunc(t.login, func(v tds.SessionStateValue) bool { return v.ID == c.id })
	return i >= 0 && bytes.Equal(t.login[i].Value, c.value), i >= 0
}

// unexplainedOptions handles a reported change whose value statement.ReadBack cannot read. It
// returns 0 if the predicted settings account for the change, or if the change does not matter.
// Otherwise it returns the option to mark as unknown.
func (t *Tracker) unexplainedOptions(c change, predicted *statement.Settings) statement.Options {
	states := func(o statement.Options) bool {
		return statement.Settings{}.Adopt(*predicted, o) != statement.Settings{}
	}
	atLogin, listed := t.hasLoginValue(c)
	switch {
	case c.id == idContextInfo:
		digits := strings.ToUpper(hex.EncodeToString(c.value))
		if strings.TrimRight(digits, "0") != strings.TrimRight(strings.TrimPrefix(predicted.ContextInfo(), "0x"), "0") {
			return 1 << statement.ContextInfo
		}
	case atLogin:
	case c.id == idDeadlock:
		if !states(1 << statement.DeadlockPriority) {
			return 1 << statement.DeadlockPriority
		}
	// An unrecoverable state already pins the client. A state that the login response did not list
	// is not a setting.
	case c.recoverable && listed && !states(unknownStateOptions):
		return 1 << statement.OtherOption
	}
	return 0
}
