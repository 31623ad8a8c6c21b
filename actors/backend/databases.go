package backend

import (
	"context"
	"strings"
	"time"

	"sluice.internal/sluice.git/internal/pooling/roundtrip"
	"sluice.internal/sluice.git/tds"
)

// NeutralDatabase is the login database of connections that serve all
// databases of a login. A reset returns them there, and ORIGINAL_DB_NAME()
// names no tenant.
const NeutralDatabase = "master"

// Neutral returns the key of the connections that serve k's login in any database.
func (k Key) Neutral() Key {
	k.Database = NeutralDatabase
	return k
}

// NeutralKey returns the key of the connections to NeutralDatabase at the server
// that answered k's login.
func (a *Answer) NeutralKey(k Key) Key {
	k.Server = a.neutralServerAddress
	return k.Neutral()
}

// NeutralServer returns Key.Server of the connections to NeutralDatabase that can
// serve a database. ok is false if only a login to the database can find its primary.
// The result may be out of date, so the user of such a connection runs PrimaryCheck.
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

// neutralOrigin returns the origin of a connection to NeutralDatabase. Such a
// connection is not retired when a database moves.
func (s *Servers) neutralOrigin(at instance, ip string) origin {
	if s == nil {
		return origin{}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return origin{servers: s, instance: at, server: getOrAdd(s.instances, at), ip: s.ipCohort(hostOf(at.address), ip)}
}

// notPrimaryMessage is the text of the error that the statement from PrimaryCheck raises.
const notPrimaryMessage = "Sluice: this server is not primary for the database"

// PrimaryCheck returns a statement that ends its batch with an error if a database is read-only, as
// on a readable secondary. It follows the USE that takes a connection out of the neutral database:
// a server that changes its role disconnects only the sessions in the affected databases.
func PrimaryCheck(database string) string {
	return "\nIF " + readOnlyCondition("N'"+strings.ReplaceAll(database, "'", "''")+"'") + " BEGIN RAISERROR('" + notPrimaryMessage + "', 16, 1) RETURN END"
}

// RoleErrorOf returns the error number to pass to ReportRoleError if e shows that the
// server is not primary, as the error raised by PrimaryCheck does. Otherwise it returns 0.
func RoleErrorOf(e *tds.ServerError) int32 {
	switch {
	case e.NotPrimary():
		return e.Number
	case e.Text == notPrimaryMessage:
		return errorReadOnly
	}
	return 0
}

// ShareableQuery returns 1 if the session was authenticated by the server, not by a contained
// database, and the edition supports USE: Standard, Enterprise, Express or Managed Instance.
// Every login may see its own session. Before SQL Server 2012 the query fails.
const ShareableQuery = shareableQueryPrefix + "2, 3, 4, 8" + shareableQuerySuffix

// redirectedShareableQuery is ShareableQuery for a login that was redirected. The gateway of a Managed
// Instance sends all databases to the same instance. Any other redirect may depend on the database.
const redirectedShareableQuery = shareableQueryPrefix + "8" + shareableQuerySuffix

const (
	shareableQueryPrefix = "SELECT CASE WHEN authenticating_database_id IN (0, 1) AND CAST(SERVERPROPERTY('EngineEdition') AS int) IN ("
	shareableQuerySuffix = ") THEN 1 ELSE 0 END FROM sys.dm_exec_sessions WHERE session_id = @@SPID"
)

// mayShare reports whether a login might share connections across databases (Answer.Shareable). Three
// kinds cannot: read-only intent is routed by database, a login without a database already shares its
// connections, and a mirrored database can move to a partner that the bucket does not list.
func (c *Conn) mayShare() bool {
	k, a := &c.Key, c.Answer
	return k.Transaction && a.Partner == "" && k.Database != "" && k.TypeFlags&tds.LoginReadOnlyIntent == 0 &&
		a.Database != "" && !strings.EqualFold(a.Database, NeutralDatabase) && !a.Traits.Leaves() && !c.SingleClient()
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
