// Package clientrecovery implements session recovery (MS-TDS 2.2.6.4) towards clients in
// transaction pooling.
//
// A driver that requests recovery reconnects by itself when it finds its idle connection closed, and
// sends the state that it was last given. The node sends the client's settings in sealed form, never the
// server's state, so any node of the fleet can resume the session. The package does no I/O.
package clientrecovery

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"sluice.internal/sluice.git/actors/session/internal/driver"
	"sluice.internal/sluice.git/actors/session/recovery"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/tds"
)

// Session is the recovery state that a client has been sent.
type Session struct {
	key           recovery.Key
	sentSettings  *statement.Settings // the settings last sent to the client; nil means the login's settings
	seq           uint32              // SeqNo of the last SESSIONSTATE token
	unrecoverable bool                // the client was told that its session cannot be recovered now
	// The recovered flag is set if the login resumed an earlier session, or after Rekey. Drivers
	// differ in how they reset such a session. Reset therefore sets the resend flag, which makes
	// the node send the settings again.
	recovered, resend bool
	pendingReset      driver.PendingReset
}

// errNotTheUsers means that a session may belong to the previous user of a pooled connection.
var errNotTheUsers = errors.New("recovery: the session state may belong to the pooled connection's previous user")

// Login is a client's login, and the response that it would get without recovery.
type Login struct {
	Login7   *tds.Login7
	Keys     recovery.Bound
	Answer   *backend.Answer
	Defaults *statement.Settings // the settings of a new session with this login
}

// Begin starts recovery for a login. If the client is recovering a session, its settings are restored
// into state. Begin returns the login response and the feature to acknowledge.
func Begin(l Login, state *statement.State) (*Session, *backend.Answer, tds.Feature, error) {
	s, answer := &Session{key: l.Keys[0], pendingReset: driver.PendingResetOf(l.Login7)}, l.Answer
	if data, _ := l.Login7.Feature(tds.FeatureSessionRecovery); len(data) > 0 {
		d, err := tds.DecodeRecoveryData(data)
		if err == nil {
			err = s.resume(d, &l, state)
		}
		if err != nil {
			return nil, nil, tds.Feature{}, err
		}
		answer = resumedResponse(answer, d, &state.Settings)
	}
	states, err := s.seal(state.Settings, l.Defaults, recovery.Initial())
	if err != nil {
		return nil, nil, tds.Feature{}, err
	}
	states = append(states, recovery.Tie(s.seq))
	return s, answer, tds.Feature{ID: tds.FeatureSessionRecovery, Data: tds.AppendSessionStates(nil, states)}, nil
}

func (s *Session) resume(d tds.RecoveryData, l *Login, state *statement.State) error {
	b, err := l.Keys.Open(d)
	if err != nil {
		return err
	}
	settings, err := statement.ParseCarried(b)
	if err != nil {
		return err
	}
	// If its pool has a reset pending, a driver sends the original login's database and language.
	database, language := cmp.Or(d.Current.Database, d.Initial.Database), cmp.Or(d.Current.Language, d.Initial.Language)
	if namesDiffer(database, settings.Database()) || namesDiffer(language, settings.Language()) {
		if namesDiffer(database, l.Defaults.Database()) || namesDiffer(language, l.Defaults.Language()) {
			return errNotTheUsers
		}
		settings = settings.AfterReset()
	}
	if s.Withholds(&settings, cmp.Or(d.Initial.Database, l.Defaults.Database())) {
		return errNotTheUsers
	}
	state.Settle(settings.Relative(*l.Defaults), time.Now())
	s.record(&state.Settings)
	s.seq, s.recovered = recovery.LastSeq(d), true
	s.resend = true // an update that the driver has kept would override the login response
	return nil
}

// namesDiffer reports whether two names are both known, and not the same.
func namesDiffer(a, b string) bool { return a != "" && b != "" && !strings.EqualFold(a, b) }

