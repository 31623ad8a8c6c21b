package txpool

import (
	"time"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/modules"
	"sluice.internal/sluice.git/actors/session/internal/query"
)

// Shortly before a catalog poll expires, it is repeated on the backend that an idle client has
// used last, unless another client has needed that meanwhile. No request waits for this, and the
// backend needs no reset. In a saturated pool there is no such backend, and a request polls.

// Requests come in bursts, so a client must have been idle for a while. That time is a fraction
// of what is left until the expiry, and shrinks until some client qualifies.
const (
	quietDivisor = 32
	maxQuiet     = 20 * time.Millisecond
)

// scheduleRefresh is called when the client becomes idle, after watchUnread.
func (p *Pool) scheduleRefresh(now time.Time) {
	k := &p.code
	if k.reliance == modules.NoReliance || p.core.Open() {
		return
	}
	if k.shelf.Used(now, k.reliance); p.resting == nil {
		return
	}
	if left := k.shelf.Expiring(now, k.reliance); left > 0 {
		idle := k.idle
		time.AfterFunc(min(left/quietDivisor, maxQuiet), func() { p.owner.submit(func() { p.refreshResting(idle) }) })
	}
}

// refreshResting refreshes the catalog on the client's last backend, if both are still idle.
func (p *Pool) refreshResting(idle uint32) {
	if p.code.idle != idle || p.lease != nil || !p.shouldRefresh() {
		return
	}
	l := p.resume(time.Now())
	if l == nil {
		return
	}
	p.lease = l
	s := p.session()
	s.raw = p.server.Reattach(l.Conn.Net, s.raw)
	how := p.refreshIdle()
	now := time.Now()
	if _, how = p.detach(how, now); !p.rest(l, how, now) {
		p.released(p.conn.Bucket().Governor.Tell(p.releaseOf(l, how)))
	}
}

// shouldRefresh reports whether a poll is about to expire, and the idle client can spare its session.
// A query would destroy an @@ERROR or a large @@ROWCOUNT for good.
func (p *Pool) shouldRefresh() bool {
	k := &p.code
	switch {
	case k.reliance == modules.NoReliance || k.shelf.Expiring(time.Now(), k.reliance) == 0:
		return false
	case p.core.Left() || p.control.hasStopped() || p.conn.Lane().IsBeside():
		return false
	}
	return p.values.SurvivesQuery() && p.catalogReadable()
}

// refreshIdle refreshes the catalog on the backend of an idle client that is outside a transaction.
// It returns the state in which to release the backend.
func (p *Pool) refreshIdle() bucket.GiveBack {
	k, s := &p.code, p.session()
	// The login's default schema can be read only in the shelf's database.
	if used := k.shelf; s.needsReset || s.settings != p.state.Settings || k.judge(p, &s.settings).Code == nil || k.shelf != used {
		return bucket.Known
	}
	server := query.Prober{Server: idleRunner{p}, Format: p.login.format}
	err := k.shelf.Refresh(k.reliance, func(sql string) (rows []string, ok bool, err error) {
		if err := p.values.SaveRowCount(&s.values, server); err != nil { // the client may read it next
			return nil, false, err
		}
		return server.Catalog(sql)
	})
	if !query.Answered(err) {
		p.conn.Host().Log.Debug("closing backend: catalog poll failed", "bucket", p.conn.Bucket().ID, "err", err)
		return bucket.Broken
	}
	return bucket.Known
}
