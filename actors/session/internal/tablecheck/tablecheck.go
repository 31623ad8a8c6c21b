// Package tablecheck runs the self-check for saved tables in observe mode, so that the report knows whether transaction
// pooling would save a login's #tables. A client's own backend would show the check's effects, so the check opens the
// connection that transaction pooling would open, and closes it afterwards. It gives way to any client that waits.
package tablecheck

import (
	"context"
	"sync"
	"time"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/bucket/catalogconn"
	"sluice.internal/sluice.git/actors/session/internal/tablestore"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/backend/savedtables"
	"sluice.internal/sluice.git/tds"
)

const (
	// attemptTimeout limits one attempt, including its login. The next attempt continues where it has ended.
	attemptTimeout = 10 * time.Second
	// demandGrace is how long an attempt gives way only to clients of this node that wait. Any login in progress counts
	// as demand, even the attempt's own, until the end of the governor's turn.
	demandGrace = time.Second
	// After an attempt that has passed no step, the pause doubles from firstPause to RetryAfter. Another client's login
	// can interrupt an attempt, so the first pause is short.
	firstPause = time.Second
	// RetryAfter is the longest pause between attempts.
	RetryAfter = time.Minute
)

// Bucket holds the self-checks of one bucket, of which one runs at a time. The zero value is ready for concurrent use.
type Bucket struct {
	checks tablestore.Checks

	mu      sync.Mutex
	running bool
	pause   time.Duration // after the last attempt; 0 if it has passed a step
	retryAt time.Time
}

// Login is the login of an observed client. Its bucket stores it, encrypted, until Close.
type Login struct {
	governor bucket.Ref
	key      backend.Key
	digest   bucket.Digest

	mu     sync.Mutex
	kept   uint64 // the bucket's reference to the stored login; 0 until it has answered
	closed bool
}

// Store gives the bucket a login and key from backend.ForTransactionPooling. The server must have accepted the password.
func Store(governor bucket.Ref, login *tds.Login7, key backend.Key, digest bucket.Digest) *Login {
	l := &Login{governor: governor, key: key, digest: digest}
	_ = governor.Tell(bucket.Import{Key: key, Digest: digest, Login: login, Reply: func(kept uint64) { // without it, the check fails to log in
		l.update(func() { l.kept = kept })
	}})
	return l
}

// Close lets the bucket forget the login. l may be nil.
func (l *Login) Close() {
	if l != nil {
		l.update(func() { l.closed = true })
	}
}

func (l *Login) update(change func()) {
	l.mu.Lock()
	change()
	left := bucket.Left{Key: l.key, Digest: l.digest}
	if l.closed {
		left.Kept, l.kept = l.kept, 0
	}
	l.mu.Unlock()
	if left.Kept != 0 {
		_ = l.governor.Tell(left) // a governor that has stopped stores nothing
	}
}

// Status is what is known about the self-check of a login.
type Status uint8

// The statuses.
const (
	Pending  Status = iota // a check is running, so ask again soon
	Untested               // no check can run now
	Decided
)

// Poll returns the status of a subject, and its verdict if that is Decided. It never blocks. If a check is due and l is not
// nil, it also returns a function that the caller must run.
func (b *Bucket) Poll(s tablestore.Subject, l *Login) (status Status, v tablestore.Verdict, run func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	now := time.Now()
	switch standing, v := b.checks.Begin(s, now); {
	case standing == tablestore.Running:
		return Pending, v, nil
	case standing != tablestore.Due:
		return Decided, v, nil
	case l == nil, now.Before(b.retryAt):
		status = Untested
	case !b.running:
		b.running = true
		return Pending, v, func() { b.attempt(s, l) }
	}
	b.checks.Abandon(s)
	return status, v, nil
}

func (b *Bucket) attempt(s tablestore.Subject, l *Login) {
	before, decided := b.checks.Progress(s), false
	defer func() {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.running = false
		b.pause = min(max(2*b.pause, firstPause), RetryAfter)
		if decided || b.checks.Progress(s) != before {
			b.pause = 0
		}
		b.retryAt = time.Now().Add(b.pause)
		b.checks.Abandon(s)
	}()
	ctx, cancel := context.WithTimeout(context.Background(), attemptTimeout)
	defer cancel()
	v, err := b.checks.Run(s, func(p *savedtables.Progress) error {
		return catalogconn.UseOnce(ctx, l.governor, &bucket.Request{Key: l.key, Digest: l.digest, Trusted: true}, func(lease *bucket.Lease) error {
			granted := time.Now()
			return savedtables.ContinueCheck(ctx, lease.Conn, p, func() bool {
				now := time.Now()
				return lease.Contended(now) || now.Sub(granted) >= demandGrace && lease.InDemand()
			})
		})
	})
	decided = err == nil || v.Failure != nil
}
