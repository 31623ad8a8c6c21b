package backend

import (
	"context"
	"errors"
	"sync"
	"time"

	"sluice.internal/sluice.git/internal/retry"
)

const (
	// resetCheckRetry is the longest time for which a reset check that could not be completed counts as failed. Each
	// check delays a client's login and then closes its connection, and each of its queries may add an error to the
	// server's log. So a lasting failure must not cause a check per second.
	resetCheckRetry = 15 * time.Second
	// maxFindings bounds the results kept for one target.
	maxFindings = 4096
)

// finding is the result of a reset check, with the logins and the period that it applies to.
type finding struct {
	ResetCheck
	stateSurvived bool          // some state survived a reset
	allLogins     bool          // the result applies to all logins, not only to the one that ran the check
	validFor      time.Duration // 0 means that the result is valid until the server becomes unreachable
	incomplete    bool          // the check could not be completed; findings.finish then sets validFor
	took          time.Duration // the duration of the check
	at            time.Time
	err           error // why the check could not be completed
}

// findingKey identifies the scope of a finding: a kind of server, and one user or all.
type findingKey struct {
	serverKind
	user     string
	allUsers bool
}

// findings caches the results of reset checks, so that a target's connections share one check.
type findings struct {
	mu      sync.Mutex
	results map[findingKey]finding
	running map[findingKey]chan struct{} // closed when the check ends
	perUser bool                         // the last result depended on the login, so each user runs a separate check
	backoff retry.Backoff                // of the incomplete checks since the last complete one
}

// claim returns the cached result of the reset check, and waits if another connection is running
// the check.
//
// If there is no valid result, claim returns a non-nil function, and the caller must run the check.
// The caller then passes the result to that function, or nil if it abandoned the check.
func (fs *findings) claim(ctx context.Context, k serverKind, user string) (finding, func(*finding), error) {
	server, login := findingKey{serverKind: k, allUsers: true}, findingKey{serverKind: k, user: user}
	for {
		fs.mu.Lock()
		turn := server
		if fs.perUser {
			turn = login
		}
		running := fs.running[turn]
		for _, s := range [...]findingKey{server, login} {
			f, ok := fs.results[s]
			// An expired result that reports a failure is safe to use while the check runs again.
			if ok && (f.validFor == 0 || time.Since(f.at) < f.validFor || running != nil && f.Failure != "") {
				fs.mu.Unlock()
				return f, nil, nil
			}
		}
		if running == nil {
			if fs.running == nil {
				fs.running = map[findingKey]chan struct{}{}
			}
			fs.running[turn] = make(chan struct{})
			fs.mu.Unlock()
			return finding{}, func(f *finding) { fs.finish(turn, server, login, f) }, nil
		}
		fs.mu.Unlock()
		select {
		case <-running:
		case <-ctx.Done():
			return finding{}, nil, context.Cause(ctx)
		}
	}
}

func (fs *findings) finish(turn, server, login findingKey, f *finding) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	close(fs.running[turn])
	delete(fs.running, turn)
	if f == nil {
		return
	}
	if fs.results == nil || len(fs.results) >= maxFindings {
		fs.results = map[findingKey]finding{}
	}
	f.at, fs.perUser = time.Now(), !f.allLogins
	if f.incomplete {
		pause := fs.backoff.Next(resetCheckRetry)
		f.validFor = min(max(pause, f.took), resetCheckRetry) // checks that hang must not run without a break
	} else {
		fs.backoff = retry.Backoff{}
	}
	if f.allLogins {
		fs.results[server] = *f
	} else {
		fs.results[login] = *f
	}
}

// forget drops all results. It is called when the server is unreachable, because another may replace it.
func (fs *findings) forget() {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	fs.results, fs.perUser = nil, false
	fs.backoff = retry.Backoff{}
}

func (c *Conn) isPooled(t *Target) bool { return t.Learnt != nil && c.Key != (Key{}) }

// verifyReset sets c.ResetCheck on a new connection. It uses the cached result if there is one, and
// otherwise runs the reset check on c. It returns false if c must be closed.
func (c *Conn) verifyReset(ctx context.Context, t *Target) bool {
	if !c.isPooled(t) || t.SkipResetCheck {
		return true
	}
	f, finish, err := t.Learnt.resets.claim(ctx, c.Answer.kind(), c.Key.User)
	if err != nil {
		return false
	}
	if finish != nil {
		result := c.runResetCheck(ctx, finish)
		if result == nil {
			return false
		}
		f = *result
		if f.ResetCheck != (ResetCheck{}) || ctx.Err() != nil || c.Clean(ctx) != nil {
			return false
		}
	}
	if f.stateSurvived { // the check has also detected the server's traits
		c.Answer.Traits, _ = c.behaviorCache.traitsFor(c.Answer, false)
		c.Answer.Traits.Keeps = true
	}
	c.ResetCheck, c.resetProven = f.ResetCheck, f.ResetCheck == ResetCheck{}
	return true
}

// runResetCheck returns nil if the check was abandoned. It always calls finish, also after a panic,
// because other logins wait for that.
func (c *Conn) runResetCheck(ctx context.Context, finish func(*finding)) (result *finding) {
	defer func() { finish(result) }()
	stop := context.AfterFunc(ctx, func() { _ = c.Net.SetDeadline(time.Unix(1, 0)) })
	began := time.Now()
	f := c.checkIsolation(ctx)
	f.took = time.Since(began)
	if !stop() && !errors.Is(context.Cause(ctx), ErrConnectTimeout) {
		return nil
	}
	return &f
}
