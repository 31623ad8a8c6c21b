package gossip

import (
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/memberlist"
)

// departureKey is the key that a member publishes when it leaves. memberlist's own callbacks
// do not distinguish a departure from a failure.
const departureKey = ""

// delegate implements memberlist's callbacks. NotifyMsg and GetBroadcasts run on
// goroutines that also answer probes, and the other Notify methods run under
// memberlist's lock. So no method may block or call memberlist.
type delegate struct{ g *Gossip }

var (
	_ memberlist.Delegate         = delegate{}
	_ memberlist.EventDelegate    = delegate{}
	_ memberlist.AliveDelegate    = delegate{}
	_ memberlist.ConflictDelegate = delegate{}
	_ memberlist.PingDelegate     = delegate{}
)

// NodeMeta returns the metadata, whose size was checked when it was set.
func (d delegate) NodeMeta(int) []byte { return d.g.meta }

// AckPayload adds nothing to the response to a probe.
func (d delegate) AckPayload() []byte { return nil }

// NotifyPingComplete is called when a member has answered a probe by UDP. A stall of either process
// also makes a probe fail, and must not be reported as a blocked port for long.
func (d delegate) NotifyPingComplete(n *memberlist.Node, _ time.Duration, _ []byte) {
	d.g.problems.clear(PacketsBlocked, sanitize(n.Name))
}

// NotifyMsg merges the values in a packet.
func (d delegate) NotifyMsg(b []byte) { d.g.mergeValues(b, true) }

// GetBroadcasts returns queued values that fit in the remaining space of a packet.
func (d delegate) GetBroadcasts(overhead, limit int) [][]byte {
	g := d.g
	b := g.queue.take(limit-overhead, g.transmitCount(), g.cfg.Protocol, time.Now())
	if b == nil {
		return nil
	}
	return [][]byte{b}
}

// maxState limits the size of the full state; memberlist refuses 20 MiB.
const maxState = 16 << 20

// LocalState returns the values of this member and of other live members. Including
// dead members would keep their values circulating forever.
func (d delegate) LocalState(bool) []byte {
	g := d.g
	b := appendHeader(nil, g.cfg.Protocol)
	var buf []keyedEntry
	for _, m := range g.members.list() {
		o := g.store.get(m.ID)
		if o == nil || m.State != Alive || len(b) >= maxState {
			continue
		}
		now := time.Now()
		if buf = g.store.appendEntries(o, buf[:0]); len(buf) == 0 {
			continue
		}
		b = appendGroup(b, m.ID, len(buf))
		for _, e := range buf {
			b = appendEntry(b, e.key, e.entry, now)
		}
	}
	return b
}

// MergeRemoteState merges another member's full state.
func (d delegate) MergeRemoteState(b []byte, _ bool) { d.g.mergeValues(b, false) }

// NotifyJoin implements memberlist.EventDelegate.
func (d delegate) NotifyJoin(n *memberlist.Node) {
	g := d.g
	m, err := decodeMeta(n.Meta, g.cfg.Protocol)
	if err != nil {
		return // NotifyAlive has already rejected this member
	}
	if g.members.markAlive(n, m, time.Now()) {
		g.offerValues()
	}
	g.membersChanged()
}

// NotifyUpdate implements memberlist.EventDelegate.
func (d delegate) NotifyUpdate(n *memberlist.Node) { d.NotifyJoin(n) }

// NotifyLeave implements memberlist.EventDelegate.
func (d delegate) NotifyLeave(n *memberlist.Node) {
	d.g.members.markFailed(n, time.Now())
	d.g.membersChanged()
}

// NotifyAlive rejects members with another protocol version, whichever member announces
// them.
func (d delegate) NotifyAlive(n *memberlist.Node) error {
	g := d.g
	m, err := decodeMeta(n.Meta, g.cfg.Protocol)
	switch {
	case err != nil:
		g.noteProblem(OtherProtocol, sanitize(n.Name), fmt.Sprintf("%s at %s sent metadata that this version cannot read", sanitize(n.Name), nodeAddr(n)))
		return err
	case m.protocol != g.cfg.Protocol:
		g.noteProblem(OtherProtocol, sanitize(n.Name), fmt.Sprintf("ignoring %s at %s: it uses protocol version %d, and this node uses %d", sanitize(n.Name), nodeAddr(n), m.protocol, g.cfg.Protocol))
		return fmt.Errorf("protocol version %d: %w", m.protocol, errOtherProtocol)
	}
	return nil
}

// NotifyConflict implements memberlist.ConflictDelegate.
func (d delegate) NotifyConflict(existing, other *memberlist.Node) {
	d.g.noteProblem(IDTaken, sanitize(existing.Name), fmt.Sprintf("ID %s is used at %s and at %s", sanitize(existing.Name), nodeAddr(existing), nodeAddr(other)))
}

// mergeValues stores the values that are newer than the local ones. Values from a
// packet are rebroadcast, because memberlist does that only for its own messages.
// Values from a full state are not, or a new member would rebroadcast everything.
func (g *Gossip) mergeValues(b []byte, rebroadcast bool) {
	now := time.Now()
	news := false
	err := decodeEntries(b, g.cfg.Protocol, func(id, key []byte, version uint64, age time.Duration, value []byte) {
		if string(id) == g.cfg.ID {
			return
		}
		o, k, e, ok := g.store.merge(id, key, version, age, value, now, g.members.known)
		if !ok {
			return
		}
		news = true
		if k == departureKey {
			g.members.markDeparted(o.id, now)
			g.compareAgain.Store(true)
		}
		if rebroadcast {
			g.queue.add(o.id, k, e, 0)
		}
	})
	if err != nil && !errors.Is(err, errOtherProtocol) {
		g.malformed.Add(1)
	}
	if news {
		g.signalChange()
	}
}

// offerTimes is how many times this member resends its own values when another member joins. After
// a partition heals, the other side thus gets the values before the next exchange of full state.
// Resending is cheap, because a member that already has a value does not rebroadcast it.
const offerTimes = 3

// offerValues queues this member's values again. It runs under memberlist's lock.
func (g *Gossip) offerValues() {
	o := g.store.get(g.cfg.ID)
	if o == nil {
		return
	}
	tier := max(0, g.transmitCount()-offerTimes)
	for _, e := range g.store.appendEntries(o, nil) {
		g.queue.add(g.cfg.ID, e.key, e.entry, tier)
	}
}
