package txpool

import (
	"time"

	"sluice.internal/sluice.git/actors/session/internal/query"
	"sluice.internal/sluice.git/actors/session/packets"
	"sluice.internal/sluice.git/tds"
)

// idleRunner is the query.Runner for a backend whose client has no request. Nobody can cancel
// such a query, so it has a deadline.
type idleRunner struct{ p *Pool }

// idleQueryTimeout bounds how long the client's next request may have to wait for such a query.
const idleQueryTimeout = 5 * time.Second

// Run implements query.Runner.
func (i idleRunner) Run(q query.Request) (query.Result, error) {
	p, s := i.p, i.p.session()
	if c := p.lease.Conn; c.Session.Unread { // a BEGIN: a backend that was reset ahead has no client
		ahead := s.takeAhead(false)
		c.Session.Unread = false
		result, err := i.read(query.Request{Purpose: ahead.purpose()})
		if s.noteSpare(&result, ahead.sent); err != nil {
			return query.Result{}, err
		}
	}
	if err := s.dropSpareBefore(&q, i, p.conn.Version()); err != nil {
		return query.Result{}, err
	}
	s.values.Queried(true)
	p.conn.Bucket().Metrics.RoundTrips.Count(q.Purpose, false)
	if err := p.server.Send(tds.AppendMessage(nil, q.Type, 0, 0, p.conn.PacketSize(), q.Body)); err != nil {
		p.reportFailure(q.Purpose, new(query.Result), err)
		return query.Result{}, err
	}
	return i.read(q)
}

// read reads the response to a query.
func (i idleRunner) read(q query.Request) (_ query.Result, err error) {
	p := i.p
	socket := p.lease.Conn.Net
	_ = socket.SetReadDeadline(time.Now().Add(idleQueryTimeout))
	defer func() { _ = socket.SetReadDeadline(time.Time{}) }()
	in := &queryResponse{request: q, session: p.session(), version: p.conn.Version()}
	defer func() { p.reportFailure(q.Purpose, &in.Result, err) }()
	var walker tds.Walker
	p.login.format.Begin(&walker, in)
	for eom := false; !eom; {
		h, packet, err := p.server.Next()
		if err == nil {
			err = in.packet(&walker, h, packet)
		}
		if err != nil {
			return query.Result{}, err
		}
		eom = h.EOM()
		p.server.Take(h.Length)
	}
	switch {
	case len(p.server.Buffered()) > 0:
		return query.Result{}, packets.ErrNotSilent
	case in.Fatal:
		return query.Result{}, errEnded
	}
	return in.Result, nil
}
