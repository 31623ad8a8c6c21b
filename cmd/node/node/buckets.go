package node

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/bucket/prelogin"
	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/admin/telemetry"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/cluster/pause"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/observation/workload"
)

type runningBucket struct {
	session.Bucket
	metrics *telemetry.BucketMetrics
	target  *backend.Target
	pool    *pool
	// warmDatabase is the database that min_idle connections log in to. It is "" if there are no such
	// connections, or they specify no database.
	warmDatabase string
	// addressChangedAt is when a reload last changed the address of the server; zero if none has.
	addressChangedAt time.Time
}

// setPauseFields sets the bucket's fields that pauses and moves use, such as its address and wait limits.
func (rb *runningBucket) setPauseFields(b configs.EffectiveBucket) {
	rb.Server = strings.ToLower(b.Addr())
	rb.PauseWait = b.QueueTimeout
	rb.LoginPauseWait = b.QueueTimeout
	rb.FormerID = b.SlotsID
	rb.warmDatabase = ""
	if b.MinIdle > 0 && len(b.Databases) > 0 {
		rb.warmDatabase = b.Databases[0]
	}
	if b.LoginWait > 0 {
		rb.LoginPauseWait = min(b.LoginWait, b.QueueTimeout)
	}
}

// addBucket starts a bucket's governor. It is called before Start or with mu held.
func (n *Node) addBucket(cfg *configs.Config, b configs.EffectiveBucket) error {
	t, err := n.newTarget(cfg, b)
	if err != nil {
		return err
	}
	t.Connecting, t.LoggedIn = n.fleet.RecordServerPort, n.agreement.Servers.Track(b)
	m := n.metrics.Bucket(b.ID)
	p := n.newPool(b.ID, m, n.learnedFor(cfg, b))
	t.Places, t.Expiries = &p.places, &p.expiries
	gc := bucket.Config{
		ID: b.ID, Node: cfg.Proxy.InstanceID, Settings: settings(cfg, b), Queue: queueSettings(b),
		Target: t, Warm: n.minIdleLogin(b), Metrics: m.Governor, Log: n.log.Logger, Panics: n.metrics.Sessions.Panics, FileCeiling: n.fileCeiling,
		Revoked: func(r bucket.Revoked) { n.revocations.Announce(p.bucketID(), r) },
	}
	rb := &runningBucket{metrics: m, target: t, pool: p, Bucket: session.Bucket{
		ID: b.ID, Username: b.Username, Password: b.Password.Reveal(), Holder: n.keytabs.Bucket(b), Metrics: m.Session, Pins: m.Pins, Disabled: new(atomic.Bool), Traffic: new(workload.Traffic),
	}}
	rb.CodeChanges, rb.Onlookers = &rb.pool.changes, &rb.pool.onlookers
	rb.Places = t.Places
	rb.setPauseFields(b)
	m.RegisterUse(rb.currentUse)
	gc.Check = prelogin.CheckLogin()
	governor := new(atomic.Pointer[bucket.Ref])
	p.lockQueue = p.newLockQueue(governor, n.fleet)
	gc.OnWaiting = p.setOthersWait
	gc.AwaitsInspection = rb.pool.inspector.Awaited
	n.fleet.ConfigureGovernor(&gc, b)
	rb.Governor = bucket.Spawn(n.sessions.System, gc, &n.workers, n.poller)
	governor.Store(new(rb.Governor))
	if n.pauses.BucketPaused(pause.BucketName{ID: rb.ID, FormerID: rb.FormerID}) { // a reload has added a bucket that the fleet has paused
		_ = rb.Governor.Tell(bucket.Pause{})
	}
	n.fleet.Attach(b, rb.Governor, func() bool {
		n.mu.Lock()
		defer n.mu.Unlock()
		now := n.buckets[p.bucketID()]
		return now != nil && now.Governor == rb.Governor
	})
	n.buckets[b.ID] = rb
	n.sortedBuckets = nil
	n.setCatalogLogin(rb, b)
	return nil
}

