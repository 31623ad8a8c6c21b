package txstate

import "sluice.internal/sluice.git/actors/bucket"

// Fate says whether a backend is kept, released, cleaned or closed after a response, and why.
type Fate uint8

// The values of Fate, in order of precedence.
const (
	ClosedOutOfSync Fate = iota
	CleanedClientLeft
	KeptInTransaction
	KeptPinned
	HeldForNextRequest
	ClosedFailing
	CleanedSuspect
	Released
)

// Fate decides what happens to the backend, given the event that ends a response.
//
// A transaction, pin or identity hold keeps even an unhealthy backend. When that backend is finally
// released, it is closed if its last response was Failing, or cleaned if that response was Suspect.
// Whatever the Fate, leftover session state can also cause a backend to be cleaned or closed at its
// release.
func (m *Machine) Fate(e *Event) Fate {
	unannounced := e.Unannounced
	if e.Kind == EvAnswered { // the request was not sent to the server
		unannounced = m.unannounced
	}
	switch {
	case e.OutOfSync:
		return ClosedOutOfSync
	case m.clientGone:
		return CleanedClientLeft
	case m.tran != 0 || unannounced:
		return KeptInTransaction
	case e.Pinned:
		return KeptPinned
	case e.AwaitsNext:
		return HeldForNextRequest
	case e.Failing:
		return ClosedFailing
	case e.Suspect:
		return CleanedSuspect
	}
	return Released
}

var fates = [...]struct {
	reason         string
	releases, ends bool // whether the backend is released, and whether the client's session ends
	how            bucket.GiveBack
}{
	ClosedOutOfSync:    {"the response left it out of sync", true, true, bucket.Broken},
	CleanedClientLeft:  {"the client has gone", true, true, bucket.Used},
	KeptInTransaction:  {reason: "a transaction is open"},
	KeptPinned:         {reason: "the client is pinned"},
	HeldForNextRequest: {reason: "the next request may read a value of this one"},
	ClosedFailing:      {"it has given several clients the same error", true, false, bucket.Broken},
	CleanedSuspect:     {"the response suggests that its session has ended", true, false, bucket.Used},
	Released:           {"it holds no state of the client", true, false, bucket.Known},
}

// String returns the reason for the fate.
func (f Fate) String() string { return fates[f].reason }

// Abnormal reports whether the backend is closed or cleaned.
func (f Fate) Abnormal() bool { return fates[f].releases && fates[f].how != bucket.Known }
