package directory

import (
	"context"
	"sync"
	"time"
)

const (
	// maxWait is how long a login waits for a directory read. maxWaiting is how many logins may wait
	// at once. Waiting logins count as clients, so without this limit a flood of unknown names could
	// crowd out real clients.
	maxWait    = 3 * time.Second
	maxWaiting = 256
	// A read is followed by a pause of pauseFactor times its duration, within these limits.
	pauseFactor          = 4
	minPause             = time.Second
	minPauseAfterFailure = 5 * time.Second // minimum pause after a failed read
	maxPause             = 30 * time.Second
)

// Rereader reads the source for logins with unknown names. A login waits for a read that begins
// after it has arrived, and shares that read with all others. No method but Run does I/O.
type Rereader struct {
	requested chan struct{} // signals Run that a read has been requested

	mu           sync.Mutex
	next         chan struct{} // closed after the next read; nil: none is requested
	waiting      int
	readStart    time.Time     // start of the read in progress; zero if there is none
	lastDuration time.Duration // duration of the last read
	notBefore    time.Time     // end of the pause after the last read
}

// NewRereader returns a Rereader. The caller must call Run.
func NewRereader() *Rereader { return &Rereader{requested: make(chan struct{}, 1)} }

func pauseAfter(took time.Duration) time.Duration {
	return min(max(pauseFactor*took, minPause), maxPause)
}

// Request schedules a directory read, and returns a function that waits for the read. The caller
// must call that function unless it is nil.
//
// The function is nil if the read is not expected to end within maxWait, or if maxWaiting logins
// are already waiting. With hurry set, it is also nil if the read cannot begin now. The read stays
// scheduled in all of these cases.
func (r *Rereader) Request(hurry bool) (wait func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.next == nil {
		r.next = make(chan struct{})
		r.requested <- struct{}{}
	}
	delay, took := max(time.Until(r.notBefore), 0), r.lastDuration
	if !r.readStart.IsZero() {
		running := time.Since(r.readStart)
		took = max(took, running)
		delay = took - running + pauseAfter(took)
	}
	if delay+took > maxWait || hurry && delay > 0 || r.waiting == maxWaiting {
		return nil
	}
	r.waiting++
	done := r.next
	return func() {
		select {
		case <-done:
		case <-time.After(maxWait):
		}
		r.mu.Lock()
		defer r.mu.Unlock()
		r.waiting--
	}
}

// Run serves requests until ctx ends. The outdated function cheaply tests whether the source
// may have changed, and is not rate-limited. The read function must return only once its
// result is in effect.
func (r *Rereader) Run(ctx context.Context, outdated func() bool, read func() error) {
	for {
		select {
		case <-r.requested:
		case <-ctx.Done():
			return
		}
		select {
		case <-time.After(time.Until(r.notBefore)):
		case <-ctx.Done():
			return
		}
		r.serve(outdated, read)
	}
}

func (r *Rereader) serve(outdated func() bool, read func() error) {
	r.mu.Lock()
	done := r.next
	r.next, r.readStart = nil, time.Now()
	r.mu.Unlock()
	defer close(done)
	var took, pause time.Duration
	if outdated() {
		began := time.Now()
		err := read()
		took = time.Since(began)
		if pause = pauseAfter(took); err != nil {
			pause = max(pause, minPauseAfterFailure)
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.readStart, r.lastDuration, r.notBefore = time.Time{}, took, time.Now().Add(pause)
}
