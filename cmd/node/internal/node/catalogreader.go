package node

import (
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/catalogconn"
	"sluice.internal/sluice.git/internal/roundtrip"
	"sluice.internal/sluice.git/internal/storedcode"
)

// connectLibrary sets up how a bucket's stored code is read and reported.
func (n *Node) connectLibrary(bucketID string, p *pool) {
	code, gauges := &p.code, &p.metrics.Governor.Gauges
	code.Cache = &n.code
	code.Pool = func() (size, inUse int) {
		return int(min(gauges.Slots.Load(), gauges.Limit.Load())), int(gauges.InUse())
	}
	code.Queried = func(awaited bool) { p.metrics.Session.RoundTrips.Count(roundtrip.Catalog, awaited) }
	code.Failed = func(f storedcode.Problem) {
		n.log.Warn("catalog query failed", "bucket", bucketID, "user", f.User, "database", f.Database, "cause", f.Cause(), "err", f.Err)
	}
	code.Hidden = func(at storedcode.Place, procedure string) {
		n.log.Warn("login cannot read procedure definitions; its clients stay pinned after procedure calls",
			"bucket", bucketID, "user", at.User, "database", at.Database, "first", procedure,
			"remedy", "give the bucket a username with VIEW DEFINITION, or list the procedures in pool.stateless_procedures")
	}
}

// setCatalogLogin makes a bucket read stored code with its own login, if it has one.
func (n *Node) setCatalogLogin(rb *runningBucket, b configs.EffectiveBucket) {
	if b.Username == "" {
		rb.pool.code.SetLogin(nil)
		return
	}
	login := bucketLogin(b)
	rb.pool.code.SetLogin(&catalogconn.BucketLogin{
		Governor: rb.Governor, Login: *login, Node: n.sessions.Node,
		// Not the digest of min_idle, whose connections would take the shape of this login.
		Digest: n.sessions.Credentials.Digest(b.ID+"/"+catalogconn.AppName, login.UserName, login.Password),
	})
}
