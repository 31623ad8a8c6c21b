package limits

// handleMessage handles a message from a peer or from this node's own witness.
func (n *Node) handleMessage(r Received) {
	switch m := r.Msg.(type) {
	case Heartbeat:
		if n.witness == nil || n.nameTaken {
			return
		}
		if ack, ok := n.witness.heartbeat(m, n.now); ok {
			ack.Ledger = n.ledger.recentlyReached(n)
			n.reply(r.From, ack)
		}
	case HeartbeatAck:
		n.handleHeartbeatAck(r.From, m)
	case AskConsent:
		if n.witness != nil && !n.nameTaken {
			n.reply(r.From, n.witness.consent(m.Session, n.now))
		}
	case GiveConsent:
		n.watching.recordConsent(m, n.now)
	case AskReport:
		if n.witness != nil && !n.nameTaken {
			n.reply(r.From, n.witness.report(m, n.now))
		}
	case Report:
		n.watching.recordReport(m)
	case Borrow:
		if b := n.buckets[m.Bucket]; b != nil {
			b.loans.handleBorrow(r.From, m, n.sessionState())
			n.outdated.add(b)
		} else {
			n.emit(Send{r.From, Lend{Loan: m.Loan, Try: m.Try}})
		}
	case Lend:
		for _, b := range n.active.list {
			if b.loans.expects(m.Loan) {
				b.loans.handleLend(r.From, m, n.sessionState())
				n.outdated.add(b)
			}
		}
	case Return:
		for _, b := range n.active.list {
			if b.loans.lent[m.Loan] != nil {
				b.loans.handleReturn(m)
				n.outdated.add(b)
			}
		}
	case Nudge:
		for _, name := range m.Buckets {
			if b := n.buckets[name]; b != nil && !n.ignoresNudge(b) {
				n.active.add(b)
				b.urgent = true
				b.nextPoll, b.pollAfter = 0, 0
			}
		}
	}
}

// sendToWitnesses sends m to every process with a witness's name. An old and a new process
// may share one name.
func (n *Node) sendToWitnesses(m Msg) {
	if n.witness != nil {
		n.handleMessage(Received{n.self, m})
	}
	for _, p := range n.peers {
		if n.p.isWitness(p.Name()) {
			n.emit(Send{p, m})
		}
	}
}

// reply sends m, or handles it immediately if it is addressed to this process.
func (n *Node) reply(to Process, m Msg) {
	if to == n.self {
		n.handleMessage(Received{n.self, m})
		return
	}
	n.emit(Send{to, m})
}
