package txpool

import (
	"cmp"
	"context"
	"errors"
	"os"
	"sync"
	"time"

	"sluice.internal/sluice.git/actors/session/txpool/idlepolicy"
	"sluice.internal/sluice.git/actors/session/txpool/query"
	"sluice.internal/sluice.git/actors/session/txpool/serversession"
	"sluice.internal/sluice.git/backend/savedtables"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
	"sluice.internal/sluice.git/tds"
)

// This file lets package savedtables send requests on the client's backend. Their errors can quote a row, so unlike those
// of other queries they are not reported.

// runForTables implements savedtables.Server.Run in the session s.
func runForTables(s *serversession.Session, l query.Runner, r savedtables.Request) (result query.Result, err error) {
	if r.Inserts == savedtables.IdentityInserts || r.Inserts == savedtables.PlainInserts && s.Values.MayHaveIdentity() {
		s.Tables.Inserted = true
	}
	result, err = l.Run(query.Request{Kind: r.Kind, Type: r.Type, Body: r.Body, Keep: r.Keep})
	if errors.Is(err, query.ErrCancelled) {
		err = savedtables.ErrInterrupted
	}
	return result, err
}

// restoreRunner runs the queries of a restore: in the client's transaction if one is open, and never in a spare one.
type restoreRunner struct{ w preparation }

// Run implements query.Runner.
func (l restoreRunner) Run(q query.Request) (query.Result, error) {
	if descriptor := l.w.c.machine.Transaction(); descriptor != 0 && q.Type == tds.PacketSQLBatch {
		tds.SetTransaction(q.Body, descriptor)
	}
	return l.w.link.RunEndingSpare(q)
}

func (w preparation) tableProber() *query.Prober {
	return &query.Prober{Server: restoreRunner{w}, Format: w.c.login.Format}
}

// confirmRunner is restoreRunner for a confirmation, which leaves a spare transaction to the request.
type confirmRunner struct{ w preparation }

// Run implements query.Runner.
func (l confirmRunner) Run(q query.Request) (query.Result, error) {
	if l.w.c.machine.Open() {
		return restoreRunner(l).Run(q)
	}
	return l.w.link.RunKeepingSpare(q)
}

// restoreLink is the savedtables.Server of a request that needs its client's tables.
type restoreLink struct{ w preparation }

// Run implements savedtables.Server.
func (l restoreLink) Run(_ context.Context, r savedtables.Request) (payload []byte, truncated bool, err error) {
	result, err := runForTables(l.w.s, restoreRunner(l), r)
	if r.Type == tds.PacketBulkLoad && errors.Is(err, savedtables.ErrInterrupted) && !result.Cancelled { // the server still awaits the rows
		idle := l.w.c.untimedLink()
		defer idle.close()
		_, failed := idle.Cancel()
		err = cmp.Or(failed, err)
	}
	return result.Payload, result.Truncated, err
}

// saveLink is the savedtables.Server of an idle client. It cancels a request when its context ends. It then waits for the
// server as long as the client's own request would, because the backend has the only copy of the tables.
type saveLink struct {
	serversession.Link
	serversession.Wire // the backend's; Link.Wire is the saveLink itself, so that it sees each packet

	client *Client
	walker tds.Walker
	memory *saveMemory // is charged for the responses; may be nil

	ctx     context.Context // of the request in progress
	room    int             // how many more bytes of its response are kept
	unwatch func() bool

	mu         sync.Mutex
	cancelable bool // the end of ctx may move the read deadline
}

func (c *Client) newSaveLink() *saveLink {
	l := &saveLink{client: c}
	c.openLink(&l.Link, &l.walker, l)
	l.Wire, l.Link.Wire = l.Link.Wire, l
	return l
}

// Run implements savedtables.Server.
func (l *saveLink) Run(ctx context.Context, r savedtables.Request) (payload []byte, truncated bool, err error) {
	switch {
	case !r.Kind.Cancelable():
		ctx = context.Background()
	case r.Type != tds.PacketBulkLoad && (ctx.Err() != nil || l.client.conn.Closed()):
		return nil, false, savedtables.ErrInterrupted
	}
	l.ctx, l.room = ctx, r.Keep
	result, err := runForTables(l.Session, &l.Link, r)
	return result.Payload, result.Truncated, err
}

// Next implements serversession.Wire. It reports a deadline as soon as the context has ended, because the packets that
// are already buffered would otherwise be kept first.
func (l *saveLink) Next() (tds.Header, []byte, error) {
	if l.cancelable && l.ctx.Err() != nil {
		return tds.Header{}, nil, os.ErrDeadlineExceeded
	}
	return l.Wire.Next()
}

// Take implements serversession.Wire.
func (l *saveLink) Take(n int) {
	kept := min(n, l.room)
	l.room -= kept
	if l.memory != nil {
		l.memory.receive(kept)
	}
	l.Wire.Take(n)
}

// Begin implements serversession.Supervisor.
func (l *saveLink) Begin(bool) error {
	socket := l.client.lease.Conn.Net
	if err := l.watch(true); err != nil {
		return err
	}
	l.unwatch = context.AfterFunc(l.ctx, func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		if l.cancelable {
			_ = socket.SetReadDeadline(longAgo)
		}
	})
	return nil
}

// watch sets the read deadline at which Overdue next looks at the client.
func (l *saveLink) watch(cancelable bool) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.cancelable = cancelable
	return l.client.lease.Conn.Net.SetReadDeadline(time.Now().Add(idlepolicy.MaxInterval))
}

// Overdue implements serversession.Supervisor.
func (l *saveLink) Overdue(cancelled bool) (cancel bool, err error) {
	c := l.client
	gone := c.conn.Closed() || c.conn.Left()
	if (cancelled || l.ctx.Done() == nil) && (gone || c.lease.Conn.Retired()) {
		return false, errIdleTimeout
	}
	cancel = !cancelled && (gone || l.ctx.Err() != nil)
	return cancel, l.watch(!cancelled && !cancel)
}

// End implements serversession.Supervisor.
func (l *saveLink) End(roundtrip.Kind, *query.Result, bool, error) {
	l.unwatch()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.cancelable = false
	_ = l.client.lease.Conn.Net.SetReadDeadline(time.Time{})
}
