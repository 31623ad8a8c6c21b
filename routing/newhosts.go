package routing

import (
	"context"
	"slices"

	"sluice.internal/sluice.git/configs"
)

// This file implements confirm_new_hosts. No table shows whose server a new address is, so the operator must show
// the intent: by a pause of that bucket, or by a confirmation. A new host is confirmed like a redirect, but is not
// reported once it is applied.

// hostHistory has the address that each bucket had before the last change of its host or port, by case-folded name
// in the ledger. Unlike addressHistory, it does not depend on failover hosts.
type hostHistory map[string]string

// hostChange is an existing bucket that gets another host or port.
type hostChange struct {
	was, now *configs.EffectiveBucket
	address  string // in lower case
}

func hostChanges(old, next *Table) (all []hostChange) {
	before, after := indexBuckets(old), indexBuckets(next)
	for i, b := range after.all {
		if was := before.find(&b); was != nil && old.servers[was.ID] != next.servers[b.ID] {
			all = append(all, hostChange{was, &after.all[i], next.servers[b.ID]})
		}
	}
	return all
}

// isNew reports whether the address is neither one of the bucket's failover hosts nor its previous address.
func (c hostChange) isNew(h hostHistory) bool {
	return !slices.Contains(addresses(*c.was), c.address) && h[configs.FoldName(c.was.SlotsID)] != c.address
}

// afterChange returns the history once next has replaced old. A bucket that returns to its previous address has none
// afterwards, so that the mistake which it has undone needs a confirmation again.
func (h hostHistory) afterChange(old, next *Table) hostHistory {
	before, now := indexBuckets(old), hostHistory{}
	for _, b := range next.Router.Config().EffectiveBuckets() {
		was := before.find(&b)
		if was == nil {
			continue
		}
		previous, current := h[configs.FoldName(was.SlotsID)], old.servers[was.ID]
		switch address := next.servers[b.ID]; {
		case address == current && previous != "":
			now[configs.FoldName(b.SlotsID)] = previous
		case address != current && address != previous:
			now[configs.FoldName(b.SlotsID)] = current
		}
	}
	return now
}

// findNewHosts returns the new hosts in next that lack a required confirmation. redirects are those of next.
//
// The clients of all nodes count, so that all nodes decide alike. A node that lacks the bucket's pause, for example
// after a restart, makes all nodes refuse if it has clients: they may have written to the old server meanwhile.
func (l *Live) findNewHosts(ctx context.Context, next *Table, consent Consent, redirects []Redirect) (unconfirmed []Redirect) {
	old, history := l.Table(), l.History().Hosts
	if old.Router == next.Router || !old.Router.Config().ConfirmNewHosts && !next.Router.Config().ConfirmNewHosts {
		return nil
	}
	var census *AffectedClients // taken only if needed, so that a confirmed failover waits for no other node
	for _, c := range hostChanges(old, next) {
		r := Redirect{From: c.now.ID, Address: c.address, newHost: true}
		if !c.isNew(history) || consent.confirms(r) {
			continue
		}
		if census == nil {
			census = new(l.o.Clients.Census(ctx, Scope{Unpaused: true}, true))
		}
		if i := slices.IndexFunc(redirects, r.hasSameToken); i >= 0 {
			r.To = redirects[i].To
		}
		r.Clients = census.Unpaused[configs.FoldName(c.was.ID)]
		if r.Clients > 0 {
			unconfirmed = append(unconfirmed, r)
		}
	}
	return unconfirmed
}
