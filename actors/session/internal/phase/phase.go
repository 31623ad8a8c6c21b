// Package phase names the phases of a client's connection and adds up the time spent in them.
//
//	Login ──> Idle <──> Busy
//	any phase ──> Done
package phase

import "time"

// Phase is a stage in a connection's life cycle.
type Phase uint8

// The values of Phase.
const (
	Login      Phase = iota // the handshake, and the wait for a backend
	LoginRelay              // a login of several messages is being relayed
	Idle                    // the node waits for the client's next request
	Busy                    // an exchange is in progress
	Done                    // the connection is closed, or about to be
)

func (p Phase) String() string {
	return [...]string{"login", "login relay", "idle", "busy", "done"}[p]
}

// Serving reports whether the login has been accepted and the connection has not ended.
func (p Phase) Serving() bool { return p == Idle || p == Busy }

// Times breaks down a client's time after its login. The times overlap: a client in a transaction is
// also idle or busy.
type Times struct {
	Idle, Busy, InTransaction, Pinned time.Duration
}

// Add adds a phase that has ended. inTransaction and pinned describe the client at its end.
func (t *Times) Add(p Phase, took time.Duration, inTransaction, pinned bool) {
	switch p {
	case Idle:
		t.Idle += took
	case Busy:
		t.Busy += took
	default:
		return
	}
	if inTransaction {
		t.InTransaction += took
	}
	if pinned {
		t.Pinned += took
	}
}
