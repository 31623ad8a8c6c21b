package limits

import (
	"maps"
	"slices"
	"time"
)

// heartbeats tracks a session's heartbeats and the witnesses' acknowledgments,
// which are promises not to declare the session dead.
type heartbeats struct {
	seq             uint64
	next            time.Duration
	until           time.Duration            // when the promises of a quorum of witnesses end; see updateExpiry
	majorityAt      time.Duration            // when a quorum was last heard, or the session joined; for reports only
	sent            map[uint64]time.Duration // send time of each heartbeat that may still be acknowledged
	acked           map[string]time.Duration // by witness: send time of the latest heartbeat that it acknowledged
	reportedBootIDs map[string]string        // by witness: the boot ID that it reported last
	pins            map[string]string        // by witness: its boot ID in the ledger; only promises with this ID count
	fresh           map[Process]time.Duration
}

func newHeartbeats() heartbeats {
	return heartbeats{
		sent: map[uint64]time.Duration{}, acked: map[string]time.Duration{}, reportedBootIDs: map[string]string{}, pins: map[string]string{},
		fresh: map[Process]time.Duration{},
	}
}

// updateExpiry sets b.until to the time until which the witnesses keep the session alive. Only the
// witnesses in b.pins count. For example, with a quorum of two, it compares the last heartbeat that
// each witness acknowledged, and takes the second newest. b.until is that heartbeat's send time
// plus the slot timeout, minus a margin for clock drift. Without a quorum, b.until is 0.
func (b *heartbeats) updateExpiry(p Params) {
	b.until = 0
	q := p.Quorum()
	var at []time.Duration
	for w := range b.pins {
		if t, ok := b.acked[w]; ok {
			at = append(at, t)
		}
	}
	if q > 0 && len(at) >= q {
		slices.Sort(at)
		b.until = at[len(at)-q] + minusDrift(p.Hold)
		b.majorityAt = max(b.majorityAt, at[len(at)-q])
	}
}

// hasHeard reports whether the session relies on a witness, and has its promise from within the slot timeout.
func (n *Node) hasHeard(witness string, now time.Duration) bool {
	_, pinned := n.heartbeats.pins[witness]
	at, acked := n.heartbeats.acked[witness]
	return pinned && acked && now-at < n.p.Hold
}

// missingWitnesses returns the witnesses that the session does not hear, if it has not heard a quorum for the slot
// timeout since it joined. It does not simply count promises: an upgrade of a witness voids its promise until the
// next heartbeat.
func (n *Node) missingWitnesses(now time.Duration) []string {
	if n.phase != phaseJoined || now-n.heartbeats.majorityAt < n.p.Hold {
		return nil
	}
	return slices.DeleteFunc(slices.Sorted(slices.Values(n.p.Witnesses)), func(w string) bool { return n.hasHeard(w, now) })
}

// heartbeat sends a heartbeat to all witnesses when one is due, whether or not the
// ledger is reachable (R7).
func (n *Node) heartbeat() {
	if n.phase != phaseJoined || n.now < n.heartbeats.next || len(n.p.Witnesses) == 0 {
		return
	}
	n.heartbeats.next = n.now + n.p.Heartbeat
	n.heartbeats.seq++
	n.heartbeats.sent[n.heartbeats.seq] = n.now
	maps.DeleteFunc(n.heartbeats.sent, func(_ uint64, at time.Duration) bool { return n.now-at > n.p.Hold })
	m := Heartbeat{Session: n.session, Epoch: n.epoch, Seq: n.heartbeats.seq, Config: n.p.Fingerprint(), Owned: Counts{}}
	for name, b := range n.buckets {
		if own := b.reassertable(); own > 0 {
			m.Owned[name] = own
		}
	}
	n.sendToWitnesses(m)
}

// handleHeartbeatAck records a witness's boot ID and promise. The promise runs from when the
// heartbeat was sent. It is ignored if the ledger has a different boot ID for the witness, because
// a restarted witness has forgotten its earlier promises.
func (n *Node) handleHeartbeatAck(from Process, m HeartbeatAck) {
	if m.Config != "" {
		n.noteConflict("witness %s is configured with %s, and this node with %s", m.Witness, m.Config, n.p.Fingerprint())
		return
	}
	if m.Ledger {
		n.heartbeats.fresh[from] = n.now
	}
	sent, ok := n.heartbeats.sent[m.Seq]
	if m.Session != n.session || !ok || !n.p.isWitness(m.Witness) {
		return
	}
	if m.Dead {
		return // this witness makes no more promises to the session
	}
	n.heartbeats.reportedBootIDs[m.Witness] = m.Boot
	if n.heartbeats.isValidPromise(m, n.disabledRules) {
		n.heartbeats.acked[m.Witness] = max(n.heartbeats.acked[m.Witness], sent)
		n.heartbeats.updateExpiry(n.p)
	}
}

// isValidPromise reports whether an acknowledgment is a valid promise: it has the witness's boot ID as
// recorded in the ledger (R7).
func (b *heartbeats) isValidPromise(m HeartbeatAck, off ruleSet) bool {
	pin := b.pins[m.Witness]
	return pin == m.Boot || pin != "" && off.has(RuleHeartbeatPin)
}

// pinsOutdated reports whether the boot IDs that witnesses reported differ from those in
// the ledger.
func (b *heartbeats) pinsOutdated() bool { return !maps.Equal(b.reportedBootIDs, b.pins) }

// pinsMissing reports whether the ledger has no boot ID at all for a witness that is known.
func (b *heartbeats) pinsMissing() bool { return len(b.pins) < len(b.reportedBootIDs) }

// inheritWitnesses takes the witnesses' boot IDs from the predecessor's sessions in a List reply. The new
// process of an upgrade receives no messages from the witnesses until it has the fleet ports. It will
// then be a witness itself, in place of its predecessor.
//
// A wrong boot ID is harmless: at worst, that witness's acknowledgements are ignored, or a Reap waits for
// its consent.
func (n *Node) inheritWitnesses(r Reply) {
	if n.p.Predecessor == "" {
		return
	}
	boots := map[string]string{}
	for _, s := range sorted(r.Sessions) {
		if s.Process() == n.p.Predecessor {
			maps.Copy(boots, r.Sessions[s].Pins)
		}
	}
	if n.p.isWitness(n.self.Name()) {
		boots[n.self.Name()] = string(n.self)
	}
	n.heartbeats.reportedBootIDs = merged(boots, n.heartbeats.reportedBootIDs)
	n.p.Predecessor = ""
}

// witnessesRecorded reports whether the ledger has a boot ID for every witness that the node knows.
func (n *Node) witnessesRecorded() bool {
	return !n.heartbeats.pinsMissing() && (n.p.Predecessor == "" || len(n.p.Witnesses) == 0)
}

// setPins records the witnesses' boot IDs that the ledger has accepted. It drops the promises made
// under other boot IDs, and recomputes b.until.
func (b *heartbeats) setPins(pins map[string]string, p Params) {
	for w := range b.acked {
		if pins[w] != b.pins[w] {
			delete(b.acked, w) // the promise came from a different boot ID
		}
	}
	b.pins = maps.Clone(pins)
	b.updateExpiry(p)
}
