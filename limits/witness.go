package limits

import (
	"maps"
	"time"
)

// Witness records the recent heartbeats of each session. Its state is lost when the
// process ends. Each start has a new boot ID, from which other nodes can tell that a
// restarted witness does not know its earlier promises.
type Witness struct {
	name      string
	boot      string
	startedAt time.Duration
	p         Params
	config    string
	promises  map[Session]promise
	dead      map[Session]time.Duration // sessions that the witness treats as dead, and since when
	reported  Epoch                     // epoch of the last recovery for which the witness sent a report
	latest    uint64                    // the highest epoch number seen

	disabledRules ruleSet
}

type promise struct {
	until time.Duration
	Promise
}

// newWitness returns a witness that starts at the given time. boot must be unique to this start.
func newWitness(name, boot string, p Params, now time.Duration) *Witness {
	return &Witness{
		name: name, boot: boot, startedAt: now, p: p, config: p.Fingerprint(),
		promises: map[Session]promise{}, dead: map[Session]time.Duration{},
	}
}

// heartbeat records and acknowledges a heartbeat (R7). It ignores an out-of-order one,
// which would replace newer slot counts with older ones.
func (w *Witness) heartbeat(b Heartbeat, now time.Duration) (HeartbeatAck, bool) {
	ack := HeartbeatAck{Session: b.Session, Witness: w.name, Seq: b.Seq, Boot: w.boot}
	if b.Config != w.config {
		ack.Config, ack.Dead = w.config, true
		return ack, true
	}
	if w.isDead(b.Session) {
		ack.Dead = true
		return ack, true
	}
	old, ok := w.promises[b.Session]
	switch {
	case (!ok || now > old.until) && w.wasMissedByRecovery(b.Epoch):
		w.markDead(b.Session, now)
		ack.Dead = true
		return ack, true
	case ok && w.isOutOfOrder(b, old):
		return ack, false
	}
	w.latest = max(w.latest, b.Epoch.N)
	w.promises[b.Session] = promise{now + w.p.silenceTimeout(w.disabledRules), Promise{b.Seq, b.Owned}}
	return ack, true
}

// isDead reports whether the witness has declared s dead. It rejects the session's
// heartbeats from then on (R9).
func (w *Witness) isDead(s Session) bool {
	_, dead := w.dead[s]
	return dead && !w.disabledRules.has(RuleDead)
}

func (w *Witness) isOutOfOrder(b Heartbeat, by promise) bool {
	return b.Seq <= by.Seq && !w.disabledRules.has(RuleHeartbeatOrder)
}

// wasMissedByRecovery reports whether this witness has already sent its report to a recovery that
// replaces epoch e. A session of e without a promise must then be rejected. If no other session
// knew of that session, the recovery may have finished without counting its slots.
func (w *Witness) wasMissedByRecovery(e Epoch) bool {
	return w.reported.N > 0 && e != w.reported && e.N <= w.reported.N && !w.disabledRules.has(RuleReportAll)
}

// hasRunFor reports whether the witness has run for longer than d, the duration of a
// promise. If so, all promises of an earlier process with its name have expired.
func (w *Witness) hasRunFor(now, d time.Duration) bool {
	return now-w.startedAt > d || w.disabledRules.has(RuleReportOld)
}

// consent answers a request to declare s dead (R9). It refuses while a promise to s still holds.
// Otherwise it agrees and marks s as dead, so that later heartbeats from s are rejected.
func (w *Witness) consent(s Session, now time.Duration) GiveConsent {
	out := GiveConsent{Session: s, Witness: w.name, Consent: Consent{w.boot, w.hasRunFor(now, w.p.silenceTimeout(w.disabledRules))}}
	if w.hasPromiseTo(s, now) {
		return out
	}
	w.markDead(s, now)
	out.Given = true
	return out
}

// hasPromiseTo reports whether the witness is still bound by a promise not to declare s dead (R9).
func (w *Witness) hasPromiseTo(s Session, now time.Duration) bool {
	p, promised := w.promises[s]
	return promised && now <= p.until && !w.disabledRules.has(RulePromise)
}

func (w *Witness) markDead(s Session, now time.Duration) {
	delete(w.promises, s)
	w.dead[s] = now
}

// report returns all promises that are still valid. If the witness has run for longer than
// Params.recoveryWait, it also marks the missing sessions without a promise as dead.
func (w *Witness) report(q AskReport, now time.Duration) Report {
	out := Report{Epoch: q.Epoch, Witness: w.name, Old: w.hasRunFor(now, w.p.recoveryWait(q.Missing, w.disabledRules)), Latest: w.latest, Missing: q.Missing, Promises: map[Session]Promise{}}
	for s, p := range w.promises {
		if now <= p.until {
			out.Promises[s] = p.Promise
		}
	}
	if !out.Old {
		return out // the requester will ignore this report
	}
	if q.Epoch.N >= w.latest {
		w.reported, w.latest = q.Epoch, q.Epoch.N
	}
	for _, s := range q.Missing {
		if _, promised := out.Promises[s]; !promised {
			w.markDead(s, now)
		}
	}
	return out
}

// forgetAfter is how long dead sessions are remembered, in slot timeouts. It far
// exceeds any message delay.
const forgetAfter = 100

// expire drops records that can no longer have an effect.
func (w *Witness) expire(now time.Duration) {
	maps.DeleteFunc(w.promises, func(_ Session, p promise) bool { return now > p.until+forgetAfter*w.p.Hold })
	maps.DeleteFunc(w.dead, func(_ Session, at time.Duration) bool { return now-at > forgetAfter*w.p.Hold })
}
