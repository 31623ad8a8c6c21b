package txpool

import (
	"time"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session/internal/query"
	"sluice.internal/sluice.git/actors/session/internal/txstate"
	"sluice.internal/sluice.git/actors/statement"
)

// hold keeps a backend for a short time after a request, in case the next request reads a value such
// as @@IDENTITY (pool.identity_hold). Package lastvalues decides its length, and which request it may
// serve.
type hold struct {
	timer *time.Timer
	// until is the end of the hold, as the age of the client's connection. Before the hold has
	// started, it is the negated length.
	until time.Duration
}

// grant allows one hold of the given length. It is called only after a server's response, so requests
// that the node answers itself cannot extend a hold.
func (h *hold) grant(length time.Duration) { h.until = -length }

func (h *hold) started() bool { return h.until > 0 }

func (h *hold) stop() {
	if h.timer != nil {
		h.timer.Stop()
	}
}

// holding reports whether only a hold keeps the client's backend.
func holding(m *txstate.Machine) bool { return m.Held() && m.AwaitsNext() && m.Free() }

// start starts or continues the hold if nothing else keeps the backend, and returns the time left.
func (h *hold) start(c *Client) time.Duration {
	if !holding(&c.machine) {
		return 0
	}
	now := max(c.conn.Age(), 1)
	if !h.started() {
		h.until = now - h.until
	}
	switch left := h.until - now; {
	case left <= 0:
		c.owner.submit(func() { h.expire(c) })
		return 0
	case h.timer == nil:
		h.timer = time.AfterFunc(left, func() {
			growStack(false)
			c.owner.submit(func() { h.expire(c) })
		})
	default:
		h.timer.Reset(left)
	}
	return h.until - now
}

func (h *hold) expire(c *Client) {
	if h.started() && max(c.conn.Age(), 1) >= h.until { // else the timer was for an earlier request
		h.end(c)
	}
}

// admit ends the hold unless it may serve a request that has just arrived.
func (h *hold) admit(c *Client, r *request) {
	if !holding(&c.machine) {
		return
	}
	reads := r.reads(r.known())
	// A request can wait for stored code only without a backend. A request that reads an earlier value
	// keeps the backend and does not wait.
	awaitsCode := reads.Effects&statement.NeedsEarlier == 0 && (c.code.Unread.Owed() || c.lookUp(r) != nil)
	if awaitsCode || !c.values.Serves(&c.session().Values, &reads, c.lease.Claim(r.msg.start)) {
		h.end(c)
	}
}

// end saves the client's values and releases the backend.
func (h *hold) end(c *Client) {
	d := c.on(txstate.EvHoldOver)
	if !d.Release {
		return
	}
	h.stop()
	if d.How != bucket.Broken && c.shouldSave() {
		link := c.idleLink(idleQueryTimeout)
		err := c.values.Save(&link.Session.Values, &link.prober, 0)
		if link.close(); !query.Answered(err) {
			c.conn.Host().Log.Warn("failed to save identity values; closing the backend", "bucket", c.conn.Bucket().ID, "err", err)
			d.How = bucket.Broken
		}
	}
	c.releaseIdle(d.How)
}
