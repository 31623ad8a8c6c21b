package storedcode

import (
	"slices"

	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/internal/coderisk"
)

// Risk tells the bucket's governor how likely a request is to keep its connection until code is read.
// The flag "queries" means that catalog queries can run in the client's session.
func (k *Client) Risk(v *statement.Verdict, transaction, queries bool) (u coderisk.Use) {
	if k.view == nil {
		return u
	}
	lib, c := k.view.lib, k.view.current.Load()
	u = coderisk.Use{Lends: queries && k.readsAlone(), Transaction: transaction, Database: k.view.place.Database, Backlog: &lib.scheduler.backlog}
	switch {
	case len(v.Unread()) > 0:
		u.Level, u.Asks = coderisk.Unread, true
	case !u.Lends && k.view.lacksBucketLogin() && lib.loginWorked.Load(): // a reload will probably fix the login
		u.Level = coderisk.LockedOut
	case !u.Lends && k.CallsCurable():
		u.Level = coderisk.Curable
	case u.Lends, k.view.lacksBucketLogin(): // no lookup on another connection could learn more
		u.Level = coderisk.Known
	case !c.validAt(k.event), transaction && k.lacksFootprints(v):
		u.Level = coderisk.Unprepared
	default:
		u.Level = c.preload.level()
	}
	holds := int(lib.holders.unread.Load())
	if holds == 0 && u.Level == coderisk.Known {
		return coderisk.Use{}
	}
	if holds > 0 && transaction {
		size, _ := lib.pool()
		u.Asks = u.Asks || holds > size/2
	}
	return u
}

// NeedsOtherConnection reports whether, after a request, its transaction would keep its connection
// until the bucket's login has run a lookup.
func (k *Client) NeedsOtherConnection(v *statement.Verdict) bool {
	if k.view == nil || k.readsAlone() {
		return false
	}
	return len(v.Unread()) > 0 || k.CallsCurable() || k.lacksFootprints(v)
}

// lacksFootprints reports whether a request uses code whose footprint is missing, and can be looked up
// only with the bucket's login. It follows the same footprints as CheckReads will after the request.
func (k *Client) lacksFootprints(v *statement.Verdict) (lacks bool) {
	if footprint, _ := v.Footprint(); k.needsBucketLogin() {
		lacks, _ = k.newNameRead(k.event).walkRequest(footprint, requestNothing)
	}
	return lacks
}

// RequestFootprints starts the lookups of the footprints of all objects that a request uses. It returns
// a channel that is closed when the attempt ends, or nil if there is nothing to wait for.
func (k *Client) RequestFootprints(v *statement.Verdict) <-chan struct{} {
	footprint, _ := v.Footprint()
	_, pending := k.newNameRead(k.event).walkRequest(footprint, requestAll)
	return pending.done
}

func (k *Client) needsBucketLogin() bool { return !k.readsAlone() && !k.view.lacksBucketLogin() }

// CallsCurable reports whether the request will pin its client for unreadable code that a corrected bucket
// login might be able to read. That excludes encrypted code in a database whose other definitions are readable.
func (k *Client) CallsCurable() bool {
	return k.hiddenCalls != nil && slices.ContainsFunc(*k.hiddenCalls, func(call Call) bool {
		c := call.view.forDatabase(call.Ref.Database).current.Load()
		defer c.lib.lock()()
		return c.lacksAccess()
	})
}

// Show records in m, the mark of the client's lease, whether the client has an unread-code pin. If the
// client is waiting for code, m is kept up to date until Unfollow.
func (k *Client) Show(m *coderisk.LeaseRisk) {
	if k.holder == nil {
		m.Hold(false, "")
		return
	}
	h := &k.holder.view.lib.holders
	h.mu.Lock()
	defer h.mu.Unlock()
	k.holder.mark = m
	h.setUnread(k.holder, k.holder.unread)
}
