package limits

import (
	"maps"
	"slices"
	"time"
)

// failureDetector finds dead sessions, and finishes a recovery in which some sessions
// do not report. Any node may run one. A session is declared dead only with the
// witnesses' consent, and only if the session has not been renewed since.
type failureDetector struct {
	p             Params
	disabledRules ruleSet
	listInterval  time.Duration // interval between List calls

	next   time.Duration
	epoch  Epoch // the epoch that the seen map belongs to; renewal counts restart in each epoch
	seen   map[Session]observation
	order  []Session // the keys of seen, sorted
	reap   []Session // sessions for which to attempt a Reap
	listed Reply

	recoveryEpoch  Epoch         // epoch of the recovery in progress; zero if there is none
	recoverySeenAt time.Duration // when this node first saw the recovery in progress
	closing        *closeAttempt
}

// newFailureDetector returns a failure detector. It polls more often on a witness, and in a
// fleet without witnesses.
func newFailureDetector(p Params, witness bool) failureDetector {
	w := failureDetector{p: p, listInterval: 3 * p.Heartbeat, seen: map[Session]observation{}}
	if witness || len(p.Witnesses) == 0 {
		w.listInterval = p.Heartbeat / 3
	}
	return w
}

type observation struct {
	renewals       uint64
	since          time.Duration // when this renewal count was first seen
	last           time.Duration // when this renewal count was last seen
	state          State
	asked          time.Duration
	consents       map[string]Consent
	firstConsentAt time.Duration // when the oldest entry in consents arrived
}

// closeAttempt is an attempt to finish a recovery without the missing sessions.
type closeAttempt struct {
	epoch   Epoch
	missing []Session
	listed  bool
	asked   time.Duration
	reports map[string]Report
}

// trackRecovery records when this node first saw the current epoch recovering.
func (w *failureDetector) trackRecovery(r Reply, now time.Duration) {
	switch {
	case r.Open || r.Epoch == (Epoch{}):
		w.recoveryEpoch = Epoch{}
		w.recoverySeenAt = 0
		w.closing = nil
	case w.recoveryEpoch != r.Epoch:
		w.recoveryEpoch = r.Epoch
		w.recoverySeenAt = now
		w.closing = nil
	}
}

// mayClose reports whether the recovery has waited long enough to end without the missing sessions
// (R12b). By then, every live session has reached either the ledger or the witnesses.
func (w *failureDetector) mayClose(missing []Session, at sessionState) bool {
	wait := w.p.recoveryWait(missing, w.disabledRules) + w.p.Lag
	if w.disabledRules.has(RuleReportWait) {
		wait = 0
	}
	return w.recoverySeenAt > 0 && w.recoveryEpoch == at.epoch && at.now-w.recoverySeenAt > wait
}

// op returns the detector's next ledger call, or nil if none is due. Finishing a recovery comes
// first, then reaping silent sessions, then the periodic List. The caller must complete a Recover:
// op sets only Recover.Have, the epoch that the new one must exceed.
func (w *failureDetector) op(at sessionState) Op {
	if w.mayClose(nil, at) {
		if op := w.nextClose(at); op != nil {
			return op
		}
	}
	for len(w.reap) > 0 {
		s := w.reap[0]
		w.reap = w.reap[1:]
		if g, ok := w.seen[s]; ok && w.isConsentUsable(g) {
			return Reap{w.epoch, s, g.renewals, w.p.Quorum(), maps.Clone(g.consents)}
		}
	}
	if at.now < w.next {
		return nil
	}
	w.next = at.now + w.listInterval
	return List{Brief: true}
}

func (w *failureDetector) recordList(r Reply, now time.Duration) {
	w.listed = r
	if w.renewalsRestarted(r.Epoch) {
		clear(w.seen)
	}
	w.epoch = r.Epoch
	if w.closing != nil && w.closing.asked == 0 {
		w.closing.listed, w.closing.missing = true, r.Missing
	}
	for s := range w.seen {
		if _, ok := r.Sessions[s]; !ok {
			delete(w.seen, s)
		}
	}
	for s, st := range r.Sessions {
		g, ok := w.seen[s]
		if !ok || g.renewals != st.Renewals {
			g = observation{renewals: st.Renewals, since: now}
		}
		g.state, g.last = st, now
		w.seen[s] = g
	}
	w.order = sorted(w.seen)
}

// renewalsRestarted reports whether the renewal counts in w.seen come from an epoch other than e.
// Counts restart in each epoch, so they cannot then be compared with new ones (R8).
func (w *failureDetector) renewalsRestarted(e Epoch) bool {
	return w.epoch != e && !w.disabledRules.has(RuleObservedEpoch)
}

