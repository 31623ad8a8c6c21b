package sessionpool

import (
	"errors"
	"sync"
	"time"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/actors/session/internal/relay"
	"sluice.internal/sluice.git/actors/session/internal/response"
	"sluice.internal/sluice.git/actors/session/internal/unserved"
	"sluice.internal/sluice.git/tds"
)

// follower is the relay.Follower of one exchange. It parses the response's tokens, but changes
// none. Some responses cannot be parsed, such as cursor rows without metadata. The node then learns
// the transaction state from the header of the client's next request.
type follower struct {
	pool    *Pool
	start   time.Time
	message relay.Message
	tail    relay.Tail
	walker  tds.Walker
	summary response.Summary
	handle  int32 // the handle that the server returned for a prepared statement; 0: none
	began   bool  // the current message has begun a transaction
	changed bool  // the response has begun or ended a transaction

	failedCommit *unserved.Mark // set if the request replaces the commit of a transaction with this mark
}

var followers = sync.Pool{New: func() any { return new(follower) }}

// relay relays responses until the exchange is over. It returns true if this goroutine must
// resume reading from the client.
func (p *Pool) relay() (again bool) { return p.relayAsCommit(nil) }

// relayAsCommit is like relay. If the mark is set, the first response is converted into that of a failed commit.
func (p *Pool) relayAsCommit(commit *unserved.Mark) (again bool) {
	f := followers.Get().(*follower)
	f.failedCommit = commit
	f.pool, f.start = p, p.conn.Now()
	p.format.Begin(&f.walker, f)
	again = relay.Run(&p.server, f, &f.message, p.conn.Bucket().Metrics.ServerPackets)
	f.pool = nil
	f.tail = relay.Tail{}
	f.summary = response.Summary{}
	f.handle = 0
	f.began = false
	f.changed = false
	followers.Put(f)
	return again
}

// Token implements tds.Handler.
func (f *follower) Token(t tds.Token, body []byte, _ int) error {
	format := &f.pool.format
	if t == tds.TokenReturnValue {
		if v, err := tds.DecodeReturnValue(body, format.Version, format.ColumnEncryption); err == nil {
			n, _ := v.Int()
			if v.Ordinal == 0 {
				f.handle = n
			}
		}
	}
	if !format.Version.AtLeast(tds.V72) {
		if err := f.pool.inspectTDS71Token(t, body); err != nil {
			return err
		}
	}
	err := f.summary.Add(t, body, format.Version)
	if t == tds.TokenEnvChange && f.summary.Database != "" {
		f.pool.changes.recordDatabase(f.summary.Database)
	}
	return err
}

// Follow implements relay.Follower.
func (f *follower) Follow(b []byte, _, at int, h tds.Header) (moved int, hold bool) {
	f.pool.observer.recordResponse(h, b[at:])
	if f.walker.Err() == nil {
		err := f.walker.Walk(b[at+tds.HeaderSize : at+h.Length])
		if err == nil && h.EOM() && !f.walker.AtToken() {
			err = f.walker.EndOfMessage()
		}
		if err != nil && !errors.Is(err, tds.ErrNeedsMetadata) {
			f.pool.conn.LogUnparsed(&f.walker, err)
		}
	}
	if t := &f.summary.Transaction; t.Changed {
		state := client.NoTransaction
		f.began = t.Opened()
		if f.began {
			state = client.NewTransaction
		}
		f.pool.conn.SetTransaction(state)
		f.changed = true
		*t = response.Transaction{}
	}
	if name := f.summary.Database; name != "" {
		f.pool.conn.Pass.Locate(name, nil, true)
		f.summary.Database = ""
	}
	return 0, false
}

