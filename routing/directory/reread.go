package directory

import (
	"context"
	"errors"
	"sync"
	"time"

	"sluice.internal/sluice.git/internal/sleep"
)

const (
	// maxWaiting is how many logins that cannot reach a wrong server may wait at once. Waiting logins count as clients, so without this
	// limit a flood of unknown names could crowd out real clients. Any other login would count as a client anyway.
	maxWaiting = 256
	// A pause follows each read. It is normally pauseFactor times as long as the read, within these bounds.
	// Otherwise logins with unknown names could keep the source busy all the time.
	pauseFactor          = 4
	minPause             = time.Second
	minPauseAfterFailure = 5 * time.Second
	maxPause             = 30 * time.Second
)

// ErrInterrupted is the result of a read that was canceled. It says nothing about the source.
var ErrInterrupted = errors.New("the read of the directory was interrupted")

// Rereader reads the source for logins with unknown names. A login waits for a read that begins
// after it has arrived, and shares that read with all others. No method but Run does I/O.
type Rereader struct {
	requested chan struct{} // signals Run that a read has been requested
	expedited chan struct{} // signals Run that an operator waits for that read, or that the source has recovered
	stopped   chan struct{} // closed when Run has returned

	mu                   sync.Mutex
	mapping              *Mapping      // the mapping by which logins are routed
	maxWait              time.Duration // how long a login may wait
	progress             chan struct{} // closed and replaced when mapping or lastEnded changes
	lastBegun, lastEnded int64         // numbers of the latest reads that have begun and ended
	waiting              int           // the logins that count toward maxWaiting
	readStart            time.Time     // start of the read in progress; zero if there is none
	notBefore            time.Time     // end of the pause after the last read
	expeditedNotBefore   time.Time     // replaces notBefore if the next read is expedited
	failed               bool          // the last read for logins failed, and no other has succeeded since
	stale                bool          // the last read failed, whatever caused it
}

// NewRereader returns a Rereader. The caller must call Update, RecordRead and Run.
func NewRereader() *Rereader {
	return &Rereader{
		requested: make(chan struct{}, 1), expedited: make(chan struct{}, 1),
		stopped: make(chan struct{}), progress: make(chan struct{}),
	}
}

// Update reports that logins are now routed by m, and may wait for maxWait.
func (r *Rereader) Update(m *Mapping, maxWait time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mapping, r.maxWait = m, maxWait
	r.wakeLogins()
}

// RecordRead reports the result of any read, including a periodic one and that of a reload. A success ends the pause
// after a failure, because logins now wait again, and would time out during that pause.
func (r *Rereader) RecordRead(err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.stale && err == nil {
		r.wakeLogins()
	}
	r.stale = err != nil
	if r.stale || !r.failed {
		return
	}
	r.failed = false
	if now := time.Now(); now.Before(r.notBefore) {
		r.expeditedNotBefore = now
		r.Expedite()
	}
}

func (r *Rereader) wakeLogins() {
	close(r.progress)
	r.progress = make(chan struct{})
}

func (r *Rereader) schedule() { sleep.Wake(r.requested) }

// pauseAfter returns the pause after a read that lasted for took. Normally, reads then use at most a fifth of the
// time. But a login may have to wait for two reads and the pause between them. If that would not fit well into
// maxWait, the pause is shortened, so that reads use up to half of the time.
func pauseAfter(took, maxWait time.Duration) time.Duration {
	pause := pauseFactor * took
	if took < maxWait {
		pause = max(min(pause, maxWait-3*took), took)
	}
	return min(max(pause, minPause), maxPause)
}

