package serversession

import (
	"errors"
	"fmt"
	"os"

	"sluice.internal/sluice.git/actors/session/internal/response"
	"sluice.internal/sluice.git/actors/session/packets"
	"sluice.internal/sluice.git/actors/session/txpool/deferred"
	"sluice.internal/sluice.git/actors/session/txpool/query"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
	"sluice.internal/sluice.git/tds"
)

var (
	// ErrEnded means that the server has ended the session instead of responding.
	ErrEnded = errors.New("session: terminated by the server")
	// ErrNotReset means that a response lacks the acknowledgement of a reset.
	ErrNotReset = errors.New("session: a reset was not acknowledged")

	errNoKind = errors.New("session: a request of the node has no kind")
)

// Wire is the connection to the server. packets.Conn implements it.
type Wire interface {
	Send(b []byte) error
	Ask(b []byte, silent bool, by packets.Asker) error
	Next() (tds.Header, []byte, error)
	Take(n int)
	Buffered() []byte
}

// Supervisor limits the duration of the node's queries, and receives their results.
type Supervisor interface {
	// Begin is called before sending a query, or before reading the response to a query that was
	// sent in advance. It sets the Wire's read deadline. An error prevents the query.
	Begin(sends bool) error
	// Overdue is called when the read deadline expires. Its argument is true if the query is
	// already being canceled. To give up, Overdue returns an error. To keep waiting, it sets a
	// new deadline, and may return true to cancel. If the query is not Cancelable, the Link only waits.
	Overdue(cancelled bool) (cancel bool, err error)
	// End follows each successful Begin. resets means that the query has carried a reset.
	End(kind roundtrip.Kind, result *query.Result, resets bool, err error)
}

// Meters count the node's requests. Any of them may be nil.
type Meters struct {
	Resets, Replays roundtrip.Counter
	RoundTrips      *roundtrip.Counters
}

func count(c roundtrip.Counter) {
	if c != nil {
		c.Inc()
	}
}

// Link runs the node's own requests in a session that has an owner. It implements query.Runner.
type Link struct {
	Session    *Session
	Wire       Wire
	PacketSize int
	Walker     *tds.Walker // reusable parser
	Supervisor Supervisor
	Meters     Meters
	Awaited    bool // a client request is waiting for these queries

	in queryResponse
}

func (l *Link) version() tds.Version { return l.Session.owner.Login.Format.Version }

// Prober returns the Prober that queries through the link.
func (l *Link) Prober() query.Prober {
	p := query.Prober{Server: l, Format: l.Session.owner.Login.Format}
	if l.Session.Assumed != nil {
		p.Server = l.Session.Assumed
	}
	return p
}

// Run implements query.Runner. The query carries the reset if one is due. If it would destroy a value of
// the client, such as @@ERROR, Run saves that value first.
func (l *Link) Run(q query.Request) (query.Result, error) {
	s := l.Session
	if q.Kind == 0 {
		return query.Result{}, errNoKind
	}
	if s.Assumed != nil {
		return s.Assumed.Run(q)
	}
	if err := l.saveLastBefore(&q); err != nil {
		return query.Result{}, err
	}
	if err := l.ReadAhead(nil); err != nil {
		return query.Result{}, err
	}
	if err := l.dropSpareBefore(&q); err != nil {
		return query.Result{}, err
	}
	if err := l.Supervisor.Begin(true); err != nil {
		return query.Result{}, err
	}
	resets, selects, status := s.needsReset || q.Reset != 0, q.Keep > 0, q.Reset
	if s.needsReset {
		status = tds.StatusReset
		count(l.Meters.Resets)
	}
	s.Values.Queried(selects)
	l.Meters.RoundTrips.Count(q.Kind.Purpose(), l.Awaited)
	l.in = queryResponse{request: q, session: s}
	s.markSpareUnconfirmed(q.Kind)
	sent := deferred.Now()
	err := l.Wire.Ask(l.packets(&q, status), false, &l.in)
	if err == nil {
		err = l.read(false)
	}
	if err == nil {
		s.noteBegunReport(&l.in, sent)
	}
	switch {
	case !resets:
	case l.in.Reset, err == nil && confirmsReset(&l.in.Summary, q.Kind, l.version()):
		s.ResetAcknowledged()
		s.Values.Queried(selects)
	case err == nil:
		err = ErrNotReset
	}
	l.Supervisor.End(q.Kind, &l.in.Result, resets, err)
	return l.in.Result, err
}

