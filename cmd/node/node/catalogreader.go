package node

import (
	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/bucket/catalogconn"
	"sluice.internal/sluice.git/analysis/storedcode"
	"sluice.internal/sluice.git/auth/credential"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
)

// connectLibrary sets up how a bucket's stored code is read and reported.
func (n *Node) connectLibrary(bucketID string, p *pool) {
	code, gauges := &p.code, &p.metrics.Governor.Gauges
	code.Cache = &n.code
	code.Panics = n.metrics.Sessions.Panics
	code.Pool = func() (size, inUse int) {
		// Report a pool of at least two connections if the limit allows that, because the node can ask
		// the fleet for more slots. Slots that the node does not have yet count as in use.
		limit := gauges.Limit.Load()
		slots := min(gauges.Slots.Load(), limit)
		missing := max(min(2, limit)-slots, 0)
		return int(slots + missing), int(gauges.InUse() + missing)
	}
	code.Queried = func(awaited bool) { p.metrics.Session.RoundTrips.Count(roundtrip.Catalog, awaited) }
	p.checks.node = n
	p.checks.bucketID = p.bucketID
	p.checks.gauges = gauges
	code.Budget, code.Paused = p.checks.budget, p.checks.paused
	code.Sharers = p.sharers
	code.Nodes = func() int { return n.fleet.Members() }
	code.Announce = func(change storedcode.Change) { n.changes.Announce(p.bucketID(), change) }
	code.AwaitAnnounced = func() { n.changes.AwaitDelivery() }
	p.changes.Changed = code.ChangedByClient
	// In a fleet, always detect code changes, because other nodes may cache the code.
	p.changes.Wanted.Store(!n.fleet.Alone())
	p.failures.log = n.log.With("bucket", bucketID)
	p.failures.failures = p.metrics.Failures(p.failures.log)
	p.metrics.Session.Failures, code.Failed = p.failures.failures, p.failures.report
	code.Hidden = func(at storedcode.Place, procedure string) {
		n.log.Warn("login cannot read procedure definitions; its clients stay pinned after procedure calls",
			"bucket", bucketID, "user", at.User, "database", at.Database, "first", procedure,
			"remedy", "give the bucket a username with VIEW DEFINITION, or list the procedures in pool.stateless_procedures")
	}
}

// library returns the bucket's library of stored code, and registers its metrics. From this call on, all of the
// bucket's clients are watched for DDL, even those that do not use the library. A reload never turns that off,
// because clients that are already connected go on using the library.
func (p *pool) library() *storedcode.Library {
	p.changes.Wanted.Store(true)
	p.metrics.RegisterStoredCode(&p.code)
	return &p.code
}

// setCatalogLogin makes a bucket read stored code with its own login, if it has one.
func (n *Node) setCatalogLogin(rb *runningBucket, b configs.EffectiveBucket) {
	rb.pool.failures.reset()
	if !b.HasLogin() {
		rb.pool.code.SetLogin(nil)
		return
	}
	rb.pool.code.SetLogin(n.catalogLogin(rb, b, n.keytabs.Bucket(b)))
}

// catalogLogin returns b's own login, for connections in rb's pool.
func (n *Node) catalogLogin(rb *runningBucket, b configs.EffectiveBucket, keytab *credential.Holder) *catalogconn.BucketLogin {
	login := bucketLogin(b, keytab)
	return &catalogconn.BucketLogin{
		Governor: rb.Governor, Login: *login, Holder: keytab, Node: n.sessions.Node,
		// min_idle connections copy the options of any login that has their digest. Give the catalog
		// login its own digest, so that its options are not copied.
		Digest: n.sessions.Credentials.Digest(b.ID+"/"+catalogconn.AppName, login.UserName, login.Password),
	}
}

// retryRefusedLogins ends the pauses after refusals of the buckets' own logins, and after inspection's errors.
// Their cause may have been corrected on the server, so every reload calls it. mu must be held.
func (n *Node) retryRefusedLogins() {
	for _, rb := range n.buckets {
		rb.pool.code.RetryLogin()
		rb.pool.inspector.Retry()
		_ = rb.Governor.Tell(bucket.RetryMinIdle{}) // on failure, the pause ends by itself
	}
}
