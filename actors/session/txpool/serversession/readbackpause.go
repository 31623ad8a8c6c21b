package serversession

import "time"

// The pause after a failed read-back doubles from the first of these values to the second. A lasting failure
// would otherwise add a failed query to each request.
const (
	firstReadBackPause = 10 * time.Second
	maxReadBackPause   = 5 * time.Minute
)

// ReadBackPause keeps a pinned client from repeating a failed query of its session state (a read-back)
// after each request. The cause may be temporary, so the pause ends. The zero value means that no
// read-back has failed during the current pin.
type ReadBackPause struct {
	checksum uint32 // checksum of the queries that failed; 0 once the pause is over
	length   time.Duration
	end      time.Duration // the client connection's age at the end of the pause; 0 until it has started
}

// Failed records the failure of the queries with the given checksum, which is not 0.
func (p *ReadBackPause) Failed(checksum uint32) {
	*p = ReadBackPause{checksum: checksum, length: min(max(2*p.length, firstReadBackPause), maxReadBackPause)}
}

// Active reports whether a pause is in effect.
func (p *ReadBackPause) Active() bool { return p.checksum != 0 }

// Covers reports whether the queries with the given checksum must wait.
func (p *ReadBackPause) Covers(checksum uint32) bool { return p.checksum == checksum }

// Left starts or continues an active pause, and returns the time that remains.
func (p *ReadBackPause) Left(age time.Duration) time.Duration {
	if p.end == 0 {
		p.end = age + p.length
	}
	return max(p.end-age, 0)
}

// Expire ends the pause if its time has passed, and reports whether it did.
func (p *ReadBackPause) Expire(age time.Duration) bool {
	if !p.Active() || p.Left(age) > 0 {
		return false
	}
	p.checksum = 0
	return true
}
