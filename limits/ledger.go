package limits

import "maps"

// Ledger is the in-memory authority on slot ownership. A standalone node uses it, and
// it is the reference that the Redis ledger must match.
//
// It has no clock. A session ends when its own process leaves, or when another process
// has observed its silence and has the consent of enough witnesses (R10).
type Ledger struct {
	replid   string // the store's replication ID when the epoch began; "" while empty
	epoch    Epoch
	open     bool
	complete bool // during recovery: the known map includes every session that owns slots
	version  uint64
	config   string
	sessions map[Session]*account
	known    map[Session]bool // during recovery: sessions that may own slots
	buckets  map[string]*pool

	disabledRules ruleSet
}

// account is the ledger's record of a session.
type account struct {
	seq           uint64
	reply         Reply // reply to the call numbered seq, sent again on a retry
	renewals      uint64
	ack           uint64 // latest version of the member list that the session has acknowledged
	joinedVersion uint64 // version of the first member list that includes the session
	lastDeclare   uint64 // sequence number of the last applied Declare
	eligible      bool   // every session has acknowledged a list that includes this one (R13)
	booked        bool
	forgets       bool // value of Sync.Forgets in the session's last Sync
	pins          map[string]string
	moved         []string // loans moved to the session, to report in its next Sync reply
}

// pool is the ledger's record of a bucket: its limit and each session's share.
type pool struct {
	limit  Limit
	shares map[Session]*share
}

type share struct {
	held     int
	demand   int
	age      int64
	declared int

	// The other values of the last Item.
	fixed, spare       int
	unserved, patience int64
}

// record stores the absolute values of an Item.
func (sh *share) record(i Item) {
	sh.demand, sh.age = max(i.Demand, 0), i.Age
	sh.fixed, sh.spare = max(i.Fixed, 0), min(max(i.Spare, 0), sh.demand)
	sh.unserved, sh.patience = max(i.Unserved, 0), max(i.Patience, 0)
}

func (p *pool) of(s Session) *share {
	if p.shares[s] == nil {
		p.shares[s] = &share{}
	}
	return p.shares[s]
}

func (p *pool) heldBy(s Session) int {
	if p == nil || p.shares[s] == nil {
		return 0
	}
	return p.shares[s].held
}

// NewLedger returns an empty ledger.
func NewLedger() *Ledger {
	return &Ledger{sessions: map[Session]*account{}, known: map[Session]bool{}, buckets: map[string]*pool{}}
}

// Do executes op. replid is the store's replication ID, which changes whenever the
// store may have lost data (R6).
func (l *Ledger) Do(op Op, replid string) Reply {
	if r, isRecover := op.(Recover); isRecover {
		return l.recover(r, replid)
	}
	switch {
	case l.replid == "":
		return Reply{Status: Empty, Replid: replid}
	case l.mayHaveLostData(replid):
		return l.reply(Discont, replid)
	}
	switch op := op.(type) {
	case Hello:
		return l.reply(OK, replid)
	case List:
		return l.list(op, replid)
	case Leave:
		return l.leave(op, replid)
	case Join:
		return l.join(op, replid)
	case Sync:
		return l.sync(op, replid)
	case Reassert:
		return l.reassert(op, replid)
	case Close:
		return l.close(op, replid)
	case Reap:
		return l.reap(op, replid)
	case Declare:
		return l.declare(op, replid)
	}
	return l.reply(Refused, replid)
}

// mayHaveLostData reports whether the store's replication ID has changed since the
// epoch began (R6).
func (l *Ledger) mayHaveLostData(replid string) bool {
	return l.replid != replid && !l.disabledRules.has(RuleReplid)
}

func (l *Ledger) reply(s Status, replid string) Reply {
	return Reply{Status: s, Replid: replid, Epoch: l.epoch, Open: l.open, Version: l.version, Config: l.config}
}

func (l *Ledger) members() []Session { return sorted(l.sessions) }

func (l *Ledger) join(op Join, replid string) Reply {
	switch {
	case op.Epoch != l.epoch:
		return l.reply(OtherEpoch, replid)
	case op.Config != l.config && len(l.sessions)+len(l.known) > 0:
		return l.reply(OtherConfig, replid)
	case l.waitsFor(op.Session):
		return l.reply(Refused, replid)
	}
	l.config = op.Config
	a := l.sessions[op.Session]
	if a == nil {
		l.version++
		a = &account{joinedVersion: l.version, ack: l.version}
		l.sessions[op.Session] = a
		if !l.open {
			l.known[op.Session] = true
		}
		l.setDeclared(op.Session, op.Declared, false)
	}
	r := l.reply(OK, replid)
	r.Members = l.members()
	r.Buckets = l.shares(op.Session, sorted(op.Declared))
	return r
}

// waitsFor reports whether a recovering ledger is waiting for the session's Reassert. A
// Join, which claims no slots, must not take its place (R14).
func (l *Ledger) waitsFor(s Session) bool {
	return !l.open && l.known[s] && l.sessions[s] == nil && !l.disabledRules.has(RuleJoin)
}

// shares returns the state of the named buckets for s, without changing anything.
func (l *Ledger) shares(s Session, names []string) map[string]Share {
	out := map[string]Share{}
	for _, b := range names {
		p := l.buckets[b]
		if p == nil {
			continue
		}
		out[b] = p.shareFor(s, p.allot(), false)
	}
	return out
}

