package tdstest

import (
	"errors"
	"fmt"
	"slices"

	"sluice.internal/sluice.git/tds"
)

// Recovery holds the state that a driver keeps for session recovery. The zero value begins a new
// session.
//
// To imitate a driver that finds its connection closed, give the same Recovery to a new Client.
// That client's login then resumes the previous client's session.
type Recovery struct {
	// Java selects how to store the session states that the server returns for a recovery login. If it
	// is true, they become the initial states, as in Microsoft's JDBC driver. Otherwise they count as
	// later changes, as in the .NET driver.
	Java bool
	Data tds.RecoveryData
	Told int // number of SESSIONSTATE tokens received

	begun         bool
	seq           map[byte]uint32 // sequence numbers of Data.Current's states
	unrecoverable map[byte]bool   // states that cannot be recovered
}

// ErrNoRecovery means that a server did not acknowledge session recovery.
var ErrNoRecovery = errors.New("tdstest: no acknowledgement of session recovery")

// Recoverable reports whether every state can be recovered. A driver checks this when it
// finds the connection closed.
func (m *Recovery) Recoverable() bool {
	for _, lost := range m.unrecoverable {
		if lost {
			return false
		}
	}
	return true
}

// feature returns the session recovery feature for the next login.
func (m *Recovery) feature() tds.Feature {
	f := tds.Feature{ID: tds.FeatureSessionRecovery}
	if m.begun {
		f.Data = m.Data.Append(nil)
	}
	return f
}

// begin processes a login response.
func (m *Recovery) begin(r Response) error {
	states, err := acknowledgedStates(r)
	if err != nil {
		return err
	}
	if !m.begun { // otherwise the database, language and collation are already recorded
		m.recordEnvChanges(r, true)
	}
	m.unrecoverable = map[byte]bool{}
	if !m.begun || m.Java {
		for _, s := range states {
			m.Data.Initial.States = withState(m.Data.Initial.States, s)
		}
	} else {
		m.Data.Current.States, m.seq = states, nil
	}
	if m.seq == nil {
		m.seq = map[byte]uint32{}
	}
	m.begun = true
	return nil
}

func acknowledgedStates(r Response) ([]tds.SessionStateValue, error) {
	for _, t := range r.Tokens {
		if t.Kind != tds.TokenFeatureExtAck {
			continue
		}
		ack, err := tds.DecodeFeatureExtAck(t.Body)
		if err != nil {
			return nil, err
		}
		for _, f := range ack.Features {
			if f.ID == tds.FeatureSessionRecovery {
				return tds.DecodeSessionStates(f.Data)
			}
		}
	}
	return nil, ErrNoRecovery
}

func withState(states []tds.SessionStateValue, s tds.SessionStateValue) []tds.SessionStateValue {
	states = slices.DeleteFunc(slices.Clone(states), func(old tds.SessionStateValue) bool { return old.ID == s.ID })
	return append(states, s)
}

func (m *Recovery) recordEnvChanges(r Response, initial bool) {
	to := &m.Data.Current
	if initial {
		to = &m.Data.Initial
	}
	for _, e := range r.EnvChanges(tds.EnvDatabase) {
		to.Database = e.New
	}
	for _, e := range r.EnvChanges(tds.EnvLanguage) {
		to.Language = e.New
	}
	for _, e := range r.EnvChanges(tds.EnvSQLCollation) {
		to.Collation = e.NewBytes
	}
}

// recordResponse records the session changes in a response. It returns an error for
// anything that real drivers would mishandle.
func (m *Recovery) recordResponse(r Response) error {
	for i, t := range r.Tokens {
		switch {
		case t.Kind == tds.TokenEnvChange && len(t.Body) > 0 && tds.EnvType(t.Body[0]) == tds.EnvResetConnection:
			m.Data.Current = tds.RecoveryRecord{}
			m.seq, m.unrecoverable = map[byte]uint32{}, map[byte]bool{}
		case t.Kind == tds.TokenSessionState:
			s, err := tds.DecodeSessionState(t.Body)
			if err != nil {
				return err
			}
			if i != len(r.Tokens)-2 {
				return fmt.Errorf("tdstest: SESSIONSTATE is token %d of %d", i+1, len(r.Tokens))
			}
			if err := m.recordState(s); err != nil {
				return err
			}
		}
	}
	m.recordEnvChanges(r, false)
	return nil
}

func (m *Recovery) recordState(s tds.SessionState) error {
	m.Told++
	for _, v := range s.States {
		if len(v.Value) >= 255 {
			return fmt.Errorf("tdstest: a state of %d bytes, too long for some drivers", len(v.Value))
		}
		if s.SeqNo <= m.seq[v.ID] {
			return fmt.Errorf("tdstest: SESSIONSTATE %d after %d", s.SeqNo, m.seq[v.ID])
		}
		m.seq[v.ID], m.unrecoverable[v.ID] = s.SeqNo, !s.Recoverable
		m.Data.Current.States = withState(m.Data.Current.States, v)
	}
	return nil
}
