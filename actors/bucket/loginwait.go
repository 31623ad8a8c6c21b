package bucket

import (
	"errors"
	"time"

	"sluice.internal/sluice.git/actors/refusal"
)

// errSlowServer refuses a login before its client gives up by itself, without
// learning why.
var errSlowServer = errors.New("bucket: timed out waiting for the server's login response")

// patience sets how long r may wait. A client that logs in gives up sooner than
// one with a request: most drivers do after 15 s.
func (q *QueueSettings) patience(r *Request) {
	r.deadline = r.arrived.Add(q.Timeout)
	if r.Background {
		r.deadline = r.arrived.Add(max(q.Timeout, backgroundWait))
	}
	if q.LoginWait <= 0 || r.Trusted || r.Background {
		return
	}
	r.answerBy = r.arrived.Add(q.LoginWait)
	if r.answerBy.Before(r.deadline) {
		r.deadline = r.answerBy
	}
}

// overdue refuses the logins that a server keeps waiting for too long. The
// connections that are being opened for them are for whoever comes next.
func (s *state) overdue(now time.Time) (out []effect) {
	for _, d := range s.conns.dials {
		if r := d.req; r != nil && !r.gone && !d.passed && !r.answerBy.IsZero() && !r.answerBy.After(now) {
			out = append(out, s.refuse(r, errSlowServer)...)
		}
	}
	return out
}

func (g *Governor) slowServer(r *Request) error {
	return &refusal.Error{
		Cause: refusal.BackendUnavailable, Bucket: g.cfg.ID, Node: g.cfg.Node, Waited: time.Since(r.arrived),
		Detail: "the server has not responded to the login yet", Err: errSlowServer,
	}
}

// Opening is for how long a connection is being opened for the request; the rest
// of its wait was in the queue. It may be called by any goroutine.
func (r *Request) Opening() time.Duration {
	since := r.dialing.Load()
	if since == 0 {
		return 0
	}
	return time.Since(time.Unix(0, since))
}

// AnswerBy is when the client of a dedicated lease should have the answer to its
// login; the zero time if there is no such time.
func (l *Lease) AnswerBy() time.Time {
	if l.socket == nil {
		return time.Time{}
	}
	return l.socket.answerBy
}
