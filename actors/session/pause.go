package session

import (
	"cmp"
	"context"
	"slices"
	"time"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/actors/session/internal/gate"
	"sluice.internal/sluice.git/actors/session/internal/report"
	"sluice.internal/sluice.git/actors/session/txpool"
	"sluice.internal/sluice.git/internal/sleep"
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
	PauseServerName  = gate.ServerName // matches the [ServerHost] of a login
	PauseApplication = gate.Application
	PauseAddress     = gate.Address
)

// ServerHost returns the host in a login's server name, which is what routes and pauses match.
func ServerHost(name string) string { return gate.ServerHost(name) }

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
	// Active counts the clients that run a request on a server or have an open transaction. Once it is 0, no
	// paused client starts a request until the pause ends.
	Active  int      `json:"active"`
	Example actor.ID `json:"example,omitempty"` // one of the Active clients
	// ExampleHost is the computer of that client.
	ExampleHost string `json:"example_host,omitempty"`
	Waiting     int    `json:"waiting"` // clients that wait for the end of the pause
	Holding     int    `json:"holding"` // clients that are not Active but keep a server connection
	// Unbuffered counts the Active clients whose unread result does not fit in Server.MARS.
	Unbuffered int `json:"unbuffered,omitempty"`
}

func (n *PausedClients) add(id actor.ID, a report.Activity) {
	if a.Waiting {
		n.Waiting++
	}
	if a.Unbuffered {
		n.Unbuffered++
	}
	if a.Active {
		n.Active, n.Example = n.Active+1, id
	} else if a.Holds {
		n.Holding++
	}
}

// eachEngaged calls f for each client, except idle ones that have no backend and are not waiting.
func (s *Server) eachEngaged(f func(member, *gate.Client, report.Activity)) {
	s.sessions.each(func(m member) {
		if a := m.conn.Status(m.conn.Now()).Activity(); a != (report.Activity{}) {
			subject := m.conn.Pass.Subject()
			f(m, &subject, a)
		}
	})
}

// quiesce takes the requests of paused clients out of the buckets' queues, and counts those clients for each pause that
// selects them. The pauses must already be in force. It also returns the active clients.
//
// A count's Example is the client with the oldest transaction, because that client is the most likely to block the others.
func (s *Server) quiesce(pauses []Pause) (counts map[Pause]PausedClients, active []member) {
	type transaction struct {
		client actor.ID
		began  time.Time
	}
	set, oldest := gate.NewSet(pauses...), map[Pause]transaction{}
	counts = map[Pause]PausedClients{}
	s.eachEngaged(func(m member, subject *gate.Client, a report.Activity) {
		matches := set.MatchAll(subject)
		if len(matches) == 0 {
			return
		}
		st := m.conn.Status(m.conn.Now())
		for _, p := range matches {
			n, t := counts[p], oldest[p]
			n.add(m.ref.ID(), a)
			if began := st.At.Add(-st.Transaction); st.Transaction > 0 && (t.client == 0 || began.Before(t.began)) {
				t = transaction{m.ref.ID(), began}
			}
			n.Example = cmp.Or(t.client, n.Example)
			if n.Example == m.ref.ID() {
				n.ExampleHost = st.Host
			}
			counts[p], oldest[p] = n, t
		}
		if a.Active {
			active = append(active, m)
			requeue(m)
		}
	})
	return counts, active
}

func requeue(m member) {
	if pool, ok := m.conn.Service().(*txpool.Client); ok {
		pool.Requeue()
	}
}

// AwaitQuiet takes the requests of paused clients out of the buckets' queues, and counts the clients of each of several
// distinct pauses. It waits until no client is active or ctx ends. It scans all clients once, and once more if it had
// to wait.
func (s *Server) AwaitQuiet(ctx context.Context, pauses []Pause) []PausedClients {
	final := map[Pause]PausedClients{}
	for pending := slices.Clone(pauses); len(pending) > 0; {
		last := ctx.Err() != nil
		counts, active := s.quiesce(pending)
		// The first count without an active client is final. A later scan could see a request that is
		// only on its way to the gate.
		pending = slices.DeleteFunc(pending, func(p Pause) bool {
			final[p] = counts[p]
			return last || counts[p].Active == 0
		})
		awaitInactive(ctx, active)
	}
	all := make([]PausedClients, len(pauses))
	for i, p := range pauses {
		all[i] = final[p]
	}
	return all
}

// inactivePoll is how often awaitInactive looks at a client. Requests do not report their end, so
// that a pause costs them nothing.
const inactivePoll = 5 * time.Millisecond

// awaitInactive waits until each client has been seen without a request or transaction, or ctx ends.
func awaitInactive(ctx context.Context, active []member) {
	for len(active) > 0 {
		// Many active clients are checked less often, so that the wait takes a bounded share of the CPU.
		if !sleep.For(ctx, inactivePoll*time.Duration(1+len(active)/1000)) {
			return
		}
		active = slices.DeleteFunc(active, func(m member) bool {
			if m.conn.Closed() || !m.conn.Status(m.conn.Now()).Activity().Active {
				return true
			}
			requeue(m)
			return false
		})
	}
}

// CountPaused counts the clients of each pause. A client counts for one pause only.
func (s *Server) CountPaused(pauses []Pause) []PausedClients {
	counts, set := make([]PausedClients, len(pauses)), gate.NewSet(pauses...)
	if len(pauses) > 0 {
		s.eachEngaged(func(m member, subject *gate.Client, a report.Activity) {
			if p, applies := set.Match(subject); applies {
				counts[slices.Index(pauses, p)].add(m.ref.ID(), a)
			}
		})
	}
	return counts
}

// CountSelected counts, for each of several distinct pauses, the connected clients that it selects, including idle ones.
func (s *Server) CountSelected(pauses []Pause) map[Pause]int {
	counts, set := map[Pause]int{}, gate.NewSet(pauses...)
	if len(pauses) > 0 {
		s.sessions.each(func(m member) {
			subject := m.conn.Pass.Subject()
			for _, p := range set.MatchAll(&subject) {
				if !m.conn.Service().Traits().Console {
					counts[p]++
				}
			}
		})
	}
	return counts
}

// LoginsOfPauses returns, for each of several distinct pauses, up to n distinct logins of the clients that it
// selects. The Bucket field of each login is empty. Console clients are skipped.
func (s *Server) LoginsOfPauses(pauses []Pause, n int) [][]Client {
	set, found := gate.NewSet(pauses...), map[Pause][]Client{}
	s.sessions.each(func(m member) {
		subject := m.conn.Pass.Subject()
		for _, p := range set.MatchAll(&subject) {
			if who, ok := m.conn.Login(); ok && len(found[p]) < n && !m.conn.Service().Traits().Console && !slices.Contains(found[p], who) {
				found[p] = append(found[p], who)
			}
		}
	})
	all := make([][]Client, len(pauses))
	for i, p := range pauses {
		all[i] = found[p]
	}
	return all
}

// BucketOf returns the bucket to which a login goes now, "" if there is none.
func (s *Server) BucketOf(who Client) string { return s.Routing.Load().mapping(who)(who.Database) }
