package backend

import (
	"context"
	"net"
	"strconv"
	"strings"
	"time"

	"sluice.internal/sluice.git/internal/stats/roundtrip"
)

const errorReadOnly = 3906

// A "database is read-only" error can mean a failover, or a database that is read-only on purpose.
// Only a new login can tell which, so the error retires the database's connections. If the errors
// continue, the time between retirements doubles within these limits. Otherwise a database that is
// read-only on purpose would lose its connections with each failed write.
const (
	minRetirementInterval = 10 * time.Second
	maxRetirementInterval = 10 * time.Minute
)

// primarySearchInterval is how soon the hosts are searched again for a database that no host could
// write to. It does not grow, because any of them can become primary at any time.
const primarySearchInterval = 3 * time.Second

// demotion limits how often "not primary" errors retire a database's connections.
type demotion struct {
	instance instance // the instance that reported the last error; zero once the database was found elsewhere
	at       time.Time
	interval time.Duration
}

// recordError records a "not primary" error, and returns whether to retire connections because of it.
func (d *demotion) recordError(by instance, now time.Time) bool {
	if now.Sub(d.at) < d.interval && d.instance != (instance{}) {
		return false
	}
	d.instance = by
	d.at = now
	d.interval = min(max(2*d.interval, minRetirementInterval), maxRetirementInterval)
	return true
}

// resetAfterFailover records that the database has moved, so the next error is about another failover.
func (d *demotion) resetAfterFailover() { *d = demotion{} }

// ReportRoleError reports a "not primary" error on c (see tds.ServerError.NotPrimary). This may
// retire all connections to the database, so that new logins search for the primary. database is
// the one that the client logged in to.
func (c *Conn) ReportRoleError(number int32, database string) {
	if o := &c.origin; o.servers != nil && !c.Retired() && !(o.key.readOnly && number == errorReadOnly) {
		o.servers.recordRoleError(placementOf(database, c.Key.User, o.key.readOnly), o.instance, time.Now())
	}
}

// Stranded reports whether c is a fallback connection that is due for replacement. Such a
// connection was opened at a secondary because the primary was unavailable. The primary may be back
// by now.
func (c *Conn) Stranded() bool {
	d := c.origin.database
	return d.isRetired() && !d.expires.IsZero()
}

func (s *Servers) recordRoleError(key placementKey, by instance, now time.Time) {
	s.mu.Lock()
	p := getOrAdd(s.placements, key)
	retire := p.demotion.recordError(by, now) || !p.readOnlyAt.IsZero() && now.Sub(p.readOnlyAt) >= primarySearchInterval
	if retire {
		p.retire()
	}
	s.mu.Unlock()
	if retire {
		s.emit(Event{Kind: RoleError, Database: key.database, From: by.address})
	}
}

// updateabilityQuery returns 1 if the current database is read-only. It needs no
// permission. Its last statement leaves @@ROWCOUNT as a login does.
var updateabilityQuery = "SELECT CASE WHEN " + readOnlyCondition("DB_NAME()") + " THEN 1 ELSE 0 END " + noOpBatch

// readOnlyCondition returns a T-SQL condition that tests whether a database,
// given as an expression, is read-only.
func readOnlyCondition(database string) string {
	return "CAST(DATABASEPROPERTYEX(" + database + ", 'Updateability') AS nvarchar(20)) = N'READ_ONLY'"
}

// isReadOnly queries whether the database of a new connection is read-only, as on a readable
// secondary. A server that rejects the query counts as writable.
func (c *Conn) isReadOnly(ctx context.Context) (bool, error) {
	r, err := c.runBatch(ctx, roundtrip.ReadOnly, updateabilityQuery)
	return r.isTrue(), err
}

// serverName returns @@SERVERNAME, which every server message carries, or "" if the login response had
// no message.
func (a *Answer) serverName() string {
	if len(a.Infos) == 0 {
		return ""
	}
	return a.Infos[0].Server
}

// partnerAddress turns an announced mirroring partner, [tcp:]host[\instance][,port], into an
// address. It returns "" for anything else.
func partnerAddress(name string) string {
	if protocol, rest, ok := strings.Cut(name, ":"); ok && strings.EqualFold(protocol, "tcp") {
		name = rest
	}
	server, port, hasPort := strings.Cut(name, ",")
	server = strings.TrimSpace(server)
	host, instance, named := strings.Cut(server, `\`)
	if !hasPort {
		port = "1433"
	}
	n, err := strconv.ParseUint(strings.TrimSpace(port), 10, 16)
	badName := host == "" || named && instance == "" || strings.ContainsFunc(server, func(r rune) bool { return r <= ' ' })
	badPort := err != nil || n == 0
	switch {
	case badName || badPort:
		return ""
	case named && !hasPort:
		return server
	}
	return net.JoinHostPort(host, strconv.Itoa(int(n)))
}
