package session

import (
	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/internal/refusal"
)

// state is the session's state machine. It maps messages to effects, without sockets, goroutines
// or a clock.
type state struct {
	stage              stage
	lease              *bucket.Lease
	ending             bool // the connection has been interrupted or closed
	transactionPooling bool // transaction pooling: backends are taken request by request
	identified         bool // the client is listed in Server.identified
	draining           bool
	console            bool          // the node itself serves the client
	drainCause         refusal.Cause // the cause of the drain; 0 means that the node is draining
}

type stage uint8

const (
	stageLogin     stage = iota // the client has not sent its login yet
	stageAcquiring              // the session waits for the bucket's reply
	stageServing                // the client has a backend
	stageEnded
)

func (s stage) String() string {
	return [...]string{"login", "acquiring", "serving", "ended"}[s]
}

// effect is an action that the actor must perform.
type effect interface{ effect() }

type (
	doAcquire struct{ login *loginReceived } // route and check the login, and request a backend
	doServe   struct{ lease *bucket.Lease }
	// doAnswerLogin sends the login response without leasing a backend.
	doAnswerLogin struct{ answer *backend.Answer }
	doRefuse      struct{ err error }
	doRelease     struct {
		lease *bucket.Lease
		how   bucket.GiveBack
	}
	doEndConn     struct{ cause error }         // close the client now
	doDrainConn   struct{ cause refusal.Cause } // close the client when it is idle
	doBackendDied struct{ lease *bucket.Lease } // the service decides whether the lease is still in use
	doStop        struct{ reason error }
)

func (doAcquire) effect()     {}
func (doServe) effect()       {}
func (doAnswerLogin) effect() {}
func (doRefuse) effect()      {}
func (doRelease) effect()     {}
func (doEndConn) effect()     {}
func (doDrainConn) effect()   {}
func (doBackendDied) effect() {}
func (doStop) effect()        {}

// enterConsole records that the console serves the client.
func (s *state) enterConsole() { s.stage, s.console = stageServing, true }

// step applies a message to the session's state, and returns the effects to perform.
func (s *state) step(m Msg) []effect {
	switch m := m.(type) {
	case loginReceived:
		if s.stage != stageLogin || s.ending {
			return nil
		}
		s.stage = stageAcquiring
		if m.refused != nil {
			return s.onGranted(granted{Grant: bucket.Grant{Err: m.refused}})
		}
		return []effect{doAcquire{&m}}
	case loginResumed:
		switch {
		case s.stage != stageAcquiring || s.ending:
		case m.err != nil:
			return s.onGranted(granted{Grant: bucket.Grant{Err: m.err}})
		default:
			return []effect{doAcquire{m.login}}
		}
	case granted:
		return s.onGranted(m)
	case connEnded:
		return s.onConnEnded(m)
	case rolledBack:
		if l := s.lease; l != nil {
			s.lease = nil
			return []effect{doRelease{l, m.how}}
		}
	case backendDied:
		if s.stage == stageServing && !s.ending && (s.transactionPooling || s.lease == m.lease) {
			return []effect{doBackendDied(m)}
		}
	case drain:
		if s.console {
			return nil // operators use the console to watch a drain
		}
		s.draining, s.drainCause = true, m.Cause
		if s.stage == stageLogin || s.stage == stageServing { // a waiting login completes first, because it arrived before the drain
			return []effect{doDrainConn{m.Cause}}
		}
	case Kill:
		if s.stage != stageEnded && !s.ending {
			s.ending = true
			return []effect{doEndConn{&refusal.Error{Cause: m.Cause}}}
		}
	}
	return nil
}

func (s *state) onGranted(m granted) []effect {
	l := m.Lease
	switch {
	case s.stage != stageAcquiring:
		// The client left while the grant was on its way.
		if l == nil {
			return nil
		}
		how := bucket.Unused
		if l.Conn == nil {
			how = bucket.Gone
		}
		return []effect{doRelease{l, how}, doStop{}}
	case m.Err != nil:
		s.stage = stageServing // the session ends once the client has the error
		return []effect{doRefuse{m.Err}}
	}
	s.stage = stageServing
	var out []effect
	switch {
	case s.transactionPooling && l != nil:
		out = []effect{doRelease{l, bucket.Unused}, doAnswerLogin{l.Conn.Answer}}
	case s.transactionPooling:
		out = []effect{doAnswerLogin{m.Answer}}
	default:
		s.lease = l
		out = []effect{doServe{l}}
	}
	if s.draining {
		out = append(out, doDrainConn{s.drainCause})
	}
	return out
}

func (s *state) onConnEnded(m connEnded) []effect {
	if s.stage == stageEnded {
		return nil
	}
	s.stage, s.ending = stageEnded, true
	out := []effect{}
	if l := s.lease; l != nil {
		s.lease = nil
		out = append(out, doRelease{l, m.how})
	}
	// The bucket watches the actor, so stopping also withdraws a queued request.
	return append(out, doStop{})
}
