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
)

// loginTrial is the test of a new or changed bucket login, before a reload applies it.
type loginTrial struct {
	bucket configs.EffectiveBucket
	keytab *credential.Holder
	// pool is the running bucket at the same address, in whose limit the test runs. It is nil for a new server.
	pool *runningBucket
	// postponed means that only other nodes use the server so far. The test then needs a slot, so it follows the reload.
	postponed bool

	accepted  bool
	rejection error
}

// tryNewLogins tests the bucket logins that cfg adds or changes, concurrently. It fails if a server rejects one. A server
// that does not respond in time does not fail the reload, which may be meant to repair just that.
func (n *Node) tryNewLogins(cfg *configs.Config, accounts *keytabs.Set) ([]*loginTrial, error) {
	ctx, cancel := context.WithTimeout(n.runCtx, loginTestTimeout)
	defer cancel()
	trials := n.planLoginTrials(cfg, accounts)
	var running sync.WaitGroup
	for _, t := range trials {
		if !t.postponed {
			running.Go(func() { n.runLoginTrial(ctx, cfg, t) })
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
		t := &loginTrial{bucket: b, keytab: accounts.Bucket(b)}
		if i := slices.IndexFunc(pools, func(rb *runningBucket) bool { return strings.EqualFold(rb.Server, b.Addr()) }); i >= 0 {
			t.pool = pools[i]
		} else {
			t.postponed = n.fleet.OpenElsewhere(b.ID)
		}
		trials = append(trials, t)
	}
	return trials
}

// runLoginTrial sets the result of t. A refusal for another reason than the credentials, such as a missing database,
// counts as a rejection only if the server accepts the login in use.
func (n *Node) runLoginTrial(ctx context.Context, cfg *configs.Config, t *loginTrial) {
	var err error
	if t.pool != nil {
		err = n.logInThroughPool(ctx, t)
	} else {
		err = n.logInDirectly(ctx, cfg, t)
	}
	t.accepted = err == nil
	refused, ok := errors.AsType[*backend.LoginError](err)
	if !ok || len(refused.Errors) == 0 {
		return
	}
	if retry.IsRejection(refused.Errors[0].Number) {
		t.rejection = refused
	} else if t.pool != nil && t.pool.pool.code.TestLogin(ctx, testedDatabase(t.bucket)) == nil {
		t.rejection = refused
	}
}

func (n *Node) logInThroughPool(ctx context.Context, t *loginTrial) error {
	conn, err := n.catalogLogin(t.pool, t.bucket, t.keytab).Connect(ctx, testedDatabase(t.bucket))
	if err == nil {
		conn.Release()
	}
	return err
}

func (n *Node) logInDirectly(ctx context.Context, cfg *configs.Config, t *loginTrial) error {
	target, err := n.newTarget(cfg, t.bucket)
	if err != nil {
		return err
	}
	target.Servers, target.Learnt = backend.NewServers(nil), new(backend.Learnt)
	l := bucketLogin(t.bucket, t.keytab)
	l.Database = testedDatabase(t.bucket)
	login, key := backend.Request(l, backendMatch(cfg))
	key.Holder = t.keytab
	conn, err := backend.Dial(ctx, target, &login, key)
	if err == nil {
		conn.Close()
	}
	return err
}

// testedDatabase returns the database in which a bucket's login is tested. A contained user must name one.
func testedDatabase(b configs.EffectiveBucket) string {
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
