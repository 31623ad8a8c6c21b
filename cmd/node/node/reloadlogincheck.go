package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"sluice.internal/sluice.git/auth/credential"
	"sluice.internal/sluice.git/auth/keytabs"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/retry"
	"sluice.internal/sluice.git/internal/sleep"
)

// loginTrial is the test of a new or changed bucket login, before a reload applies it.
type loginTrial struct {
	bucket configs.EffectiveBucket
	keytab *credential.Holder
	pool   *runningBucket // see poolFor
	// postponed means that the test follows the reload, because it lacks a slot and no working login is at stake: only
	// other nodes use the server so far, or the server rejects the login in use.
	postponed bool

	accepted  bool
	rejection error
	untested  error // nil or changetest.ErrNoSlot
}

// tryNewLogins tests the bucket logins that cfg adds or changes, concurrently. It fails if a server rejects one, and
// otherwise with changetest.ErrNoSlot if a pool stays full. A server that does not respond in time does not fail the
// reload, which may be meant to repair just that.
func (n *Node) tryNewLogins(cfg *configs.Config, accounts *keytabs.Set) ([]*loginTrial, error) {
	trials := n.planLoginTrials(cfg, accounts)
	var running sync.WaitGroup
	for _, t := range trials {
		if !t.postponed {
			running.Go(func() { n.runLoginTrial(cfg, t) })
		}
	}
	running.Wait()
	var rejections []error
	for _, t := range trials {
		if t.rejection != nil {
			rejections = append(rejections, fmt.Errorf("bucket %s: the server rejects the bucket's login: %w", t.bucket.ID, t.rejection))
		}
	}
	if more := len(rejections) - maxLoginWarnings; more > 0 {
		rejections = append(rejections[:maxLoginWarnings], fmt.Errorf("the logins of %d more buckets were rejected", more))
	}
	if len(rejections) > 0 {
		return nil, fmt.Errorf("%w\ncorrect the login on the server or in the bucket's entry, and then reload again, or repeat the upgrade", errors.Join(rejections...))
	}
	if i := slices.IndexFunc(trials, func(t *loginTrial) bool { return t.untested != nil }); i >= 0 {
		return trials, fmt.Errorf("bucket %s: %w", trials[i].bucket.ID, trials[i].untested)
	}
	return trials, nil
}

func (n *Node) planLoginTrials(cfg *configs.Config, accounts *keytabs.Set) (trials []*loginTrial) {
	changes, pools := configs.Compare(n.config(), cfg), n.bucketList()
	buckets := changes.Added
	for _, ch := range changes.Changed {
		if ch.Login {
			buckets = append(buckets, ch.New)
		}
	}
	for _, b := range buckets {
		if !b.HasLogin() {
			continue
		}
		t := &loginTrial{bucket: b, keytab: accounts.Bucket(b), pool: poolFor(pools, b)}
		t.postponed = t.pool == nil && n.fleet.Elsewhere(b.ID).Open > 0
		trials = append(trials, t)
	}
	return trials
}

// runLoginTrial sets the result of t. A refusal counts at once if the server accepts the login in use. Otherwise the
// database may be at fault: a rejection of the credentials gets a second attempt, and other refusals do not count.
func (n *Node) runLoginTrial(cfg *configs.Config, t *loginTrial) {
	refused := n.attemptLogin(cfg, t)
	switch {
	case refused == nil, t.runningLoginWorks(n.runCtx):
	case retry.IsRejection(refused.Errors[0].Number):
		if sleep.For(n.runCtx, retry.SecondAttemptDelay) {
			refused = n.attemptLogin(cfg, t)
		}
	default:
		refused = nil
	}
	if refused != nil {
		t.rejection = refused
	}
	if t.untested != nil && t.pool.pool.code.Status().RejectedUser != "" { // the rejected login may be why the pool is full
		t.untested, t.postponed = nil, true
	}
}

// attemptLogin tries the new login once, and returns the server's refusal or nil.
func (n *Node) attemptLogin(cfg *configs.Config, t *loginTrial) (refused *backend.LoginError) {
	t.untested = t.pool.testSlot()(n.runCtx, func(ctx context.Context) {
		err := n.logInOnce(ctx, cfg, t)
		t.accepted = err == nil
		if e, ok := errors.AsType[*backend.LoginError](err); ok && len(e.Errors) > 0 {
			refused = e
		}
	})
	return refused
}

// runningLoginWorks reports whether the login in use can open the tested database on the same server.
func (t *loginTrial) runningLoginWorks(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, loginTestTimeout)
	defer cancel()
	return t.pool != nil && strings.EqualFold(t.pool.Server, t.bucket.Addr()) && t.pool.pool.code.TestLogin(ctx, firstDatabase(t.bucket)) == nil
}

func (n *Node) logInOnce(ctx context.Context, cfg *configs.Config, t *loginTrial) error {
	ctx, cancel := context.WithTimeout(ctx, loginTestTimeout)
	defer cancel()
	target, err := n.newTarget(cfg, t.bucket)
	if err != nil {
		return err
	}
	target.Servers, target.Learnt = backend.NewServers(nil), new(backend.Learnt)
	target.Forcing, target.SkipResetCheck = nil, true // the connection serves no client
	l := bucketLogin(t.bucket, t.keytab)
	l.Database = firstDatabase(t.bucket)
	login, key := backend.Request(l, backendMatch(cfg))
	key.Holder = t.keytab
	conn, err := backend.Dial(ctx, target, &login, key)
	if err == nil {
		conn.Close()
	}
	return err
}

// firstDatabase returns the database that a bucket's own login uses for tests and for min_idle. A contained user must name one.
func firstDatabase(b configs.EffectiveBucket) string {
	if len(b.Databases) == 0 {
		return ""
	}
	return b.Databases[0]
}

// recordLoginTrials tells testChangedLogins, once the reload is applied, which logins are left to test.
func (n *Node) recordLoginTrials(trials []*loginTrial) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, t := range trials {
		if rb := n.buckets[t.bucket.ID]; rb != nil && (t.accepted || t.postponed) {
			rb.pool.loginChanged.Store(t.postponed)
		}
	}
}
