package deferred

import (
	"math/rand/v2"
	"sync/atomic"
)

// lastDescriptor is the last descriptor that the node has given a client. Descriptors increase, so they also
// order events. They start at a high random value, to avoid the low numbers of servers and the ranges of other nodes.
var lastDescriptor = func() *atomic.Uint64 {
	n := new(atomic.Uint64)
	n.Store(1<<63 | rand.Uint64()>>2)
	return n
}()

// Timestamp is logical, and orders an event relative to the clients' BEGIN requests.
type Timestamp uint64

// Now returns the current Timestamp. Call it before a BEGIN is sent to a server.
func Now() Timestamp { return Timestamp(lastDescriptor.Load()) }

// nextTimestamp returns a Timestamp that is later than every BEGIN sent so far.
func nextTimestamp() Timestamp { return Timestamp(lastDescriptor.Add(1)) }

// Spare is an empty, unnamed transaction that the node has begun at a server, and that belongs to
// no client yet. The zero value means no transaction.
type Spare struct {
	Descriptor uint64 // 0 in TDS 7.1
	Sent       Timestamp
	Report     Report // takes the place of the descriptor in TDS 7.1
}

// Report is what is known of a spare transaction that the server does not announce.
type Report uint8

// The values of Report.
const (
	NoSpare     Report = iota
	Unconfirmed        // a transaction may be open: it must be rolled back, and cannot be adopted
	Confirmed          // the session's last batch has reported a @@TRANCOUNT of 1
)

// Exists reports whether the server may have the transaction.
func (s Spare) Exists() bool { return s.Descriptor != 0 || s.Report != NoSpare }

// Fits reports whether the pre-started transaction s can be used for t. It must not have begun before
// the client's BEGIN, because temporal tables record a transaction's start time in its rows.
func (t *Transaction) Fits(s Spare) bool {
	open := s.Descriptor != 0 || s.Report == Confirmed
	return open && t.Unnamed() && t.began != 0 && t.began <= s.Sent
}

// Unnamed reports whether the client has given the transaction no name.
func (t *Transaction) Unnamed() bool { return t.options().name == "" }

// Adopt uses a spare transaction as the server's side of t, instead of calling Begin. Fits must be
// true.
func (t *Transaction) Adopt(s Spare) { t.server = s.Descriptor }