// Request schedules a directory read. It returns a function that waits until that read has ended, or until routes
// returns true for the current mapping. If that function returns false, the login must be refused.
//
// mayMisroute means that an outdated mapping could send the login to the wrong server. Such a login waits for a
// successful read, and the function returns false after a timeout.
//
// For any other login, a failed read ends the wait too, and a timeout refuses it only if the last read has succeeded. The
// caller must call its function, unless that is nil. It is nil if the last read for logins failed and the next cannot begin
// now, if maxWaiting such logins are waiting, or if the read in progress has already lasted longer than a login may wait.
// The read stays scheduled in all of these cases.
func (r *Rereader) Request(mayMisroute bool, routes func(*Mapping) bool) (wait func() (mayRoute bool)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.schedule()
	reading := !r.readStart.IsZero()
	read, deadline := r.lastBegun+1, time.Now().Add(r.maxWait)
	switch {
	case mayMisroute:
		return func() bool { return r.await(read, deadline, routes, true) }
	case r.failed && (reading || time.Now().Before(r.notBefore)),
		r.waiting == maxWaiting, reading && time.Since(r.readStart) > r.maxWait:
		return nil
	}
	r.waiting++
	return func() bool {
		mayRoute := r.await(read, deadline, routes, false)
		r.mu.Lock()
		defer r.mu.Unlock()
		r.waiting--
		return mayRoute
	}
}

// Expedite shortens the pause before the next read to its minimum. It is for an operator's command,
// during which a tenant may be paused.
func (r *Rereader) Expedite() { sleep.Wake(r.expedited) }

// awaitEndOfPause waits until the next read may begin. It returns false if ctx ends first.
func (r *Rereader) awaitEndOfPause(ctx context.Context) bool {
	for end := r.notBefore; ; {
		select {
		case <-r.expedited:
			r.mu.Lock()
			end = r.expeditedNotBefore
			r.mu.Unlock()
		case <-time.After(time.Until(end)):
			return true
		case <-ctx.Done():
			return false
		}
	}
}

func (r *Rereader) await(read int64, deadline time.Time, routes func(*Mapping) bool, needsSuccess bool) (mayRoute bool) {
	for {
		r.mu.Lock()
		ended, failed := r.lastEnded >= read, r.stale || r.failed
		m, progress := r.mapping, r.progress
		r.mu.Unlock()
		if ended && !(needsSuccess && failed) || m != nil && routes(m) {
			return true
		}
		if ended {
			r.schedule() // the source may recover before the deadline
		}
		select {
		case <-progress:
		case <-r.stopped:
			return false
		case <-time.After(time.Until(deadline)):
			return !needsSuccess && r.LastReadFailed()
		}
	}
}

// LastReadFailed reports whether the mapping may be outdated, because the last read has failed or was refused.
func (r *Rereader) LastReadFailed() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.stale
}

// Run serves requests until ctx ends. The outdated function cheaply tests whether the source
// may have changed, and is not rate-limited. The read function must return only once its
// result is in effect. If it returns ErrInterrupted, the logins wait for another read.
func (r *Rereader) Run(ctx context.Context, outdated func() bool, read func() error) {
	defer close(r.stopped)
	for {
		select {
		case <-r.requested:
		case <-ctx.Done():
			return
		}
		if !r.awaitEndOfPause(ctx) {
			return
		}
		r.serve(outdated, read)
	}
}

func (r *Rereader) serve(outdated func() bool, read func() error) {
	r.mu.Lock()
	select {
	case <-r.requested: // this read also serves the requests made during the pause
	default:
	}
	r.lastBegun, r.readStart = r.lastBegun+1, time.Now()
	maxWait := r.maxWait
	r.mu.Unlock()
	var pause time.Duration
	var err error
	if outdated() {
		began := time.Now()
		err = read()
		pause = pauseAfter(time.Since(began), maxWait)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if errors.Is(err, ErrInterrupted) {
		pause = minPause // only operators interrupt reads, so clients cannot cause a load this way
		r.schedule()
	} else {
		r.lastEnded, r.failed = r.lastBegun, err != nil
		if r.failed {
			pause = max(pause, minPauseAfterFailure)
		} else if r.stale { // an invalid file is unchanged, and waiting logins ask again
			pause = max(pause, minPause)
		}
		r.wakeLogins()
	}
	r.readStart, r.notBefore = time.Time{}, time.Now().Add(pause)
	if !r.failed {
		pause = min(pause, minPause)
	}
	r.expeditedNotBefore = time.Now().Add(pause)
}
