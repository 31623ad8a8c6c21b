package session

import (
	"cmp"
	"slices"
	"time"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/actors/session/internal/gate"
	"sluice.internal/sluice.git/actors/session/internal/report"
	"sluice.internal/sluice.git/actors/session/internal/txpool"
)

type (
	// Pause selects clients whose logins, and requests outside a transaction, must wait.
	Pause = gate.Pause
	// PauseKind is the attribute by which a Pause selects clients.
	PauseKind = gate.Kind
)

// The values of PauseKind.
const (
	PauseDatabase    = gate.Database
	PauseUser        = gate.User
	PauseApplication = gate.Application
	PauseAddress     = gate.Address
)

// SetPauses replaces the pauses in force.
func (s *Server) SetPauses(pauses []Pause) {
	(*serverGate)(s).advance(func(st *gateState) { st.pauses = gate.NewSet(pauses...) })
}

// DoubtPauses makes all clients wait as if paused. Call it when the node's list of pauses may be
// incomplete, and call it with nil to end the wait.
//
// The callback reports whether the node has slots. While the node has none, requests queue in their
// buckets as usual.
func (s *Server) DoubtPauses(serving func() bool) {
	(*serverGate)(s).advance(func(st *gateState) { st.serving = serving })
}

// PausedClients counts the clients to which a pause applies.
type PausedClients struct {
	// Active counts the clients that run a request or have an open transaction. Once it is 0, no
	// paused client starts a request until the pause ends.
	Active  int      `json:"active"`
	Example actor.ID `json:"example,omitempty"` // one of the Active clients
	Waiting int      `json:"waiting"`           // clients that wait for the end of the pause
	Holding int      `json:"holding"`           // clients that are not Active but keep a server connection
}

func (n *PausedClients) add(id actor.ID, a report.Activity) {
	if a.Waiting {
		n.Waiting++
	}
	if a.Active {
		n.Active, n.Example = n.Active+1, id
	} else if a.Holds {
		n.Holding++
	}
}

// eachPaused calls f for each client that one of the pauses selects. It skips idle clients that have
// no backend and are not waiting.
func (s *Server) eachPaused(pauses []Pause, f func(member, Pause, report.Activity)) {
	set := gate.NewSet(pauses...)
	s.sessions.each(func(m member) {
		if a := m.conn.Status(m.conn.Now()).Activity(); a != (report.Activity{}) {
			subject := m.conn.Pass.Subject()
			if p, applies := set.Match(&subject); applies {
				f(m, p, a)
			}
		}
	})
}

// Quiesce takes the requests of paused clients out of the buckets' queues, and counts those clients.
// The pause p must already be in force.
//
// n.Example is the client with the oldest transaction, because that client is the most likely to block
// the others.
func (s *Server) Quiesce(p Pause) (n PausedClients) {
	var oldest time.Time
	var blocker actor.ID
	s.eachPaused([]Pause{p}, func(m member, _ Pause, a report.Activity) {
		n.add(m.ref.ID(), a)
		if st := m.conn.Status(m.conn.Now()); st.Transaction > 0 {
			if began := st.At.Add(-st.Transaction); blocker == 0 || began.Before(oldest) {
				blocker, oldest = m.ref.ID(), began
			}
		}
		if pool, ok := m.conn.Service().(*txpool.Client); ok && a.Active {
			pool.Requeue()
		}
	})
	n.Example = cmp.Or(blocker, n.Example)
	return n
}

// CountPaused counts the clients of each pause. A client counts for one pause only.
func (s *Server) CountPaused(pauses []Pause) []PausedClients {
	counts := make([]PausedClients, len(pauses))
	if len(pauses) > 0 {
		s.eachPaused(pauses, func(m member, p Pause, a report.Activity) { counts[slices.Index(pauses, p)].add(m.ref.ID(), a) })
	}
	return counts
}

// PausedLogins returns up to n distinct logins of the clients that p selects. The Bucket field of each
// login is empty. Console clients are skipped.
func (s *Server) PausedLogins(p Pause, n int) (logins []Client) {
	set := gate.NewSet(p)
	s.sessions.each(func(m member) {
		if len(logins) == n {
			return
		}
		subject := m.conn.Pass.Subject()
		if _, applies := set.Match(&subject); !applies {
			return
		}
		if who, ok := m.conn.Login(); ok && !m.conn.Service().Traits().Console && !slices.Contains(logins, who) {
			logins = append(logins, who)
		}
	})
	return logins
}

// BucketOf returns the bucket to which a login goes now, "" if there is none.
func (s *Server) BucketOf(who Client) string { return s.Routing.Load().mapping(who)(who.Database) }
