package txpool

import (
	"errors"
	"fmt"
	"os"
	"time"

	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/actors/session/internal/query"
	"sluice.internal/sluice.git/actors/session/internal/txstate"
	"sluice.internal/sluice.git/actors/session/packets"
	"sluice.internal/sluice.git/tds"
)

// errEnded means that the server has ended the session instead of answering.
var errEnded = errors.New("session: terminated by the server")

var errSilent = errors.New("session: the server did not acknowledge a cancellation")

// Run implements query.Runner for the queries that a request needs. They carry the reset if one
// is due. They may take as long as the client waits, because they may need a lock, or a database
// that is being opened.
func (r *request) Run(q query.Request) (query.Result, error) {
	p, s := r.pooling, r.pooling.session()
	if err := r.checkAlive(); err != nil {
		return query.Result{}, err
	}
	if err := s.dropSpareBefore(&q, r, p.conn.Version()); err != nil {
		return query.Result{}, err
	}
	resets, selects, status := s.needsReset || q.Reset != 0, q.Keep > 0, q.Reset
	if s.needsReset {
		status = tds.StatusReset
		client.Inc(p.conn.Bucket().Metrics.Resets)
	}
	p.watchClient(r, p.conn.Now())
	s.values.Queried(selects)
	if !p.control.beginQuery(r.pollAt()) {
		return query.Result{}, query.ErrCancelled
	}
	p.conn.Bucket().Metrics.RoundTrips.Count(q.Purpose, true)
	in := &queryResponse{request: q, session: s, version: p.conn.Version()}
	err := p.server.Send(tds.AppendMessage(nil, q.Type, status, 0, p.conn.PacketSize(), q.Body))
	if err == nil {
		err = r.readQuery(in)
	}
	p.control.endQuery()
	if resets {
		p.reportRefusedReset(&in.Summary)
	}
	switch {
	case !resets:
	case in.Reset, err == nil && resetDone(&in.Summary, in.version):
		p.resetAcknowledged(s)
		s.values.Queried(selects)
	case err == nil:
		err = errNotReset
	}
	p.reportFailure(q.Purpose, &in.Result, err)
	return in.Result, err
}

// prober returns the Prober for the request's backend.
func (r *request) prober() query.Prober {
	return query.Prober{Server: r, Format: r.pooling.login.format}
}

// checkAlive checks a backend that was just acquired, unless that has been done.
func (r *request) checkAlive() error {
	unchecked := r.run.unchecked
	if r.run.unchecked = false; unchecked && !r.pooling.lease.Conn.Alive() {
		return packets.ErrNotSilent
	}
	return nil
}

// pollAt returns when to check that the client is still there. That is needed only while more
// of its request is to come, because no goroutine can read it then.
func (r *request) pollAt() time.Time {
	if r.msg.complete {
		return time.Time{}
	}
	return time.Now().Add(r.pooling.conn.Host().Grace)
}

// readQuery reads the response to a query, and cancels it if the client stops waiting.
func (r *request) readQuery(in *queryResponse) error {
	p, walker := r.pooling, &r.response.walker
	for cancelled := false; ; {
		p.login.format.Begin(walker, in)
		for eom := false; !eom; {
			h, packet, err := p.server.Next()
			if errors.Is(err, os.ErrDeadlineExceeded) {
				if err = r.queryOverdue(&cancelled); err == nil {
					continue
				}
			}
			if err == nil {
				err = in.packet(walker, h, packet)
			}
			if err != nil {
				return err
			}
			eom = h.EOM()
			p.server.Take(h.Length)
		}
		switch {
		case cancelled && !in.Cancelled: // the acknowledgement comes in a message of its own
			continue
		case len(p.server.Buffered()) > 0:
			return fmt.Errorf("%w: unexpected data after the response", packets.ErrMalformed)
		case in.Fatal:
			return errEnded
		case cancelled:
			return query.ErrCancelled
		}
		return nil
	}
}

func (r *request) queryOverdue(cancelled *bool) error {
	p := r.pooling
	if !r.msg.complete && p.conn.Left() {
		p.on(txstate.EvLeft)
	}
	switch cancel, ok := p.control.queryOverdue(*cancelled, r.pollAt()); {
	case !ok:
		return errSilent
	case cancel:
		*cancelled = true
		return p.server.Send(tds.AppendAttention(nil))
	}
	return nil
}

// queryResponse collects the response to a query of the node.
type queryResponse struct {
	query.Result
	request query.Request
	session *backendSession
	version tds.Version
}

func (in *queryResponse) packet(w *tds.Walker, h tds.Header, packet []byte) error {
	if h.Type != tds.PacketReply {
		return fmt.Errorf("%w: %v from the server", packets.ErrMalformed, h.Type)
	}
	payload := packet[tds.HeaderSize:]
	if keep := in.request.Keep; keep > 0 {
		if in.Truncated = in.Truncated || len(in.Payload)+len(payload) > keep; !in.Truncated {
			in.Payload = append(in.Payload, payload...)
		}
	}
	if err := w.Walk(payload); err != nil || !h.EOM() {
		return err
	}
	return w.EndOfMessage()
}

// Token implements tds.Handler.
func (in *queryResponse) Token(t tds.Token, body []byte, _ int) error {
	if err := in.session.report(t, body); err != nil {
		return err
	}
	if err := in.Add(t, body, in.version); err != nil || in.request.Token == nil || in.Cancelled || t == tds.TokenSessionState {
		return err
	}
	return in.request.Token(t, body)
}
