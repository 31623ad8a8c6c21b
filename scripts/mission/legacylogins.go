package main

import (
	"sync"
	"sync/atomic"
	"time"
)

const (
	// loginsRoundTrip is the network round-trip time to the server in the variant with a login per tenant.
	loginsRoundTrip = time.Millisecond
	// handshakeRoundTrips precede the LOGIN7 when a server connection is replaced: close, TCP, PRELOGIN, and two
	// for TLS.
	handshakeRoundTrips = 5
)

// loginWaits counts the server logins and handshakes that calls wait for, if each tenant has its own login.
type loginWaits struct {
	calls              sync.Map // start times of the calls in progress, by user
	logins, handshakes atomic.Int64
}

// during runs a user's call, and counts that user's server logins meanwhile as waits.
func (w *loginWaits) during(user string, call func() error) error {
	w.calls.Store(user, time.Now())
	defer w.calls.Delete(user)
	return call()
}

// record implements sandbox.Options.OnLogin7. A handshake that had not ended when the call began
// counts in full.
func (w *loginWaits) record(user string, greeted time.Time) {
	start, waits := w.calls.Load(user)
	if !waits {
		return
	}
	w.logins.Add(1)
	if greeted.After(start.(time.Time)) {
		w.handshakes.Add(1)
	}
}
