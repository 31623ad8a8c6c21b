package limits

import "testing"

// TestDirected covers the protocol rules whose violations random simulation takes
// too long to find. Each hand-written scenario (schedule) must be safe with its
// rule enabled, and unsafe with it disabled.
func TestDirected(t *testing.T) {
	for r, harm := range directed {
		t.Run(r.String(), func(t *testing.T) {
			if harm(t, 0) {
				t.Errorf("harm is done with all rules")
			}
			if !harm(t, 1<<r) {
				t.Errorf("no harm without rule %s", r)
			}
		})
	}
}

// directed maps each rule to a schedule that needs it. A schedule reports whether
// safety was violated.
var directed = map[Rule]func(t *testing.T, off ruleSet) bool{
	RuleEpoch:          lateReturnAfterRecovery,
	RuleKnown:          grantToUnknown,
	RuleComplete:       recoveryWithoutMemory,
	RuleJoin:           lateJoin,
	RuleReapEpoch:      reapOfAnotherEpoch,
	RuleRenewals:       lateReap,
	RulePins:           consentOfForgetful,
	RuleBooked:         reapOfBooked,
	RuleListAck:        listThatWasLost,
	RuleDeclareOrder:   lateDeclare,
	RuleSendTime:       slowAnswer,
	RuleReplyMatch:     answerToAnotherCall,
	RuleDead:           heartbeatAfterDeath,
	RuleHeartbeatOrder: lateHeartbeat,
	RuleHeartbeatPin:   promiseOfForgetful,
	RuleReportOld:      reportOfForgetful,
	RuleReportBook:     missingButPromised,
	RuleReportAll:      unknownAfterReport,
	RuleLoanEnd:        loanNearTheEnd,
	RuleLoanSend:       slowLoan,
	RuleConsent:        reapWithoutConsent,
	RulePromise:        consentWithinPromise,
	RuleLoanSession:    loanAfterFence,
	RuleMoveHold:       moveInDoubt,
	RuleLeaveLoans:     leaveWithLoans,
	RuleObservedEpoch:  observedInAnotherEpoch,
	RuleObservedSilent: lateConsent,
	RuleServerEnd:      closedUnheard,
	RuleKeepAlive:      closedUnheard,
	RuleLeaveEnds:      diedUnheard,
	RuleSilentServer:   cutOff,
	RuleWentBack:       storeSetBack,
	RuleLoanServer:     vanishedWithLoans,
}

const (
	a1 Session = "a#1/1"
	b1 Session = "b#1/1"
	c1 Session = "c#1/1"
)

// ledgerOf returns an open ledger whose sessions are eligible for grants. The first one owns the
// slots.
func ledgerOf(t *testing.T, off ruleSet, limit int, sessions ...Session) *Ledger {
	t.Helper()
	l := NewLedger()
	l.disabledRules = off
	l.Do(Recover{Replid: "r1", Tag: "t", Open: true}, "r1")
	for _, s := range sessions {
		l.Do(Join{Epoch: l.epoch, Session: s, Declared: countsOf(limit)}, "r1")
	}
	for range 2 {
		for _, s := range sessions {
			doSync(t, l, s, Item{Bucket: bucketB})
		}
	}
	return l
}

// doSync executes a Sync for s with its next sequence number.
func doSync(t *testing.T, l *Ledger, s Session, items ...Item) Reply {
	t.Helper()
	r := l.Do(Sync{Epoch: l.epoch, Session: s, Seq: l.sessions[s].seq + 1, Ack: l.version, Items: items}, l.replid)
	if r.Status != OK {
		t.Fatalf("sync of %s: %s", s, r.Status)
	}
	return r
}

// wipeAndRecover replaces l with an empty ledger, and starts its recovery with op.
func wipeAndRecover(t *testing.T, l *Ledger, op Recover) *Ledger {
	t.Helper()
	e := NewLedger()
	e.disabledRules = l.disabledRules
	op.Replid, op.Tag = "r2", "t2"
	if r := e.Do(op, "r2"); r.Status != OK {
		t.Fatalf("recover: %s", r.Status)
	}
	return e
}

