package report

import (
	"fmt"
	"math"
	"sort"

	"sluice.internal/sluice.git/admin/status"
)

// LoginCost describes the server logins of transaction pooling: a forecast for the recommended limit
// if the status is Ready, and otherwise a measurement.
type LoginCost struct {
	PerSecond float64 `json:"per_second"`
	Share     float64 `json:"share"` // the fraction of backend checkouts, or of measured requests, that need a login
	Millis    float64 `json:"ms"`    // the mean duration of a login; 0 if unknown
	// Connections is how many logins are in progress on average. It is also an upper bound on the server's
	// CPU cores that logins use.
	Connections float64 `json:"connections"`
}

// isSignificant reports whether the logins deserve a note.
func (c LoginCost) isSignificant() bool { return c.Share >= 0.05 || c.Connections >= 1 }

func (c LoginCost) describe() string {
	if c.Millis == 0 {
		return "No login was timed; sluice verify measures one."
	}
	return fmt.Sprintf("Each takes %.0f ms, so logins occupy %.1f connections, and up to as many of the server's CPU cores.", c.Millis, c.Connections)
}

const mappedLoginAdvice = "map tenants to a common login (auth.mode: mapped), which changes their permissions. See docs/sizing.md."

func (b *Bucket) loginCost(perSecond, share float64) LoginCost {
	seconds := b.LoginTime.Mean()
	return LoginCost{PerSecond: perSecond, Share: share, Millis: 1000 * seconds, Connections: perSecond * seconds}
}

// addLoginCost sets ServerLogins, and adds a note if the logins are costly.
func (b *Bucket) addLoginCost(s settings) {
	switch b.Status {
	case Measured:
		b.addMeasuredLogins()
	case Ready:
		b.raiseLimitForLogins(s)
	}
}

// addMeasuredLogins adds a note for each cause of frequent logins.
func (b *Bucket) addMeasuredLogins() {
	m := b.Measured
	costOf := func(logins int64) LoginCost {
		return b.loginCost(m.LoginRate*float64(logins)/float64(max(m.Logins, 1)), min(float64(logins)/float64(m.Requests), 1))
	}
	b.ServerLogins = costOf(m.Logins)
	others := m.Logins
	if status.FrequentHostLogins(m.HostLogins, m.Requests) {
		others -= m.HostLogins
		b.HostNameLogins = costOf(m.HostLogins)
		b.Summary += "; host names cause frequent logins (match_host_name)"
		b.addNoteIf(true, "Sluice made %d server logins for %d requests, because clients need connections with their own host name. %s %s",
			m.HostLogins, m.Requests, b.HostNameLogins.describe(), status.HostNameRemedy)
	}
	b.addNoteIf(costOf(others).isSignificant() && others > int64(b.MaxConnections), // more than it takes to fill the pool
		"Sluice made %.1f server logins per second on average. %s To avoid them, allow each node a connection for each active login and database, or %s",
		m.LoginRate, b.ServerLogins.describe(), mappedLoginAdvice)
}

// raiseLimitForLogins raises the limits until they also cover the connections that are busy logging in.
func (b *Bucket) raiseLimitForLogins(s settings) {
	distances, keys := b.Reuse.ByDatabase, b.Pools.Databases
	if s.willShareDatabases {
		distances = b.Reuse.ByLogin
		keys = b.Pools.Logins
	}
	nodes := max(b.observingNodes, 1)
	unshared := b.PeakPinned + b.reserved(s)
	if b.isObserved() {
		unshared += b.Unobserved
	}
	costOf := func(share float64) LoginCost { return b.loginCost(share*b.Reuse.PeakRate, share) }
	keyShare := func(limit int) float64 { return distances.LoginShare((limit - unshared) / nodes) }
	fullShare := func(limit int) float64 {
		return max(keyShare(limit), b.Reuse.ByHost.LoginShare((limit-unshared)/nodes))
	}
	raise := func(base int) int {
		return base + sort.Search(b.MaxConnections-base, func(extra int) bool {
			return math.Round(costOf(fullShare(base+extra)).Connections) <= float64(extra)
		})
	}
	b.setReady(raise(b.RecommendedConnections), raise(b.bestLimit()))
	b.ServerLogins = costOf(fullShare(b.RecommendedConnections))
	if b.Programs.HostNameClients > 0 {
		b.HostNameLogins = costOf(fullShare(b.bestLimit()) - keyShare(b.bestLimit()))
	}
	limit := min(raise(b.EstimatedLimit), b.RecommendedConnections)
	b.setEstimatedLimit(limit)
	if c := costOf(fullShare(limit)); c.isSignificant() {
		b.Summary += fmt.Sprintf(", at %.1f server logins per second", c.PerSecond)
	}
	c := costOf(keyShare(limit))
	b.addNoteIf(c.isSignificant(), "With max_connections %d, %.0f%% of transactions would wait for a server login: %.1f per second in the busiest minute. %s "+
		"To avoid them, keep a connection for each login and database (at least %d), or %s",
		limit, 100*c.Share, c.PerSecond, c.describe(), min(nodes*keys+unshared, max(b.PeakConnections, keys)), mappedLoginAdvice)
}
