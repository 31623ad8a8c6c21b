package session

import (
	"cmp"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/actors/session/internal/sessionpool"
	"sluice.internal/sluice.git/actors/session/internal/unserved"
	"sluice.internal/sluice.git/actors/session/mars"
	"sluice.internal/sluice.git/actors/session/txpool"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/tds"
)

// marsClient adapts a Session to mars.Client.
type marsClient Session

// Go implements mars.Client.
func (m *marsClient) Go(f func()) { m.conn.Go(f) }

// Ended implements mars.Client.
func (m *marsClient) Ended() bool { return m.conn.Closed() }

// Disconnect implements mars.Client.
func (m *marsClient) Disconnect() { m.conn.Disconnect() }

// Flushed implements mars.Client.
func (m *marsClient) Flushed() { m.conn.ResumeDrain() }

// Version implements mars.Client.
func (m *marsClient) Version() tds.Version { return m.conn.Version() }

// Message implements mars.Client.
func (m *marsClient) Message(body []byte) []byte { return m.conn.Wire.Packets(body) }

// Refusal implements mars.Client.
func (m *marsClient) Refusal(typ tds.PacketType, payload []byte) []byte {
	why, source := m.conn.Error(refusal.UnreadResults, nil, ""), unserved.ReadSource(typ, payload, payload != nil, m.conn.Version())
	skip := unserved.Skip{Action: source.Describe(), Err: why, Savepoints: true}
	skip.Transaction = m.conn.UnanalyzedRequest().Transaction
	skip.HasWritten = m.conn.Transaction() == client.OpenTransaction
	skip.LosesState = source.Verdict != nil && new(unserved.Session).ChangedBy(source.Verdict)
	switch p := m.conn.Service().(type) {
	case *txpool.Client:
		skip.XactAbort = p.XactAbort()
	case *sessionpool.Pool:
		p.NoteUnreadResults()
	}
	tokens, _ := m.conn.Wire.ReportError(m.conn.RecordSkip(skip).Marking(why))
	return client.FailedDone(typ).Append(tokens, m.conn.Version())
}

// StopWaiting implements mars.Client.
func (m *marsClient) StopWaiting() {
	if p, ok := m.conn.Service().(*txpool.Client); ok {
		p.StopWaiting(m.conn.Error(refusal.UnreadResults, nil, ""))
	}
}

// Branch implements mars.Client.
func (m *marsClient) Branch(lane *mars.Lane, request []byte) mars.Branch {
	p, ok := m.conn.Service().(*txpool.Client)
	if !ok {
		return nil
	}
	b := &branch{parent: (*Session)(m)}
	b.conn = m.conn.Branch(&b.owner, lane)
	if b.conn == nil {
		return nil
	}
	service := p.Branch(b.conn, request)
	if service != nil {
		b.start(m.srv.System, "stream", b)
	}
	return service
}

// branch is the actor of a MARS request that runs concurrently with another request of the same client.
type branch struct {
	owner
	id     actor.ID // 0 until the actor has started
	conn   *client.Conn
	parent *Session
	err    error // why the branch ended
}

// Started implements actor.Starter.
func (b *branch) Started(c *actor.Context[Msg]) {
	b.awaitRef()
	b.id = c.Self().ID()
	b.parent.srv.branches.add(c.Self(), b.conn)
}

// Receive implements actor.Actor.
func (b *branch) Receive(c *actor.Context[Msg], m Msg) {
	switch m := m.(type) {
	case connEnded:
		if l := b.conn.Lane().AtHand(); l != nil {
			_ = b.conn.Bucket().Governor.Tell(bucket.Release{Session: b.id, Lease: l, How: bucket.Unused})
		}
		b.err = m.err
		c.Stop(nil)
	case backendDied:
		b.conn.Go(func() { b.conn.Service().BackendLost(m.lease) })
	case Kill:
		_ = b.parent.ref.Tell(m)
	}
}

// Stopped implements actor.Stopper. If the branch has not answered its request, the client is
// disconnected, because it would otherwise wait forever.
func (b *branch) Stopped(reason error) {
	b.conn.Abandon(reason)
	b.parent.srv.branches.remove(b.id)
	err := cmp.Or(b.err, reason)
	if unanswered := b.conn.Lane().Leave(); unanswered && err == nil {
		err = b.conn.Error(refusal.Internal, nil, "")
	}
	if err != nil {
		b.parent.conn.Interrupt(err)
	} else {
		b.parent.conn.Merge(b.conn)
	}
}
