package backend

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"sluice.internal/sluice.git/internal/sqlquote"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
)

// A login gets the same error for a database that is recovering as for one that was dropped, or that the
// user may not open. A login to master, in the same slot, distinguishes these cases.

// ErrRecovering marks a server's refusal to open a database that is recovering, or whose state could not be queried in
// master yet. The login is worth repeating.
var ErrRecovering = errors.New("the database may be recovering")

// databaseState is the result of databaseStateQuery.
type databaseState string

const (
	stateRecovering databaseState = "recovering"
	stateOnline     databaseState = "online"
	stateOther      databaseState = "other" // dropped, offline, damaged, or hidden from the login
)

// databaseStateQuery selects the state of a database, or of the login's default database for "".
//
// An online database accepts logins only once sys.databases shows its collation, which is also NULL while
// AUTO_CLOSE has closed it. A mirror is RESTORING until it takes over. A login without VIEW ANY DATABASE
// sees no row, so DATABASEPROPERTYEX is read too.
func databaseStateQuery(database string) string {
	name := sqlquote.Unicode(database)
	if database == "" {
		name = "CAST(LOGINPROPERTY(SUSER_SNAME(), 'DefaultDatabase') AS nvarchar(128))"
	}
	return "DECLARE @name nvarchar(128), @state nvarchar(60) SET @name = " + name + `
SET @state = CAST(DATABASEPROPERTYEX(@name, 'Status') AS nvarchar(60))
SELECT @state = state_desc FROM sys.databases WHERE name = @name
IF @state = N'ONLINE' AND EXISTS (SELECT 1 FROM sys.databases WHERE name = @name AND collation_name IS NULL AND is_auto_close_on = 0) SET @state = N'RECOVERING'
SELECT CASE WHEN @state IN (N'RECOVERING', N'RECOVERY_PENDING', N'RESTORING') THEN N'recovering' WHEN @state = N'ONLINE' THEN N'online' ELSE N'other' END`
}

func refusedWith(err error, numbers ...int32) bool {
	refused := refusalOf(err)
	return refused != nil && slices.Contains(numbers, refused.Errors[0].Number)
}

func cannotOpenDatabase(err error) bool {
	const offline, cannotOpen, cannotOpenDefault = 942, 4060, 4064
	return refusedWith(err, offline, cannotOpen, cannotOpenDefault)
}

// masterLoginDenied reports whether repeating a login to master would not help.
func masterLoginDenied(err error) bool {
	return rejectsCredentials(err) || isCredentialError(err) || cannotOpenDatabase(err) || deniesClient(err)
}

// detectRecovery examines err, the error of Search.run, if Target.DetectRecovery is set. It adds ErrRecovering if the
// database is recovering, and logs in again if the database is online.
func (s *Search) detectRecovery(ctx context.Context, key Key, err error) (*Conn, error) {
	if !s.target.DetectRecovery || !cannotOpenDatabase(err) || errors.Is(err, ErrNoPrimary) || strings.EqualFold(s.login.Database, NeutralDatabase) {
		return nil, err
	}
	online := false
	for _, f := range s.failures {
		if !cannotOpenDatabase(f.err) {
			continue
		}
		state := s.queryDatabaseState(ctx, f.address)
		if state == stateRecovering {
			return nil, fmt.Errorf("%w: %w", ErrRecovering, err)
		}
		online = online || state == stateOnline
	}
	if online && s.mayContinue() { // the recovery may have ended since the refusal
		return s.target.Search(s.login).run(ctx, key)
	}
	return nil, err
}

// logInToMaster repeats the search's login in master, for a connection that is not pooled.
func (s *Search) logInToMaster(ctx context.Context, address string) (*Conn, error) {
	at := s.targetAt(address)
	at.SkipResetCheck = true
	login := *s.login
	login.Database = NeutralDatabase
	c, _, err := dialServer(ctx, at, &login, Key{})
	return c, err
}

// queryDatabaseState returns the state of the login's database at a server. Without a response, or while
// the slot is taken by a connection that is closing, the database counts as recovering.
func (s *Search) queryDatabaseState(ctx context.Context, address string) databaseState {
	if !s.mayContinue() {
		return stateRecovering
	}
	c, err := s.logInToMaster(ctx, address)
	switch {
	case masterLoginDenied(err):
		return stateOther
	case err != nil:
		return stateRecovering
	}
	r, err := c.runBatch(ctx, roundtrip.DatabaseState, databaseStateQuery(s.login.Database))
	switch {
	case errors.Join(err, c.closeForRetry(ctx, address)) != nil:
		return stateRecovering
	case len(r.rows) != 1: // the server does not support the query
		return stateOther
	}
	return databaseState(r.rows[0])
}

// tryDatabaseState checks that the connection's own database is reported as online.
func (c *Conn) tryDatabaseState(ctx context.Context) error {
	switch r, err := c.runBatch(ctx, roundtrip.DatabaseState, databaseStateQuery(c.Answer.Database)); {
	case err != nil:
		return err
	case r.firstError != nil:
		return r.firstError
	case len(r.rows) != 1 || databaseState(r.rows[0]) != stateOnline:
		return fmt.Errorf("got %q, expected %q", r.rows, stateOnline)
	}
	return nil
}