// lateReturnAfterRecovery: session A returns 2 of its 4 slots in a Sync that is delayed. The ledger
// loses its data, and recovers without hearing from A. It credits A with the 2 slots that the
// witnesses report. When the old Sync arrives, it must not take those slots away.
func lateReturnAfterRecovery(t *testing.T, off ruleSet) bool {
	l := ledgerOf(t, off, 4, a1)
	late := Sync{Epoch: l.epoch, Session: a1, Seq: 9, Items: []Item{{Bucket: bucketB, Return: 2}}}
	l = wipeAndRecover(t, l, Recover{Have: l.epoch, Limits: map[string]Limit{bucketB: {4, 1}}})
	l.Do(Close{Epoch: l.epoch, Booked: map[Session]Counts{a1: countsOf(2)}}, "r2")
	l.Do(late, "r2")
	return l.buckets[bucketB].heldBy(a1) < 2
}

// grantToUnknown: session B gets slots before session A knows of B. The ledger then loses its data,
// and A rebuilds it.
func grantToUnknown(t *testing.T, off ruleSet) bool {
	l := ledgerOf(t, off, 4, a1)
	members, e, version := l.members(), l.epoch, l.version
	l.Do(Join{Epoch: e, Session: b1, Declared: countsOf(4)}, "r1")
	doSync(t, l, b1, Item{Bucket: bucketB, Demand: 2})
	l.Do(Sync{Epoch: e, Session: a1, Seq: l.sessions[a1].seq + 1, Ack: version, Items: []Item{{Bucket: bucketB, Return: 2}}}, "r1")
	got := doSync(t, l, b1, Item{Bucket: bucketB, Demand: 2}).Buckets[bucketB].Held
	l = wipeAndRecover(t, l, Recover{Have: e, Memory: true, Members: members})
	l.Do(Reassert{Epoch: l.epoch, Session: a1, Seq: 9, Owned: countsOf(2), Memory: true, Members: members, Limits: map[string]Limit{bucketB: {4, 1}}}, "r2")
	doSync(t, l, a1, Item{Bucket: bucketB, Demand: 4})
	return l.open && l.buckets[bucketB].heldBy(a1)+got > 4
}

// recoveryWithoutMemory: the node that rebuilds the ledger does not know that another
// session owns slots.
func recoveryWithoutMemory(t *testing.T, off ruleSet) bool {
	l := ledgerOf(t, off, 4, a1)
	l = wipeAndRecover(t, l, Recover{})
	l.Do(Join{Epoch: l.epoch, Session: b1, Declared: countsOf(4)}, "r2")
	l.Do(Reassert{Epoch: l.epoch, Session: c1, Seq: 1}, "r2")
	return l.open
}

// lateJoin: a session's old Join arrives while the ledger waits for that
// session's Reassert.
func lateJoin(t *testing.T, off ruleSet) bool {
	l := ledgerOf(t, off, 4, b1, a1)
	l = wipeAndRecover(t, l, Recover{Have: l.epoch, Memory: true, Members: l.members()})
	l.Do(Join{Epoch: l.epoch, Session: a1}, "r2")
	l.Do(Reassert{Epoch: l.epoch, Session: b1, Seq: 9, Memory: true}, "r2")
	return l.open
}

// reapOfAnotherEpoch: a Reap from the old epoch arrives after a recovery. Its renewal count happens
// to match the session's count in the new epoch. The session must survive.
func reapOfAnotherEpoch(t *testing.T, off ruleSet) bool {
	l := ledgerOf(t, off, 4, a1)
	old := l.epoch
	l = wipeAndRecover(t, l, Recover{Have: old, Memory: true, Members: l.members()})
	l.Do(Reassert{Epoch: l.epoch, Session: a1, Seq: 9, Memory: true}, "r2")
	l.Do(Reap{Epoch: old, Session: a1, Renewals: l.sessions[a1].renewals}, "r2")
	return l.sessions[a1] == nil
}

// lateReap: a session was renewed after another node had observed its silence.
func lateReap(t *testing.T, off ruleSet) bool {
	l := ledgerOf(t, off, 4, a1)
	seen := l.sessions[a1].renewals
	doSync(t, l, a1)
	l.Do(Reap{Epoch: l.epoch, Session: a1, Renewals: seen}, "r1")
	return l.sessions[a1] == nil
}