// isSilent reports whether a session has gone unrenewed in the ledger for long enough
// that its slots may be reassigned (R8).
func (w *failureDetector) isSilent(g observation) bool {
	return g.last-g.since > w.p.silenceTimeout(w.disabledRules)
}

// isConsentUsable reports whether the observed session is still silent. If the session has renewed
// since the witnesses were asked, their consent to declare it dead is outdated.
func (w *failureDetector) isConsentUsable(g observation) bool {
	return w.isSilent(g) || w.disabledRules.has(RuleObservedSilent)
}

// askWitnesses asks the witnesses for consent to declare each silent session dead. For a session
// that does not rely on witnesses, it queues a Reap at once. If a recovery has waited long enough
// for missing sessions, it also asks the witnesses for their reports.
func (w *failureDetector) askWitnesses(ask func(Msg), at sessionState) {
	for _, s := range w.order {
		g := w.seen[s]
		if s == at.session || !w.isSilent(g) || g.asked > 0 && at.now-g.asked < w.p.Heartbeat {
			continue
		}
		g.asked = at.now
		w.seen[s] = g
		if w.p.Quorum() == 0 || len(g.state.Pins) < w.p.Quorum() && !g.state.Booked {
			w.tryReap(s)
		}
		ask(AskConsent{s})
	}
	c := w.closing
	closable := c != nil && c.listed && c.epoch == at.epoch && w.mayClose(c.missing, at)
	if closable && (c.asked == 0 || at.now-c.asked > w.p.Heartbeat) {
		c.asked = at.now
		ask(AskReport{c.epoch, c.missing})
	}
}

// consentRetention is how long a consent is kept, in slot timeouts. It must be shorter than
// the time for which the witness remembers having given it.
const consentRetention = forgetAfter / 4

func (w *failureDetector) recordConsent(m GiveConsent, now time.Duration) {
	g, ok := w.seen[m.Session]
	if !ok || !m.Given || !w.p.isWitness(m.Witness) || !w.isConsentUsable(g) {
		return
	}
	if g.consents == nil || now-g.firstConsentAt > consentRetention*w.p.Hold {
		g.consents, g.firstConsentAt = map[string]Consent{}, now
	}
	g.consents[m.Witness] = m.Consent
	w.seen[m.Session] = g
	w.tryReap(m.Session)
}

func (w *failureDetector) tryReap(s Session) {
	if !slices.Contains(w.reap, s) {
		w.reap = append(w.reap, s)
	}
}

func (w *failureDetector) recordReaped(s Session) {
	delete(w.seen, s)
	w.order = sorted(w.seen)
}

// nextClose returns the next call needed to finish a recovery, or nil to wait.
func (w *failureDetector) nextClose(at sessionState) Op {
	c := w.closing
	if c == nil || c.epoch != at.epoch {
		w.closing = &closeAttempt{epoch: at.epoch, reports: map[string]Report{}}
		return List{Brief: true}
	}
	switch {
	case !c.listed:
		return List{Brief: true}
	case !w.mayClose(c.missing, at):
		return nil
	}
	old := 0
	booked := map[Session]Counts{}
	best := map[Session]uint64{}
	for _, name := range sorted(c.reports) {
		r := c.reports[name]
		if r.Old {
			old++
		}
		if r.Latest > c.epoch.N {
			return Recover{Have: Epoch{N: r.Latest}} // a witness has seen a later epoch than this store has
		}
		for s, p := range r.Promises {
			if seq, ok := best[s]; w.needsReport(s) && (!ok || p.Seq > seq) {
				best[s], booked[s] = p.Seq, p.Owned
			}
		}
	}
	if old < w.p.Quorum() {
		return nil
	}
	w.closing = nil
	return Close{c.epoch, c.missing, booked}
}

// needsReport reports whether the ledger must rely on the witnesses' reports for a
// session, because the session has not reasserted (R12b).
func (w *failureDetector) needsReport(s Session) bool {
	_, came := w.listed.Sessions[s]
	return !came && !w.disabledRules.has(RuleReportBook)
}

func (w *failureDetector) recordReport(m Report) {
	c := w.closing
	if c == nil || m.Epoch != c.epoch || !w.p.isWitness(m.Witness) || !sameSessions(m.Missing, c.missing) || !m.Old {
		return
	}
	c.reports[m.Witness] = m
}

func sameSessions(a, b []Session) bool {
	if len(a) != len(b) {
		return false
	}
	for i := range a {
		if a[i] != b[i] {
			return false
		}
	}
	return true
}
