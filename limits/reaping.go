package limits

func (l *Ledger) reap(op Reap, replid string) Reply {
	if l.isOtherEpoch(op) {
		return l.reply(OtherEpoch, replid)
	}
	a := l.sessions[op.Session]
	switch {
	case a == nil:
		return l.reply(OK, replid)
	case !l.open, l.renewedSince(a, op), !l.mayReap(a, op):
		return l.reply(Refused, replid)
	}
	l.drop(op.Session)
	return l.reply(OK, replid)
}

// The functions below are the conditions for declaring a session dead (R10 in DESIGN.md).

func (l *Ledger) isOtherEpoch(op Reap) bool {
	return op.Epoch != l.epoch && !l.disabledRules.has(RuleReapEpoch)
}

func (l *Ledger) renewedSince(a *account, op Reap) bool {
	return a.renewals != op.Renewals && !l.disabledRules.has(RuleRenewals)
}

func (l *Ledger) mayReap(a *account, op Reap) bool {
	return a.deathAgreed(op, l.disabledRules) || l.disabledRules.has(RuleConsent)
}

// deathAgreed reports whether op has enough consents to declare the session dead. The witnesses
// that have not consented must be too few for a quorum, or they could keep the session alive. If
// the ledger does not know the session's witnesses, it requires a quorum of consents with
// Consent.Old set.
func (a *account) deathAgreed(op Reap, off ruleSet) bool {
	if a.onlyReported(off) {
		old := 0
		for _, c := range op.Consents {
			if c.Old {
				old++
			}
		}
		return old >= op.Quorum
	}
	if len(a.pins) < op.Quorum || op.Quorum == 0 {
		return true // the session does not rely on witnesses
	}
	agreed := 0
	for w, c := range op.Consents {
		if a.acceptsConsent(w, c, off) {
			agreed++
		}
	}
	return agreed >= len(a.pins)-op.Quorum+1
}

// onlyReported reports whether the session is known only from witness reports, in which
// case the ledger does not know which witnesses it relies on.
func (a *account) onlyReported(off ruleSet) bool { return a.booked && !off.has(RuleBooked) }

// acceptsConsent reports whether c comes from a witness that the session relies on. If
// the witness has restarted since its boot ID was recorded, its consent counts only if
// c.Old is set: by then all promises of the earlier process have expired.
func (a *account) acceptsConsent(witness string, c Consent, off ruleSet) bool {
	boot, pinned := a.pins[witness]
	return pinned && (boot == c.Boot || c.Old) || off.has(RulePins)
}
