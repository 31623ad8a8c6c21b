package sandbox

import (
	"bytes"
	"cmp"
	"errors"
	"maps"

	"sluice.internal/sluice.git/sandbox/tsql"
	"sluice.internal/sluice.git/tds"
)

// stateReporter is an EngineSession that reports its state, for session recovery.
type stateReporter interface {
	States() []tsql.State
	// Restore applies a client's recovery data to a new session.
	Restore(database, language string, states map[byte][]byte) bool
}

// recovery tracks the session state that has been reported to a client. The zero value
// is for a client that did not request session recovery.
type recovery struct {
	reporter stateReporter
	login    map[byte]tsql.State // the state after the login
	reported map[byte]tsql.State
	seq      uint32
	// cancelled means that the next state report belongs to a cancelled request.
	cancelled bool

	database, language string // from the client's recovery data
}

// stateCancel is the ID of a session state with which SQL Server 2022 marks a cancellation. The
// response to the cancelled request reports this state as unrecoverable. The next response reports
// it as recoverable again.
const stateCancel = 254

func cancelState(cancelled bool) tsql.State {
	s := tsql.State{ID: stateCancel, Value: make([]byte, 4), Recoverable: !cancelled}
	if cancelled {
		s.Value[0] = 3
	}
	return s
}

// begin starts tracking a session that has just logged in. If the client sent recovery data, begin
// first restores the session from that data; ok is false if this fails. It returns the session's
// state, encoded for the feature acknowledgement, and marks that state as reported.
func (r *recovery) begin(from []byte) (ack []byte, ok bool) {
	if r.reporter == nil {
		return nil, len(from) == 0
	}
	r.login = map[byte]tsql.State{}
	for _, s := range r.reporter.States() {
		r.login[s.ID] = s
	}
	r.login[stateCancel] = cancelState(false)
	r.reset()
	if len(from) > 0 {
		if err := r.resume(from); err != nil {
			return nil, false
		}
	}
	var states []tds.SessionStateValue
	for _, s := range r.reporter.States() {
		r.reported[s.ID] = s
		states = append(states, tds.SessionStateValue{ID: s.ID, Value: s.Value})
	}
	return tds.AppendSessionStates(nil, states), true
}

var errNoRecovery = errors.New("sandbox: a session that cannot be recovered")

func (r *recovery) resume(from []byte) error {
	d, err := tds.DecodeRecoveryData(from)
	if err != nil {
		return err
	}
	states := map[byte][]byte{}
	for _, record := range [...]tds.RecoveryRecord{d.Initial, d.Current} {
		for _, s := range record.States {
			if s.ID != stateCancel {
				states[s.ID] = bytes.Clone(s.Value)
			}
		}
	}
	r.database, r.language = cmp.Or(d.Current.Database, d.Initial.Database), cmp.Or(d.Current.Language, d.Initial.Language)
	if !r.reporter.Restore(r.database, r.language, states) {
		return errNoRecovery
	}
	return nil
}

// reset records that the client now assumes the login state, as it does after a connection reset.
// The next response therefore reports any state that survived the reset, such as the isolation
// level.
func (r *recovery) reset() { r.reported = maps.Clone(r.login) }

// append appends a SESSIONSTATE token with the states that have changed, and marks them as
// reported. It is called just before a response's final DONE. One token cannot mix recoverable and
// unrecoverable states. If both kinds have changed, the recoverable ones wait for the next
// response.
func (r *recovery) append(dst []byte) []byte {
	if r.reporter == nil {
		return dst
	}
	token := tds.SessionState{SeqNo: r.seq + 1, Recoverable: true}
	var changed []tsql.State
	states := append(r.reporter.States(), cancelState(r.cancelled))
	r.cancelled = false
	for _, s := range states {
		was := r.reported[s.ID]
		if s.Recoverable == was.Recoverable && bytes.Equal(s.Value, was.Value) {
			continue
		}
		changed = append(changed, s)
		token.Recoverable = token.Recoverable && s.Recoverable
	}
	for _, s := range changed {
		if s.Recoverable == token.Recoverable {
			token.States = append(token.States, tds.SessionStateValue{ID: s.ID, Value: s.Value})
			r.reported[s.ID] = s
		}
	}
	if len(token.States) == 0 {
		return dst
	}
	r.seq++
	return token.Append(dst)
}