func (l *Ledger) sync(op Sync, replid string) Reply {
	if l.disabledRules.epochsDiffer(op.Epoch, l.epoch) {
		return l.reply(OtherEpoch, replid)
	}
	a := l.sessions[op.Session]
	switch {
	case l.rolledBack(a, op):
		l.replid = rolledBackID
		return l.reply(Discont, replid)
	case a == nil:
		return l.reply(NoSession, replid)
	case op.Seq < a.seq:
		return l.reply(Stale, replid)
	case l.isRetry(a, op):
		a.renewals++
		return a.reply
	}
	a.seq = op.Seq
	a.pins = op.Pins
	a.forgets = op.Forgets
	a.renewals++
	a.ack = max(a.ack, min(op.Ack, l.version))
	l.markEligible(a)
	out := map[string]Share{}
	for _, i := range op.Items {
		if p := l.buckets[i.Bucket]; p != nil {
			out[i.Bucket] = l.applyItem(p, op.Session, a, i)
		}
	}
	l.removeUnusedBuckets(sorted(out))
	r := l.reply(OK, replid)
	r.Buckets = out
	r.Moved, a.moved = a.moved, nil
	r.Clear = a.eligible
	if op.Ack < l.version {
		r.Members = l.members()
	}
	a.reply = r
	return r
}

// isRetry reports whether op is a retry of the last executed Sync (R4).
func (l *Ledger) isRetry(a *account, op Sync) bool {
	return op.Seq == a.seq && !l.disabledRules.has(RuleSeq)
}

// rolledBackID replaces the recorded replication ID once a rollback is detected. No
// store has this ID, so every later call leads to a recovery.
const rolledBackID = "gone back"

// rolledBack reports whether op proves that the store has lost data (R6). Restoring the machine or
// the key from a snapshot keeps the replication ID, so the ledger looks for two other signs:
//
//   - The session acknowledges a newer member list than the ledger has.
//   - The session's sequence number skips ahead. Nodes never skip a number.
func (l *Ledger) rolledBack(a *account, op Sync) bool {
	return (op.Ack > l.version || a != nil && !a.booked && op.Seq > a.seq+1) && !l.disabledRules.has(RuleWentBack)
}

// markEligible sets a.eligible, which lets a's session own slots, once all sessions know of it
// (R13). They know of it when they have acknowledged a member list that includes it. If the ledger
// is then lost, any survivor can tell the new ledger to wait for that session.
func (l *Ledger) markEligible(a *account) {
	if a.eligible {
		return
	}
	for _, other := range l.sessions {
		if other.ack < a.joinedVersion {
			return
		}
	}
	a.eligible = true
}

// mayOwnSlots reports whether a session may get slots (R13).
func (l *Ledger) mayOwnSlots(a *account) bool { return a.eligible || l.disabledRules.has(RuleKnown) }

func (l *Ledger) applyItem(p *pool, s Session, a *account, i Item) Share {
	mine := p.of(s)
	mine.held = max(mine.held-max(i.Return, 0), 0)
	mine.record(i)
	var moved []string
	for _, m := range i.Moves {
		to := l.sessions[m.To]
		if to == nil || !l.mayOwnSlots(to) || m.To == s || m.N <= 0 || m.N > mine.held {
			continue // not moved: it remains a loan
		}
		mine.held -= m.N
		p.of(m.To).held += m.N
		to.moved = append(to.moved, m.Loan)
		moved = append(moved, m.Loan)
	}
	if i.Overtakes {
		p.endTurnsBefore(s)
	}
	al := p.allot()
	if granted := al.grant(s, i.Ahead); granted > 0 && l.open && l.mayOwnSlots(a) && mine.declared >= 0 {
		mine.held += granted
		mine.unserved = 0
		turns := al.turns
		al = p.allot()
		al.turns = turns // so that this reply does not recall the slot of a turn
	}
	out := p.shareFor(s, al, i.Return > 0)
	out.Moved = moved
	return out
}

func (l *Ledger) drop(s Session) {
	delete(l.sessions, s)
	for _, p := range l.buckets {
		delete(p.shares, s)
	}
	l.removeUnusedBuckets(sorted(l.buckets))
	l.version++
}

func (l *Ledger) leave(op Leave, replid string) Reply {
	if l.sessions[op.Session] != nil {
		l.drop(op.Session)
	}
	delete(l.known, op.Session)
	l.openIfAllReported()
	return l.reply(OK, replid)
}

func (l *Ledger) list(op List, replid string) Reply {
	r := l.reply(OK, replid)
	r.Sessions = map[Session]State{}
	for s, a := range l.sessions {
		st := State{Renewals: a.renewals, Booked: a.booked, Pins: maps.Clone(a.pins), Held: Counts{}, Clear: a.eligible}
		for b, p := range l.buckets {
			if sh := p.shares[s]; !op.Brief && sh != nil && sh.held > 0 {
				st.Held[b] = sh.held
			}
		}
		r.Sessions[s] = st
	}
	for _, s := range sorted(l.known) {
		if l.sessions[s] == nil {
			r.Missing = append(r.Missing, s)
		}
	}
	return r
}
