package sessionpool

import (
	"slices"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/actors/session/internal/unserved"
	"sluice.internal/sluice.git/actors/session/recovery"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/tds"
)

// A request is skipped if a pause refuses it, or if it is canceled during a pause or a stall of the node. This file marks
// its client, and applies the mark to later requests. The rules are in package unserved. Requests are judged without
// stored code, and any rollback that the client sends counts.

// sourceOf parses a request. r has its packets, or is nil if only the first is available.
func (p *Pool) sourceOf(m client.Message, r *pausedRequest) *unserved.Source {
	const maxJoined = 4 << 20 // bounds the time of the analysis
	payload, whole := m.Packet[tds.HeaderSize:m.Header.Length], m.Header.EOM() && m.Header.Status&tds.StatusIgnore == 0
	if !m.Header.EOM() && r != nil && r.Whole() && !r.Ignored() {
		size := 0
		for part := range r.Payloads() {
			size += len(part)
		}
		if whole = size <= maxJoined; whole {
			payload = slices.Concat(slices.Collect(r.Payloads())...)
		}
	}
	return unserved.ReadSource(m.Header.Type, payload, whole, p.format.Version)
}

// unservedClient describes the client of a request that has not been sent.
func (p *Pool) unservedClient() unserved.Client {
	tds71, state := p.currentTDS71(), p.conn.Transaction()
	// Session pooling does not record what an open transaction has done.
	c := p.conn.MarkedClient(p.conn.UnanalyzedRequest().Transaction, state == client.OpenTransaction || tds71.uncommitted.possible())
	if c.Transaction == unserved.Autocommit && (tds71.implicit || p.implicit) { // the request would begin a transaction
		c.Transaction = unserved.Implicit
	}
	return c
}

// followCommitMode records the IMPLICIT_TRANSACTIONS of a request that has been scanned. From TDS 7.2, nothing else
// shows that mode before the first statement of a transaction. whole means that packets are all of the request.
func (p *Pool) followCommitMode(h tds.Header, packets []byte, whole bool) {
	switch {
	case h.Type != tds.PacketSQLBatch, !p.format.Version.AtLeast(tds.V72): // the option ends with a call
	case !whole, len(packets) != h.Length:
		p.implicit = true
	default:
		if v := unserved.ReadSource(h.Type, packets[tds.HeaderSize:], true, p.format.Version).Verdict; v != nil {
			p.implicit = v.Settings.MayBe(statement.ImplicitTransactions, p.implicit)
		}
	}
}

// skipOf describes a request that is not sent. err is its refusal, or nil after a timeout.
//
// The server does not learn of the request, so it rolls nothing back for XACT_ABORT.
func (p *Pool) skipOf(s *unserved.Source, err error) *unserved.Skip {
	open := p.conn.Transaction() == client.OpenTransaction
	// The client's options are unknown. Many programs repeat SET NOCOUNT ON, which does not change what is stored.
	session := unserved.Session{Base: statement.Settings{}.WithDatabase(p.conn.Pass.CurrentDatabase()), Exempt: 1 << statement.NoCount}
	skip := &unserved.Skip{
		Action: s.Describe(), Client: p.unservedClient(), Err: err, XactAbort: p.words.has(foundXactAbort), StaysOpen: true,
		Savepoints: open, Nested: open && (p.format.Version.AtLeast(tds.V72) || p.currentNesting() > 1),
	}
	if v := s.Verdict; v != nil {
		if v.Settings.MayBe(statement.ImplicitTransactions, false) && skip.Transaction != unserved.Autocommit || err != nil && skip.Pooled {
			session.Exempt |= 1 << statement.ImplicitTransactions
		}
		if skip.Reads { // without these changes, later requests only wait longer for locks
			session.Exempt |= 1 << statement.LockTimeout
			if v.Settings.Level() == statement.ReadUncommitted {
				session.Exempt |= 1 << statement.Isolation
			}
		}
		skip.LosesState = session.ChangedBy(v)
	}
	return skip
}

func (p *Pool) currentNesting() int {
	tds71 := p.currentTDS71()
	return int(tds71.nesting.Depth())
}

// delayed reports whether the node has delayed the request, so that its cancel counts as a timeout.
func (p *Pool) delayed(m client.Message) bool {
	return p.conn.Now().Sub(m.At) > unserved.BlameAfter || p.delayedByStall(m)
}

// delayedByStall reports whether the request may have arrived during a stall of the node.
func (p *Pool) delayedByStall(m client.Message) bool {
	return p.conn.DelayedByStall(m.At) && m.Header.Type != tds.PacketBulkLoad
}

