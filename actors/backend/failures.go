package backend

// Failures tracks consecutive errors on a connection. A server session can be
// left in a state that fails every request and survives a reset, while health
// checks still pass.
type Failures struct {
	served  bool   // a request has succeeded; until then a new connection would be no better
	client  uint64 // ID of the client that got the latest error
	number  int32  // the error number that the consecutive clients all got
	clients int    // number of consecutive clients that failed
}

// Soundness classifies a connection by whether it can be reused after errors.
type Soundness uint8

const (
	Sound   Soundness = iota
	Suspect           // the connection must be cleaned before the next client
	Failing           // the connection must be closed
)

// A connection is suspect, or failing, after this many consecutive clients got
// the same error and nothing else. Shorter runs are normal for an application
// that repeats a mistake.
const (
	suspectAfter = 3
	failingAfter = 5
)

// Served records a response without an error.
func (f *Failures) Served() { *f = Failures{served: true} }

// Failed records an error. Repeats of it for the same client count once.
func (f *Failures) Failed(client uint64, number int32) Soundness {
	switch {
	case !f.served || client == f.client && number == f.number:
		return Sound
	case number != f.number:
		f.number, f.clients = number, 0
	}
	f.client = client
	f.clients++
	switch {
	case f.clients >= failingAfter:
		return Failing
	case f.clients >= suspectAfter:
		return Suspect
	}
	return Sound
}