// Received implements relay.Follower. At the end of a message, it marks the request as answered and
// updates the transaction state. This must happen before the client gets the last packet, because
// the client may then send its next request at once.
func (f *follower) Received(c relay.Chunk, m *relay.Message) (relay.Chunk, error) {
	p := f.pool
	if !c.EOM {
		p.noteResponse(false, false)
		return c, nil
	}
	if number := f.summary.RoleError; number != 0 {
		p.backend.ReportRoleError(number, p.backend.Key.Database)
	}
	done, ok := m.FinalDone(p.format.Version)
	p.mu.Lock()
	p.outOfSync = p.outOfSync || f.summary.RoleError != 0 && p.backend.Stranded() // only a new login reaches the primary
	cancelling := p.unanswered.Attention()
	if ok && !cancelling {
		failed := done.Status&(tds.DoneError|tds.DoneServerError) != 0
		p.failed, p.succeeded = p.failed || failed, p.succeeded || !failed
	}
	if f.handle != 0 {
		p.handles.storePending(f.handle)
	}
	p.unanswered.Answered(ok && cancelling && done.Status&tds.DoneAttention != 0)
	// Drivers with autocommit off always have a transaction open.
	empty := f.began && p.onlyBegins && p.laterMessages == 0
	prior, unchanged := p.prior, !f.changed && p.laterMessages == 0 && f.walker.Err() == nil
	last, seen := p.unanswered.None(), p.laterMessages
	p.tds71.mayHaveError = p.tds71.mayHaveError || f.summary.Failed || f.summary.Raised || f.walker.Err() != nil
	tranCount, implicit := p.tds71.nesting.Depth(), p.tds71.implicit
	p.mu.Unlock()
	p.noteResponse(true, !f.summary.Failed && !cancelling)
	if empty {
		p.conn.SetTransaction(client.EmptyTransaction)
	} else if unchanged && prior.known {
		p.conn.SetTransaction(prior.state)
	}
	t := &f.summary.Transaction
	p.changes.onResponseEnd(p.conn, responseEnd{last: last, changed: f.changed, ended: t.Ended, rolledBack: t.RolledBack || t.Aborted, implicit: implicit})
	if last {
		client.EndDatabaseChange(p.conn)
		p.conn.Served(seen)
	}
	if p.conn.Transaction() != client.NoTransaction {
		tranCount = max(tranCount, 1)
	}
	p.observer.recordMessageEnd(ok && done.Status&tds.DoneAttention != 0, tranCount)
	f.handle = 0
	f.began = false
	f.changed = false
	p.format.Begin(&f.walker, f)
	return c, nil
}

// Send implements relay.Follower.
func (f *follower) Send(c relay.Chunk) bool {
	p := f.pool
	packets := f.tail.Pass(p.server.Buffered()[c.From:c.To], !c.EOM && (p.conn.Wire.TimedOut() || f.failedCommit != nil))
	if c.EOM && f.failedCommit != nil {
		packets = p.conn.Wire.Packets(p.conn.FailedCommitResponse(relay.Payload(packets), f.failedCommit))
		f.failedCommit = nil
		f.summary.Failed = true
	}
	if len(packets) > 0 && p.conn.Wire.Forward(packets, c.EOM) != nil {
		p.abandonResponse()
		return !p.conn.Closed()
	}
	return true
}

// Sent implements relay.Follower.
func (f *follower) Sent() (done, again bool) {
	p := f.pool
	if p.holdsAttention() {
		p.releasePausedRequest()
	}
	p.mu.Lock()
	if !p.unanswered.None() {
		p.mu.Unlock()
		return false, false
	}
	p.outOfSync = p.outOfSync || p.dead || len(p.server.Buffered()) > 0 // buffered bytes are unsolicited
	p.busy, p.sent = false, false
	seen, unsure, dead, discard := p.laterMessages, p.outOfSync, p.dead, p.discard
	p.mu.Unlock()
	if discard || p.conn.Wire.TimedOut() {
		_ = p.backend.Net.SetReadDeadline(time.Time{})
	}
	now := p.conn.Now()
	next := p.conn.EndRequest(client.Result{
		At: now, Rows: f.summary.Rows, Failed: f.summary.Failed, Seen: seen, Last: unsure || discard, Stateful: p.isStateful(),
		Error: f.summary.Number(), Reason: "kept: session pooling",
	})
	if next == client.NextResponse {
		return false, false
	}
	if !discard {
		p.conn.Bucket().Metrics.QuerySeconds.Update(now.Sub(f.start).Seconds())
	}
	switch {
	case dead && !discard:
		p.conn.BackendFailed(p.conn.Loss(p.lease, nil), false)
	case unsure && !discard:
		p.conn.Close(bucket.Broken, &client.LostError{Side: "backend", Err: client.ErrOutOfSync})
	case unsure:
		p.conn.Close(bucket.Broken, nil)
	case discard:
		p.conn.Close(bucket.Used, nil)
	}
	return true, next == client.NextRead
}

// Broken implements relay.Follower.
func (f *follower) Broken(started bool, err error) bool {
	p := f.pool
	p.conn.BackendFailed(p.conn.Loss(p.lease, err), !started)
	return false
}
