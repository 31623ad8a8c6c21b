package bucket

import (
	"slices"

	"sluice.internal/sluice.git/backend"
)

// With Settings.BackgroundSlot, clients may use all of the node's slots but one, the background slot. Idle clients can
// then never block the background request that would let them release their connections.
//
// The slot is a count, not a particular connection. If clients already have every slot, the next one that they release
// is withheld. The background slot also serves as the connection that lookups.go reserves for lookups of stored code,
// so no second one is reserved.

// backgroundSlots returns how many slots are reserved for background requests: 0 or 1. A node's only slot
// is never reserved, and neither is an open turnSlot.
func (s *state) backgroundSlots() int {
	if s.settings.BackgroundSlot && s.limit() > 1 && !s.turnSlot.isOpen(s.slots()) {
		return 1
	}
	return 0
}

// clientLimit returns how many connections clients may use at a time.
func (s *state) clientLimit() int { return s.limit() - s.backgroundSlots() }

// hasBackgroundSlot reports whether the node has a slot that no client holds or may get.
func (s *state) hasBackgroundSlot() bool {
	return s.backgroundSlots() > 0 && s.clientConns() < s.limit()
}

// isOptional reports whether r may only use an existing background slot, and must not cause demand for one.
func (r *Request) isOptional() bool { return r.Background && r.AtOnce }

// backgroundSlotFree reports whether there is a background slot, and no background request uses it.
func (s *state) backgroundSlotFree() bool {
	return s.backgroundSlots() > 0 && !s.conns.servesBackground()
}

// onlyBackgroundSlotLeft reports whether the next request would use the background slot.
func (s *state) onlyBackgroundSlotLeft() bool { return s.backgroundSlotFree() && s.headroom() <= 0 }

// mayUseBackgroundSlot reports whether r may use the background slot now.
func (s *state) mayUseBackgroundSlot(r *Request) bool { return r.Background && s.backgroundSlotFree() }

// blockedByBackgroundSlot reports whether r must wait because clients have all of their slots.
func (s *state) blockedByBackgroundSlot(r *Request) bool {
	return !r.Background && s.onlyBackgroundSlotLeft()
}

// lacksBackgroundSlot reports whether the node needs another slot from the fleet to have a background slot.
func (s *state) lacksBackgroundSlot() bool {
	return s.settings.BackgroundSlot && s.settings.Limit > 1 && (s.backgroundSlots() == 0 || s.headroom() < 0)
}

// updateCatalogProtection decides whether the idle connection with the bucket's login is exempt from
// replacement. Only a background request may replace it. r is the request that is being served, or nil.
func (s *state) updateCatalogProtection(r *Request) {
	s.conns.idle.protectsCatalog = s.backgroundSlots() > 0 && len(s.queue.background) == 0 && (r == nil || !r.Background)
}

// servesBackground reports whether a background request has a connection, or one is being opened for it.
func (cs *connections) servesBackground() bool {
	return cs.backgroundLeases > 0 ||
		slices.ContainsFunc(cs.dials, func(d *dial) bool { return !d.unclaimed() && d.req.Background }) ||
		slices.ContainsFunc(cs.slotRecipients, func(r *Request) bool { return r.Background })
}

// protectedConn returns the idle connection that must not be replaced, or nil.
func (i *idleSet) protectedConn() *backend.Conn {
	if !i.protectsCatalog {
		return nil
	}
	return i.catalogConn
}

// takeSurplus takes the idle connection to close for a lower limit. That is the oldest, but the protected one goes
// last: the next background request would otherwise replace a client's connection, and so cause a second login.
func (i *idleSet) takeSurplus() *backend.Conn {
	kept := i.protectedConn()
	if kept == nil || i.len() == 1 {
		return i.takeOldest()
	}
	i.remove(kept)
	defer i.put(kept)
	return i.takeOldest()
}

// awaitsCatalogConn reports whether r should wait for the connection that another background request has, or is
// about to get. In a full pool, r would otherwise replace a client's connection, and that client would then replace
// r's. A query that hangs delays r for only longLeaseThreshold.
func (s *state) awaitsCatalogConn(r *Request) bool {
	isCatalogQuery := r.Background && r.Key.Catalog
	if !isCatalogQuery || s.backgroundSlots() == 0 || s.conns.open < s.limit() {
		return false
	}
	return s.now.Sub(r.arrived) < longLeaseThreshold && s.conns.hasAtLeast(1, r)
}