// appliesOptions reports whether the request only sets options, and so runs instead of being skipped. The client's
// options are unknown, so a batch that sets their defaults counts as a change.
func (p *Pool) appliesOptions(s *unserved.Source) bool {
	if s.Type != tds.PacketSQLBatch || s.Verdict == nil || !statement.OnlySetsOptions(s.Body) {
		return false
	}
	current := statement.Settings{}.WithDatabase(p.conn.Pass.CurrentDatabase())
	return unserved.OptionChangeOf(s.Body, s.Verdict, current, false) != unserved.Redirects
}

// appendUnrecoverable appends a token that keeps the driver from recovering the session, until its next reset. The server
// has issued the recovery data, so a new connection would lack the mark.
func (p *Pool) appendUnrecoverable(dst []byte) []byte {
	if !p.recovers {
		return dst
	}
	return tds.SessionState{SeqNo: 1, States: []tds.SessionStateValue{recovery.Tie(1)}}.Append(dst)
}

// noteArrival revises the mark for a new request, before a dropped request's reset is added to it.
func (p *Pool) noteArrival(m client.Message) {
	last := p.sentRequest.Load()
	failed := last != nil && last.failedRollback
	if p.namedRollback && !failed && p.conn.Transaction() != client.OpenTransaction { // the name was not that of a savepoint
		p.conn.UpdateMark((*unserved.Mark).AfterRollback)
	}
	p.namedRollback = false
	p.implicit = p.implicit && m.Header.Status&resetBits == 0
	p.conn.ReviseMark(m.Pause, m.Header.Status)
}

// admit applies the mark to a request. It returns the request's error, or nil. If a rollback must replace the request,
// it returns that instead.
func (p *Pool) admit(s *unserved.Source) (*failedCommit, *refusal.Error) {
	a := s.Describe()
	switch result, mark := p.conn.Admit(a, unserved.Situation{Client: p.unservedClient()}); result {
	case unserved.Runs:
		p.namedRollback = a.Rollback == unserved.NamedRollback && p.conn.Transaction() == client.OpenTransaction
		p.sentRequest.Store(&sentRequest{admitted: a})
		return nil, nil
	case unserved.FailsCommit:
		return &failedCommit{a.Commit, s.Payload[:len(s.Payload)-len(s.Body)], mark}, nil
	default:
		return nil, p.conn.IncompleteError(mark, result)
	}
}

// admitsPipelined applies the mark to a request that has arrived during a response. No error can be sent then, so it
// closes the connection instead, and returns false.
func (p *Pool) admitsPipelined(m client.Message) bool {
	commit, refused := p.admit(p.sourceOf(m, nil))
	p.sentRequest.Store(nil) // the next response belongs to another request
	if commit != nil {
		refused = p.conn.IncompleteError(commit.mark, unserved.Disconnects)
	}
	if refused != nil {
		p.conn.Close(bucket.Broken, refused)
	}
	return refused == nil
}

// sentRequest is what the outcome of a request does to the client's mark. It never changes.
type sentRequest struct {
	timeout  *unserved.Skip   // set if the request was sent after a wait, until its response begins
	admitted *unserved.Action // set if the mark has admitted the request
	// failedRollback means that a named ROLLBACK has failed. Its error may end a transaction that the program continues.
	failedRollback bool
}

// markIfTimedOut marks the client if its attention cancels a delayed request that has no response yet.
func (p *Pool) markIfTimedOut() {
	if r := p.sentRequest.Swap(nil); r != nil && r.timeout != nil {
		p.conn.RecordSkip(*r.timeout)
	} else {
		p.conn.LogTimeoutOnServer()
	}
}

// noteResponse is called for each part of a response, before the client gets it. succeeded means that the part ends a
// response without an error or a cancel.
func (p *Pool) noteResponse(ends, succeeded bool) {
	switch r := p.sentRequest.Load(); {
	case r == nil:
	case !ends:
		p.sentRequest.CompareAndSwap(r, &sentRequest{admitted: r.admitted})
	case !succeeded && r.admitted != nil && r.admitted.NamesRollback:
		p.sentRequest.CompareAndSwap(r, &sentRequest{failedRollback: true})
	case p.sentRequest.CompareAndSwap(r, nil) && succeeded && r.admitted != nil:
		p.conn.RecordSuccess(r.admitted)
	}
}

// isStateful reports whether a new connection would lack state of the client.
func (p *Pool) isStateful() bool { return p.words.has(foundState) || p.conn.Mark() != nil }
