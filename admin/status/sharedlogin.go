package status

import (
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/configs"
)

// Inspection needs VIEW SERVER STATE for the bucket's login, and that permission shows every session's SQL. This file
// finds the clients that have it too, because they use the same login.

const (
	// sharedLoginPeriod is how long the finding outlasts the last such client, which may connect only briefly.
	sharedLoginPeriod = 15 * time.Minute
	// sharedLoginScanInterval limits the scans for connected clients. It must be shorter than sharedLoginPeriod.
	sharedLoginScanInterval = time.Minute

	// SharedLoginRemedy is the advice for a bucket whose login clients use.
	SharedLoginRemedy = "Give the bucket a username that no client uses, and revoke VIEW SERVER STATE from the clients' login."
)

// SharedLoginText says that clients use a bucket's login.
func SharedLoginText(login string) string {
	return fmt.Sprintf("clients use the bucket's login %q, so the permission that inspection needs lets them read every session's SQL", login)
}

// SharedLogins watches the logins of the buckets that inspect transactions. The zero value watches none.
type SharedLogins struct {
	current atomic.Pointer[watchedLogins]
}

// watchedLogins belongs to one configuration.
type watchedLogins struct {
	byBucket  map[string]*watchedLogin
	direct    bool // clients log in to the server under their own names
	log       *slog.Logger
	scannedAt atomic.Pointer[time.Time]
}

type watchedLogin struct {
	name, folded string
	mapped       bool                      // auth.users leads to this login
	seenAt       atomic.Pointer[time.Time] // when a client last had it
}

func isWithin(at *time.Time, period time.Duration) bool { return at != nil && time.Since(*at) < period }

// Configure selects the logins to watch. loginOf returns the name of a bucket's own login.
func (s *SharedLogins) Configure(c *configs.Config, loginOf func(configs.EffectiveBucket) string, log *slog.Logger) {
	w := &watchedLogins{byBucket: map[string]*watchedLogin{}, direct: c.Auth.Mode != configs.AuthMapped, log: log}
	for _, b := range c.EffectiveBuckets() {
		if !c.Inspects(b) {
			continue
		}
		l := &watchedLogin{name: loginOf(b), folded: configs.FoldName(loginOf(b))}
		_, l.mapped = c.MappedToBucketLogin(b)
		if old := s.of(b.ID); old != nil && old.folded == l.folded {
			l.seenAt.Store(old.seenAt.Load())
		}
		w.byBucket[b.ID] = l
	}
	s.current.Store(w)
}

func (s *SharedLogins) of(bucket string) *watchedLogin {
	if w := s.current.Load(); w != nil {
		return w.byBucket[bucket]
	}
	return nil
}

// Observe records that a bucket has a client with the given user name. It logs the first of a series that use the
// bucket's login. Package configs warns of mapped users.
func (s *SharedLogins) Observe(bucket, user string) {
	w := s.current.Load()
	if w == nil || !w.direct {
		return
	}
	l := w.byBucket[bucket]
	if l != nil && configs.FoldName(user) == l.folded && !isWithin(l.seenAt.Swap(new(time.Now())), sharedLoginPeriod) {
		w.log.Warn("client uses the bucket's login; with VIEW SERVER STATE it can read every session's SQL", "bucket", bucket, "user", l.name, "remedy", SharedLoginRemedy)
	}
}

// FindSharedLogins observes the connected clients, which may have logged in long ago or under another configuration.
func (n *Node) FindSharedLogins() {
	w := n.SharedLogins.current.Load()
	if w == nil || !w.direct || len(w.byBucket) == 0 || isWithin(w.scannedAt.Load(), sharedLoginScanInterval) {
		return
	}
	n.eachClient(func(c session.Standing) {
		if c.State != "login" && c.State != "closing" { // otherwise its password may be wrong
			n.SharedLogins.Observe(c.Tenant.Bucket, c.Tenant.Login)
		}
	})
	w.scannedAt.Store(new(time.Now()))
}

// explain returns the row of SHOW POOLING for a bucket whose login clients use, or zero values.
func (s *SharedLogins) explain(bucket string) (why finding, help string) {
	l := s.of(bucket)
	switch {
	case l == nil:
	case l.mapped:
		return bucketLoginShared.newFinding("%s", SharedLoginText(l.name)), "Give each entry of auth.users a backend_user other than the bucket's username."
	case isWithin(l.seenAt.Load(), sharedLoginPeriod):
		return bucketLoginShared.newFinding("%s", SharedLoginText(l.name)), SharedLoginRemedy
	}
	return finding{}, ""
}
