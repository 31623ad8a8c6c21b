package limits

func (l *Ledger) pool(b string) *pool {
	if l.buckets[b] == nil {
		l.buckets[b] = &pool{shares: map[Session]*share{}}
	}
	return l.buckets[b]
}

// restoreLimit restores a bucket's limit from a session's copy, if that is newer.
func (l *Ledger) restoreLimit(b string, lim Limit) {
	if p := l.pool(b); lim.Ver > p.limit.Ver {
		p.limit = lim
	}
}

func (l *Ledger) declare(op Declare, replid string) Reply {
	switch {
	case op.Epoch != l.epoch:
		return l.reply(OtherEpoch, replid)
	case l.sessions[op.Session] == nil:
		return l.reply(NoSession, replid)
	}
	if a := l.sessions[op.Session]; l.isNewer(a, op) {
		a.lastDeclare = op.No
		l.setDeclared(op.Session, op.Declared, op.Change)
	}
	r := l.reply(OK, replid)
	r.Buckets = l.shares(op.Session, sorted(op.Declared))
	l.removeUnusedBuckets(sorted(op.Declared))
	return r
}

// isNewer reports whether op is later than every Declare applied for the session.
func (l *Ledger) isNewer(a *account, op Declare) bool {
	return op.No > a.lastDeclare || l.disabledRules.has(RuleDeclareOrder)
}

// removeUnusedBuckets removes those of the given buckets in which no session declares a limit or
// owns a slot. It does nothing during a recovery, when some sessions may not have reported yet.
//
// It also does nothing unless all sessions have set Sync.Forgets. A bucket that is added again
// restarts at limit version 1. A session that remembered the old limit would report it in the next
// recovery, and its higher version would win.
func (l *Ledger) removeUnusedBuckets(buckets []string) {
	for _, b := range buckets {
		if p := l.buckets[b]; p != nil && l.open && !p.isServedOrOwned() && l.allForget() {
			delete(l.buckets, b)
		}
	}
}

func (l *Ledger) allForget() bool {
	for _, a := range l.sessions {
		if !a.forgets {
			return false
		}
	}
	return true
}

func (p *pool) isServedOrOwned() bool {
	for _, s := range p.shares {
		if s.declared > 0 || s.held > 0 {
			return true
		}
	}
	return false
}

// setDeclared records a session's configured limits. A negative value means that the session no longer
// serves the bucket. A bucket's limit changes if the bucket is new, if an operator has changed it, or
// if all sessions agree on the new value.
func (l *Ledger) setDeclared(s Session, declared Counts, change bool) {
	for b, n := range declared {
		if n < 0 && l.buckets[b] == nil {
			continue
		}
		p := l.pool(b)
		p.of(s).declared = n
		switch {
		case n == p.limit.Max, n < 0:
		case p.limit.Ver == 0, change, p.allDeclare(n):
			p.limit = Limit{n, p.limit.Ver + 1}
		}
	}
}

// allDeclare reports whether every session that declares a limit declares n.
func (p *pool) allDeclare(n int) bool {
	for _, s := range p.shares {
		if s.declared > 0 && s.declared != n {
			return false
		}
	}
	return true
}

func (p *pool) conflict() bool {
	for _, s := range p.shares {
		if s.declared > 0 && s.declared != p.limit.Max {
			return true
		}
	}
	return false
}