// changeBucket applies a configuration change to a running bucket. mu must be held.
func (n *Node) changeBucket(now *configs.Config, ch configs.BucketChange) {
	rb := n.buckets[ch.Old.ID]
	t, err := n.newTarget(now, ch.New)
	if rb == nil || err != nil {
		n.log.Error("failed to update bucket", "bucket", ch.New.ID, "err", err)
		return
	}
	t.Connecting, t.LoggedIn = n.fleet.RecordServerPort, n.agreement.Servers.Track(ch.New)
	t.Places, t.Expiries = rb.Places, &rb.pool.expiries
	changed := *rb
	changed.target = t
	changed.Username = ch.New.Username
	changed.Password = ch.New.Password.Reveal()
	changed.Holder = n.keytabs.Bucket(ch.New)
	changed.setPauseFields(ch.New)
	n.buckets[ch.New.ID] = &changed
	n.sortedBuckets = nil
	recycle := ch.Reconnect() || t.DeadServerTimeout != rb.target.DeadServerTimeout // a socket gets its timeouts when it is opened
	_ = rb.Governor.Tell(bucket.Configure{Settings: settings(now, ch.New), Target: t, Queue: queueSettings(ch.New), Warm: n.minIdleLogin(ch.New), Recycle: recycle})
	if changed.Server != rb.Server {
		changed.addressChangedAt = time.Now() // set after Configure is sent, so that any later lease is for the new address
		changed.RecordServerChange(rb.Server, changed.addressChangedAt)
	}
	if ch.Address {
		n.noteNewAddresses(&changed)
		rb.pool.learned.server.Forget()
	}
	if ch.Reconnect() {
		n.setCatalogLogin(rb, ch.New)
	}
	if ch.Login {
		rb.pool.loginChanged.Store(ch.New.HasLogin())
	}
}

// removeBucket takes a bucket out of service. mu must be held.
func (n *Node) removeBucket(id string) {
	rb := n.buckets[id]
	if rb == nil {
		return
	}
	_ = rb.Governor.Tell(bucket.Shut{Cause: &refusal.Error{Cause: refusal.BucketRemoved, Bucket: id, Node: n.sessions.Node}})
	n.workers.Go(rb.pool.close)
	delete(n.buckets, id)
	n.sortedBuckets = nil
	n.metrics.UnregisterBucket(id)
	n.agreement.Servers.Remove(id)
}

// minIdleLogin returns the login for a bucket's min_idle connections, or nil if the bucket has no
// credentials of its own.
func (n *Node) minIdleLogin(b configs.EffectiveBucket) *bucket.Warm {
	keytab := n.keytabs.Bucket(b)
	l := minIdleLogin(b, keytab)
	if l == nil {
		return nil
	}
	login, key := backend.Request(l, n.sessions.Match)
	if b.Pooling == configs.PoolingTransaction {
		backend.ForTransactionPooling(&login, &key)
	}
	w := &bucket.Warm{Login: &login, Key: key, Digest: n.sessions.Credentials.Digest(b.ID, login.UserName, login.Password), Guess: true}
	w.Key.Holder = keytab
	if keytab != nil {
		_, w.Digest = keytab.Newest(time.Now())
	}
	return w
}

// bucketList returns the buckets in the order of their ids.
func (n *Node) bucketList() []*runningBucket {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.sortedBuckets == nil {
		n.sortedBuckets = slices.SortedFunc(maps.Values(n.buckets), func(a, b *runningBucket) int { return strings.Compare(a.ID, b.ID) })
	}
	return slices.Clone(n.sortedBuckets)
}

func (n *Node) statusBuckets() []status.Bucket {
	all := n.bucketList()
	shown := make([]status.Bucket, len(all))
	for i, b := range all {
		shown[i] = status.Bucket{ID: b.ID, Address: b.target.Address, Governor: b.Governor, Gauges: &b.metrics.Governor.Gauges, Disabled: b.Disabled, Traffic: b.Traffic, Code: &b.pool.code, Sessions: b.metrics.Session, Inspector: b.pool.inspector}
		shown[i].FormerID, shown[i].Places = b.FormerID, b.Places
		shown[i].Blockers = &b.pool.blockers
		shown[i].Expiries = &b.pool.expiries
		shown[i].Configured = b.target.Addresses()
		if primary := shown[i].Gauges.Primary.Load(); primary != nil {
			shown[i].Address = *primary
		}
	}
	return shown
}

// closeBuckets closes backends gracefully, so that servers do not see aborted connections. It
// returns false if a server may still have some when ctx ends.
func (n *Node) closeBuckets(ctx context.Context) bool {
	for id, b := range n.buckets {
		_ = b.Governor.Tell(bucket.Shut{Cause: &refusal.Error{Cause: refusal.Draining, Bucket: id, Node: n.sessions.Node}})
		n.workers.Go(b.pool.close)
	}
	for _, b := range n.buckets {
		select {
		case <-b.Governor.Done():
		case <-ctx.Done():
			return false
		}
	}
	return true
}