// Withholds reports whether the settings are unsafe to recover because they include session
// context, which often identifies a tenant. Before the reconnect, the driver's pool may pass the
// connection to another user, who must not inherit that context. Recovery is safe only if the node
// could detect such a handover from the new login.
//
// home is the login's database. s may be nil.
func (s *Session) Withholds(settings *statement.Settings, home string) bool {
	if s == nil || s.pendingReset == driver.NeverPending || !settings.Context() {
		return false
	}
	return s.pendingReset == driver.PendingUnseen || !namesDiffer(settings.Database(), home)
}

// resumedResponse returns a login response with the database, language and collation of the session
// that it resumes.
func resumedResponse(a *backend.Answer, d tds.RecoveryData, s *statement.Settings) *backend.Answer {
	resumed := *a
	resumed.Infos = slices.Clone(a.Infos)
	rename := func(number int32, name *string, to, text string) {
		if to == "" {
			return
		}
		*name = to
		for i, m := range resumed.Infos {
			if m.Number == number {
				changed := *m
				changed.Text = fmt.Sprintf(text, to)
				resumed.Infos[i] = &changed
			}
		}
	}
	rename(5701, &resumed.Database, s.Database(), "Changed database context to '%s'.")
	rename(5703, &resumed.Language, s.Language(), "Changed language setting to %s.")
	for _, r := range [...]tds.RecoveryRecord{d.Initial, d.Current} { // only the client knows the collation
		if len(r.Collation) > 0 {
			resumed.Collation = slices.Clone(r.Collation)
		}
	}
	return &resumed
}

// seal encrypts a client's settings. It stores even a default database and language explicitly, because
// the next login may have different defaults.
func (s *Session) seal(settings statement.Settings, defaults *statement.Settings, l recovery.Layout) ([]tds.SessionStateValue, error) {
	if settings.Database() == "" {
		settings = settings.WithDatabase(defaults.Database())
	}
	if settings.Language() == "" {
		settings = settings.WithLanguage(defaults.Language())
	}
	b, err := settings.AppendCarried(nil)
	if err != nil {
		return nil, err
	}
	return s.key.Seal(b, l)
}

func (s *Session) record(settings *statement.Settings) {
	s.sentSettings = nil
	if *settings != (statement.Settings{}) { // most clients keep their login's settings
		sent := *settings
		s.sentSettings = &sent
	}
}

func (s *Session) isUpToDate(settings *statement.Settings) bool {
	if s.sentSettings == nil {
		return !s.resend && *settings == statement.Settings{}
	}
	return !s.resend && *s.sentSettings == *settings
}

// Rekey replaces the key that seals the client's state, and schedules a resend of that state. s may be nil.
func (s *Session) Rekey(keys recovery.Bound) {
	if s != nil && keys != nil {
		s.key = keys[0]
		s.recovered = true
		s.resend = true
	}
}

// Reset records that the client was told of a reset. s may be nil.
func (s *Session) Reset() {
	if s != nil {
		s.sentSettings = nil
		s.unrecoverable = false
		s.resend = s.recovered
		s.pendingReset = max(s.pendingReset, driver.PendingInLoginDatabase)
	}
}

// Outdated reports whether the client needs a recovery update. tied means that its session cannot
// currently be recovered on a new connection.
func (s *Session) Outdated(tied bool, settings *statement.Settings) bool {
	return tied != s.unrecoverable || !tied && !s.isUpToDate(settings)
}

// AppendUpdate appends the SESSIONSTATE token that updates the client.
func (s *Session) AppendUpdate(dst []byte, tied bool, settings, defaults *statement.Settings) []byte {
	var states []tds.SessionStateValue
	if !tied && !s.isUpToDate(settings) {
		var err error
		if states, err = s.seal(*settings, defaults, recovery.Update()); err != nil {
			tied = true // the settings are too large to be recovered
		}
	}
	if tied && s.unrecoverable {
		return dst
	}
	if !tied {
		s.record(settings)
		s.resend = false
	}
	s.unrecoverable = tied
	s.seq++
	states = append(states, recovery.Tie(s.seq))
	return tds.SessionState{SeqNo: s.seq, Recoverable: !tied, States: states}.Append(dst)
}
