package txpool

import (
	"sync/atomic"

	"sluice.internal/sluice.git/analysis/statement"
)

// A reload can add pin reasons for a client, from pins.raise or for session pooling. The node "offers"
// these raised reasons, and the client adopts them with its next request. Until then the offer can be
// withdrawn; afterwards the reasons stay.

// raisedReasons holds two statement.ReasonSets, which any goroutine may read.
type raisedReasons struct {
	adopted atomic.Uint32 // copy of clientstate.State.Raised
	offered atomic.Uint32
}

// Raised returns the reasons that pin the client only because the configuration says so. Any goroutine may call it.
func (c *Client) Raised() statement.ReasonSet { return statement.ReasonSet(c.raised.adopted.Load()) }

// Offer replaces the reasons that the client adopts with its next request. Any goroutine may call it.
func (c *Client) Offer(reasons statement.ReasonSet) { c.raised.offered.Store(uint32(reasons)) }

// HasOffer reports whether the client has reasons to adopt. Any goroutine may call it.
func (c *Client) HasOffer() bool { return c.raised.offered.Load() != 0 }

func (c *Client) adoptOffer() {
	if offered := c.raised.offered.Load(); offered != 0 {
		c.setRaised(c.state.Raised() | statement.ReasonSet(offered))
	}
}

// setRaised replaces the client's reasons, and drops any offer.
func (c *Client) setRaised(reasons statement.ReasonSet) {
	c.state.SetRaised(reasons)
	c.raised.adopted.Store(uint32(reasons))
	c.raised.offered.Store(0)
}
