package backend

import (
	"context"
	"strings"
	"time"

	"sluice.internal/sluice.git/internal/sqlquote"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
	"sluice.internal/sluice.git/tds"
)

// NeutralDatabase is the database that a connection logs in to if it will be shared across
// databases. The connection reaches each client's database with USE, and a reset brings it back.
// ORIGINAL_DB_NAME() therefore never names a tenant.
const NeutralDatabase = "master"

// Neutral returns the key of the connections that serve k's login in any database.
func (k Key) Neutral() Key {
	k.Database = NeutralDatabase
	return k
}

// NeutralKey returns k with NeutralDatabase as its database. In a bucket with failover hosts, the
// key also names the server that sent this login response.
func (a *Answer) NeutralKey(k Key) Key {
	k.Server = a.neutralServerAddress
	return k.Neutral()
}

// NeutralServer returns the address of a database's primary, for use as Key.Server of a connection
// to NeutralDatabase. The address is "" if the target has no failover addresses. If ok is false,
// the caller must log in to the database itself to find the primary.
//
// The database may have moved since its last login, so a session that uses such a connection runs
// PrimaryCheck.
func (t *Target) NeutralServer(database string) (address string, ok bool) {
	s := t.Servers
	if len(t.FailoverAddresses) == 0 || s == nil {
		return "", true
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	p, ok := s.placements.Get(placementOf(database, "", false))
	if !ok || p.cohort == nil || !p.noPrimarySince.IsZero() || !p.readOnlyAt.IsZero() || s.isUnreachable(p.address, time.Now()) {
		return "", false
	}
	return p.address, t.Census == nil || t.Census.Responsive(p.address)
}

// dialNeutral logs in to the neutral database of key.Server.
func dialNeutral(ctx context.Context, t *Target, l *tds.Login7, key Key) (*Conn, error) {
	s := t.Search(l)
	// Limit this attempt's time, so that the other servers can still be tried if it fails.
	s.attempts = 1
	at := s.targetAt(key.Server)
	c, ip, err := dialServer(ctx, at, l, key)
	switch {
	case err == nil:
		t.Servers.recordAttempt(at.Address, true, time.Now())
		c.origin = t.Servers.neutralOrigin(instance{at.Address, c.Answer.serverName()}, ip)
		return c, nil
	case refusalOf(err) != nil || wasCanceled(ctx) || isCredentialError(err):
		return nil, err
	}
	s.Failed(at, err)
	return nil, &searchError{err, s.failures, true}
}

// neutralOrigin returns the origin of a new connection to NeutralDatabase. The connection joins the
// cohorts of its server and its IP address, but that of no database. A database's move therefore
// does not retire it.
func (s *Servers) neutralOrigin(at instance, ip string) origin {
	if s == nil {
		return origin{}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return origin{servers: s, instance: at, server: getOrAdd(s.instances, at), ip: s.ipCohort(hostOf(at.address), ip, time.Now())}
}

// notPrimaryMessage is the text of the error that the statement from PrimaryCheck raises.
const notPrimaryMessage = "Sluice: this server is not primary for the database"

// PrimaryCheck returns a statement that raises an error and ends its batch if a database is
// read-only, as on a readable secondary.
//
// Send it after the USE that leaves NeutralDatabase. A server that stops being primary disconnects
// only the sessions in the affected databases, so a connection in NeutralDatabase survives the
// failover.
func PrimaryCheck(database string) string {
	return "\nIF " + readOnlyCondition(sqlquote.Unicode(database)) + " BEGIN RAISERROR('" + notPrimaryMessage + "', 16, 1) RETURN END"
}

// RoleErrorOf returns 0 unless e shows that the server is not primary. In that case it returns the
// error number to pass to ReportRoleError. The error from PrimaryCheck counts as 3906 (the database
// is read-only).
func RoleErrorOf(e *tds.ServerError) int32 {
	switch {
	case e.NotPrimary():
		return e.Number
	case e.Text == notPrimaryMessage:
		return errorReadOnly
	}
	return 0
}

// ShareableQuery tests whether a connection can be shared across databases. It selects 1 if both
// conditions hold:
//   - The server authenticated the session, and not a contained database.
//   - The edition supports USE: Standard, Enterprise, Express or Managed Instance.
//
// It needs no permission, because every login may see its own session. It fails before SQL Server
// 2012.
const ShareableQuery = shareableQueryPrefix + "2, 3, 4, 8" + shareableQuerySuffix

// redirectedShareableQuery replaces ShareableQuery after a redirect, and accepts only a Managed
// Instance. That product's gateway sends all databases to the same instance. Other redirects may
// lead to a different server for each database.
const redirectedShareableQuery = shareableQueryPrefix + "8" + shareableQuerySuffix

const (
	shareableQueryPrefix = "SELECT CASE WHEN authenticating_database_id IN (0, 1) AND CAST(SERVERPROPERTY('EngineEdition') AS int) IN ("
	shareableQuerySuffix = ") THEN 1 ELSE 0 END FROM sys.dm_exec_sessions WHERE session_id = @@SPID"
)

// mayShare reports whether it is worth running ShareableQuery on c. Sharing across databases
// requires transaction pooling and a reliable reset. It excludes:
//   - a login with read-only intent, because each database has its own routing;
//   - a login to no database or to NeutralDatabase, which already shares its connections;
//   - a mirrored database, because it can move to a partner that the bucket does not list.
func (c *Conn) mayShare() bool {
	k, a := &c.Key, c.Answer
	reusable := k.Transaction && !a.Traits.Leaves() && !c.SingleClient()
	ownDatabase := k.Database != "" && a.Database != "" && !strings.EqualFold(a.Database, NeutralDatabase)
	mayMove := a.Partner != "" || k.TypeFlags&tds.LoginReadOnlyIntent != 0
	return reusable && ownDatabase && !mayMove
}

// probeSharing sets Answer.Shareable for a connection that has just logged in, without changing its
// session state. After an error the connection must be closed.
func (c *Conn) probeSharing(ctx context.Context, query string) error {
	if !c.mayShare() {
		return nil
	}
	r, err := c.runBatch(ctx, roundtrip.Sharing, query)
	if err != nil {
		return err
	}
	c.Answer.Shareable = !r.refused && r.isTrue()
	return c.Clean(ctx)
}