// saveLastBefore saves the owner's @@ERROR and row count, if only this session has them, in the transaction of q.
func (l *Link) saveLastBefore(q *query.Request) error {
	s := l.Session
	if q.Kind == roundtrip.SaveLast || q.Reset != 0 || s.owner.Values == nil || !s.owner.Values.Unsaved(&s.Values) {
		return nil
	}
	headers, err := tds.DecodeAllHeaders(q.Body, l.version())
	if err != nil {
		return err
	}
	return s.owner.Values.SaveLast(&s.Values, l.Prober(), headers.Transaction)
}

// packets returns the packets of q. They are valid until the session's next query.
func (l *Link) packets(q *query.Request, status tds.Status) []byte {
	return tds.AppendMessage(l.Session.sendBuffer[:0], q.Type, status, 0, l.PacketSize, q.Body)
}

// Cancel sends an attention although no query is running, and reads the acknowledgement.
func (l *Link) Cancel() (query.Result, error) {
	if err := l.Supervisor.Begin(true); err != nil {
		return query.Result{}, err
	}
	l.in = queryResponse{session: l.Session}
	l.Session.markSpareUnconfirmed(roundtrip.Attention)
	err := l.Wire.Send(tds.AppendAttention(nil))
	if err == nil {
		err = l.read(true)
	}
	if errors.Is(err, query.ErrCancelled) {
		err = nil
	}
	l.Supervisor.End(roundtrip.Attention, new(query.Result), false, err)
	return l.in.Result, err
}

// WithdrawCancelReport sends an empty batch after a cancel. In the response to a cancelled request,
// SQL Server 2022 marks the session as unrecoverable, which would pin the client. The server's next
// response clears the mark.
func (l *Link) WithdrawCancelReport() error {
	_, err := l.Run(query.Batch(roundtrip.EmptyBatch, EmptyBatch, l.version()))
	return err
}

// read reads a response. Once an attention has been sent, it reads on to the acknowledgement, which
// may come in a message of its own.
func (l *Link) read(cancelled bool) error {
	for {
		if err := l.readMessage(&cancelled); err != nil {
			return err
		}
		switch {
		case cancelled && !l.in.Cancelled:
			continue
		case len(l.Wire.Buffered()) > 0:
			return fmt.Errorf("%w: unexpected data after the response", packets.ErrMalformed)
		case l.in.Fatal:
			return ErrEnded
		case cancelled:
			return query.ErrCancelled
		}
		return nil
	}
}

func (l *Link) readMessage(cancelled *bool) error {
	l.Session.owner.Login.Format.Begin(l.Walker, &l.in)
	for {
		h, packet, err := l.Wire.Next()
		if errors.Is(err, os.ErrDeadlineExceeded) {
			if err = l.handleDeadline(cancelled); err == nil {
				continue
			}
		}
		if err == nil {
			err = l.in.AddPacket(l.Walker, h, packet, l.in.request.Keep)
		}
		if err != nil {
			return err
		}
		l.Wire.Take(h.Length)
		if h.EOM() {
			return nil
		}
	}
}

func (l *Link) handleDeadline(cancelled *bool) error {
	cancel, err := l.Supervisor.Overdue(*cancelled || l.in.cancelRequested)
	if err != nil || !cancel {
		return err
	}
	l.in.cancelRequested = true
	if !l.in.request.Cancelable() {
		return nil
	}
	*cancelled = true
	return l.Wire.Send(tds.AppendAttention(nil))
}

// confirmsReset reports whether a complete response confirms the reset that its request carried.
//
// The node's own SQL raises no login error, so the number suffices to distrust the reset. A client's statement can
// raise one while it is prepared, if it names a linked server.
func confirmsReset(found *response.Summary, kind roundtrip.Kind, v tds.Version) bool {
	switch {
	case found.Reset || response.AcknowledgesResets(v):
		return found.Reset
	case kind == roundtrip.PrepareStatements:
		return !found.RefusedReset(v)
	}
	return !response.IsResetError(found.Number())
}

// queryResponse collects the response to a query.
type queryResponse struct {
	query.Result
	request         query.Request
	session         *Session
	cancelRequested bool // the Supervisor has asked to cancel the query
	reportedBegun   bool // the response has the message of reportBegunSQL
}

// Token implements tds.Handler.
func (in *queryResponse) Token(t tds.Token, body []byte, _ int) error {
	if err := in.session.Report(t, body); err != nil {
		return err
	}
	in.reportedBegun = in.reportedBegun || isBegunReport(t, body)
	if err := in.Add(t, body, in.session.owner.Login.Format.Version); err != nil || in.request.Token == nil || in.Cancelled || t == tds.TokenSessionState {
		return err
	}
	return in.request.Token(t, body)
}

// Sent implements packets.Asker.
func (*queryResponse) Sent() {}
