package backend

import "sluice.internal/sluice.git/tds"

// Failures tracks consecutive errors on a connection. A server session can be
// left in a state that fails every request and survives a reset, while health
// checks still pass.
type Failures struct {
	hasSucceeded  bool   // a request has succeeded; until then a new connection would be no better
	client        uint64 // ID of the client that got the latest error
	errorNumber   int32  // the error number that the consecutive clients all got
	failedClients int    // number of consecutive clients that failed
}

// Soundness classifies a connection by whether it can be reused after errors.
type Soundness uint8

const (
	Sound   Soundness = iota
	Suspect           // the connection must be cleaned before the next client
	Failing           // the connection must be closed
)

// A connection becomes Suspect, and then Failing, when this many clients in a row get the same
// error on it and no request succeeds. Shorter runs are normal for an application that repeats a
// mistake.
const (
	suspectThreshold = 3
	failingThreshold = 5
	// unknownNameFactor lengthens both runs for an unknown name. While a deployment replaces a view, half of
	// the requests may fail on every connection, and new connections would only add logins to the disturbance.
	unknownNameFactor = 4
)

// Served records a response without an error.
func (f *Failures) Served() { *f = Failures{hasSucceeded: true} }

// Failed records that a client got an error, and returns whether the connection can be reused. The
// error is ignored if the same client has just had it, or if no request has ever succeeded on the
// connection.
func (f *Failures) Failed(client uint64, number int32) Soundness {
	switch {
	case !f.hasSucceeded || client == f.client && number == f.errorNumber:
		return Sound
	case number != f.errorNumber:
		f.errorNumber, f.failedClients = number, 0
	}
	f.client = client
	f.failedClients++
	run := f.failedClients
	if tds.IsUnknownName(number) {
		run /= unknownNameFactor
	}
	switch {
	case run >= failingThreshold:
		return Failing
	case run >= suspectThreshold:
		return Suspect
	}
	return Sound
}