// consentOfForgetful: two of three witnesses have just restarted, and have lost their promises.
func consentOfForgetful(t *testing.T, off ruleSet) bool {
	l := ledgerOf(t, off, 4, a1)
	l.Do(Sync{Epoch: l.epoch, Session: a1, Seq: l.sessions[a1].seq + 1, Pins: map[string]string{"w1": "1", "w2": "1", "w3": "1"}}, "r1")
	l.Do(Reap{
		Epoch: l.epoch, Session: a1, Renewals: l.sessions[a1].renewals, Quorum: 2,
		Consents: map[string]Consent{"w1": {Boot: "2"}, "w2": {Boot: "2"}},
	}, "r1")
	return l.sessions[a1] == nil
}

// reapOfBooked: the ledger knows a session only from witness reports, and so does not know which
// witnesses keep it alive. One consent must not be enough to reap that session.
func reapOfBooked(t *testing.T, off ruleSet) bool {
	l := ledgerOf(t, off, 4, a1)
	l = wipeAndRecover(t, l, Recover{Have: l.epoch})
	l.Do(Close{Epoch: l.epoch, Booked: map[Session]Counts{a1: countsOf(4)}}, "r2")
	l.Do(Reap{Epoch: l.epoch, Session: a1, Quorum: 2, Consents: map[string]Consent{"w3": {Boot: "1", Old: true}}}, "r2")
	return l.sessions[a1] == nil
}

// listThatWasLost: session C joins during a recovery. Only the reply to session A's Reassert tells
// A about C, and that reply may be lost. C must get no slots yet, because A could rebuild the next
// ledger without C.
func listThatWasLost(t *testing.T, off ruleSet) bool {
	l := ledgerOf(t, off, 4, a1)
	l = wipeAndRecover(t, l, Recover{Have: l.epoch, Memory: true, Members: []Session{a1}, Limits: map[string]Limit{bucketB: {4, 1}}})
	l.Do(Join{Epoch: l.epoch, Session: c1, Declared: countsOf(4)}, "r2")
	l.Do(Reassert{Epoch: l.epoch, Session: a1, Seq: 9, Memory: true, Members: []Session{a1}}, "r2")
	return l.open && doSync(t, l, c1, Item{Bucket: bucketB, Demand: 4}).Buckets[bucketB].Held > 0
}

// lateDeclare: the limit was lowered, and an earlier Declare arrives again.
func lateDeclare(t *testing.T, off ruleSet) bool {
	l := ledgerOf(t, off, 4, a1)
	first := Declare{l.epoch, a1, 1, countsOf(8), true}
	l.Do(first, "r1")
	l.Do(Declare{l.epoch, a1, 2, countsOf(2), true}, "r1")
	l.Do(first, "r1")
	return l.buckets[bucketB].limit.Max != 2
}

// reapWithoutConsent: a session has stopped renewing in the ledger, and no
// witness was asked.
func reapWithoutConsent(t *testing.T, off ruleSet) bool {
	l := ledgerOf(t, off, 4, a1)
	l.Do(Sync{Epoch: l.epoch, Session: a1, Seq: l.sessions[a1].seq + 1, Pins: map[string]string{"w1": "1", "w2": "1", "w3": "1"}}, "r1")
	l.Do(Reap{Epoch: l.epoch, Session: a1, Renewals: l.sessions[a1].renewals, Quorum: 2}, "r1")
	return l.sessions[a1] == nil
}

// storeSetBack: one session gave two slots to another. The store then rolls that back, and keeps
// its replication ID.
func storeSetBack(t *testing.T, off ruleSet) bool {
	l := ledgerOf(t, off, 4, a1, b1)
	doSync(t, l, b1, Item{Bucket: bucketB, Demand: 4})
	before, seq := l.clone(), l.sessions[a1].seq
	doSync(t, l, a1, Item{Bucket: bucketB, Return: 2})
	got := doSync(t, l, b1, Item{Bucket: bucketB, Demand: 4}).Buckets[bucketB].Held
	r := before.Do(Sync{Epoch: l.epoch, Session: a1, Seq: seq + 2, Ack: l.version, Items: []Item{{Bucket: bucketB, Demand: 4}}}, "r1")
	return r.Buckets[bucketB].Held+got > 4
}
