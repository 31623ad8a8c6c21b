package bucket

import (
	"errors"
	"time"

	"sluice.internal/sluice.git/internal/refusal"
)

// errSlowServer fails a login before the client's own timeout expires, so that the
// client gets an error with the cause.
var errSlowServer = errors.New("bucket: timed out waiting for the server's login response")

// setDeadlines sets how long r may wait. Clients time out sooner at login than
// for a request: most drivers do after 15 seconds.
func (q *QueueSettings) setDeadlines(r *Request) {
	r.deadline = r.arrived.Add(q.Timeout)
	if r.Background {
		r.deadline = r.arrived.Add(max(q.Timeout, backgroundWait))
	}
	if q.LoginWait <= 0 || r.Trusted || r.Background {
		return
	}
	r.loginDeadline = r.arrived.Add(q.LoginWait)
	if r.loginDeadline.Before(r.deadline) {
		r.deadline = r.loginDeadline
	}
}

// refuseOverdueLogins refuses the logins that have waited too long for the server. Their
// dials continue, and the connections go to later requests.
func (s *state) refuseOverdueLogins(now time.Time) (out []effect) {
	for _, d := range s.conns.dials {
		r := d.req
		if !d.unclaimed() && !r.finished && !r.loginDeadline.IsZero() && !r.loginDeadline.After(now) {
			out = append(out, s.refuse(r, errSlowServer)...)
		}
	}
	return out
}

func (g *governor) slowServerError(r *Request) error {
	return &refusal.Error{
		Cause: refusal.BackendUnavailable, Bucket: g.cfg.ID, Node: g.cfg.Node, Waited: time.Since(r.arrived),
		Detail: "the server has not responded to the login yet", Err: errSlowServer,
		Remedy: "Retry later. If logins stay slow, check the network and the server's load and logon triggers, or raise login_wait.",
	}
}

// Opening returns how long ago the dial for the request began, or 0. The rest of
// its wait was in the queue. It is safe for concurrent use.
func (r *Request) Opening() time.Duration {
	since := r.dialStartNanos.Load()
	if since == 0 {
		return 0
	}
	return time.Since(time.Unix(0, since))
}

// AnswerBy returns the deadline for the login response of a dedicated lease,
// or the zero time if there is none.
func (l *Lease) AnswerBy() time.Time {
	if l.socket == nil {
		return time.Time{}
	}
	return l.socket.loginDeadline
}
