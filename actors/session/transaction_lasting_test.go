package session

import (
	"slices"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// sharedBackend is a client whose only backend is taken by another client after each of its requests.
type sharedBackend struct {
	t                *testing.T
	n                *node
	c, other, direct *tdstest.Client
}

func newSharedBackend(t *testing.T) sharedBackend {
	t.Helper()
	n, srv, _ := startPrepared(t, 1, withHold(time.Microsecond))
	direct := connectDirectly(t, srv)
	runSteps(t, direct, "CREATE TABLE orders (id int IDENTITY(7, 1), n int) CREATE TABLE lines (orderid int) CREATE TABLE alerts (n int)",
		"CREATE TABLE notes (n int, orderid int DEFAULT @@IDENTITY)",
		"CREATE TABLE codes (id int IDENTITY(50, 1), n int PRIMARY KEY) ALTER TABLE codes REBUILD WITH (IGNORE_DUP_KEY = ON) INSERT codes VALUES (1)",
		"CREATE PROCEDURE add_order @n int = 1 AS SET NOCOUNT ON IF @n > 0 INSERT orders VALUES (@n)",
		"CREATE PROCEDURE check_stock @n int = 1 AS SET NOCOUNT ON IF @n < 0 INSERT alerts VALUES (@n)",
		"CREATE PROCEDURE hidden WITH ENCRYPTION AS SELECT CONCAT(@@IDENTITY, '') AS v",
		"CREATE VIEW new_order AS SELECT id FROM orders WHERE id = @@IDENTITY",
		"CREATE VIEW outer_order AS SELECT id FROM new_order",
		"CREATE VIEW scoped_order AS SELECT id FROM orders WHERE id = SCOPE_IDENTITY()",
		"CREATE FUNCTION last_id() RETURNS int AS BEGIN RETURN @@IDENTITY END",
		"CREATE VIEW cursor_state AS SELECT @@FETCH_STATUS AS v",
		"CREATE FUNCTION fetch_state() RETURNS int AS BEGIN RETURN @@FETCH_STATUS END",
		"CREATE PROCEDURE walk @n int = 1 AS IF @n > 0 BEGIN "+fetchNothing+" END")
	return sharedBackend{t, n, n.connect(credentials()), n.connect(credentials()), direct}
}

// run sends batches that may fail.
func (s sharedBackend) run(steps ...string) {
	s.t.Helper()
	for _, step := range steps {
		if _, err := s.c.Query(step); err != nil {
			s.t.Fatal(err)
		}
		if got := mustValueOrLost(s.t, s.other, "SELECT CONCAT(@@IDENTITY, '/', @@FETCH_STATUS) AS v"); got != "/0" {
			s.t.Errorf("after %s, another client reads %s", step, got)
		}
	}
}

const (
	fetchNothing = "DECLARE @v int DECLARE c CURSOR FOR SELECT 1 WHERE 1 = 0 OPEN c FETCH c INTO @v CLOSE c DEALLOCATE c"
	fetchRow     = "DECLARE @v int DECLARE c CURSOR FOR SELECT 1 OPEN c FETCH c INTO @v CLOSE c DEALLOCATE c"
	// saveAllValues is the query that follows a call of unknown code.
	saveAllValues = "SELECT CONCAT(@@ROWCOUNT, '|', SCOPE_IDENTITY(), '|', @@IDENTITY, '|', @@FETCH_STATUS, '|', @@CURSOR_ROWS)"
	readIdentity  = " SELECT CONCAT(@@IDENTITY, '') AS v"
	readCursor    = " SELECT CONCAT(@@FETCH_STATUS, '/', @@CURSOR_ROWS) AS v"
)

// losesIdentity are requests after which @@IDENTITY is 7, but might also be NULL as far as the node can know.
var losesIdentity = []string{"EXEC add_order", "EXEC check_stock"}

func TestLastingValuesAreExactOrRefused(t *testing.T) {
	t.Parallel()
	const insert = "INSERT orders VALUES (1)"
	for name, tt := range map[string]struct {
		steps      []string
		read, want string
	}{
		"call that inserts nothing":  {[]string{"EXEC add_order"}, "EXEC check_stock" + readIdentity, "7"},
		"unreadable code":            {[]string{"EXEC add_order"}, "EXEC hidden", "7"},
		"view":                       {[]string{insert}, "SELECT id FROM new_order", "7"},
		"view of a view":             {[]string{insert}, "SELECT id FROM outer_order", "7"},
		"view of the scope":          {[]string{insert}, "SELECT id FROM scoped_order", "7"},
		"function":                   {[]string{insert}, "SELECT dbo.last_id() AS v", "7"},
		"default":                    {[]string{insert, "INSERT notes (n) VALUES (1)"}, "SELECT orderid FROM notes", "7"},
		"table without an identity":  {[]string{insert, "INSERT alerts VALUES (1)"}, readIdentities, "/"},
		"after an ignored insert":    {[]string{insert, "INSERT codes VALUES (1)"}, readIdentities, "51/51"},
		"after a failed insert":      {[]string{insert, "INSERT orders VALUES (1 / 0)"}, readIdentities, lost},
		"lost, then generated":       {losesIdentity, "EXEC add_order" + readIdentity, "8"},
		"lost, then not generated":   {losesIdentity, "EXEC add_order 0" + readIdentity, lost},
		"lost, as a number":          {losesIdentity, "EXEC add_order 0 SELECT @@IDENTITY AS v", lost},
		"lost, then not read":        {losesIdentity, "EXEC add_order 0 IF 1 = 0 PRINT @@IDENTITY SELECT 1 AS v", "1"},
		"lost, in unreadable code":   {losesIdentity, "EXEC hidden", lost},
		"lost, in a view":            {losesIdentity, "SELECT id FROM new_order", lost},
		"no row fetched":             {[]string{fetchNothing}, readCursor, "-1/0"},
		"row fetched":                {[]string{fetchNothing, fetchRow}, readCursor, "0/0"},
		"fetched by a procedure":     {[]string{"EXEC walk"}, readCursor, "-1/0"},
		"skipped fetch":              {[]string{fetchNothing}, "EXEC walk 0" + readCursor, "-1/0"},
		"skipped fetch, first read":  {[]string{fetchNothing, "EXEC walk 0"}, readCursor, lost},
		"skipped fetch, a reader":    {[]string{readCursor, fetchNothing, "EXEC walk 0"}, readCursor, "-1/0"},
		"fetch status in a view":     {[]string{fetchNothing}, "SELECT v FROM cursor_state", "-1"},
		"fetch status in a function": {[]string{fetchNothing}, "SELECT dbo.fetch_state() AS v", "-1"},
		"skipped fetch, in a view":   {[]string{fetchNothing, "EXEC walk 0"}, "SELECT v FROM cursor_state", lost},
		"paging is no fetch":         {[]string{fetchNothing, "SELECT n FROM alerts ORDER BY n OFFSET 0 ROWS FETCH NEXT 1 ROWS ONLY"}, readCursor, "-1/0"},
		"fetch status with identity": {[]string{insert, fetchNothing}, "SELECT CONCAT(@@FETCH_STATUS, '/', SCOPE_IDENTITY()) AS v", "-1/7"},
		"length of a string": {
			[]string{"DECLARE @v nvarchar(30) = N'a' EXEC sp_set_session_context 'k', @v"},
			"SELECT SQL_VARIANT_PROPERTY(SESSION_CONTEXT(N'k'), 'MaxLength') AS v", "60",
		},
		"length of a parameter": {
			[]string{"EXEC sp_executesql N'EXEC sp_set_session_context ''k'', @v', N'@v varchar(30)', 'a'"},
			"SELECT SQL_VARIANT_PROPERTY(SESSION_CONTEXT(N'k'), 'MaxLength') AS v", "30",
		},
	} {
		t.Run(name, virtual(func(t *testing.T) {
			s := newSharedBackend(t)
			s.run(tt.steps...)
			if got := mustValueOrLost(t, s.c, tt.read); got != tt.want {
				t.Errorf("got %s, want %s", got, tt.want)
			}
			query(t, s.c, "SELECT 1 AS a")
		}))
	}
}

// A lost identity value is not stored, and the application's values are kept from then on.
func TestLostIdentityIsNotStored(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		const store = "EXEC check_stock INSERT lines VALUES (@@IDENTITY)"
		s := newSharedBackend(t)
		s.run(losesIdentity...)
		query(t, s.c, "BEGIN TRAN UPDATE orders SET n = 2")
		if r, err := s.c.Query(store); err != nil || !slices.Contains(errorNumbers(r), int32(refusal.ValueLost)) {
			t.Errorf("errors %v, %v", errorNumbers(r), err)
		}
		if r, err := s.c.Query("COMMIT"); err == nil && r.Err() == nil {
			t.Error("the rest of the transaction was committed")
		}
		s.c = s.n.connect(credentials())
		s.run(losesIdentity...)
		query(t, s.c, store)
		if got := queryScalar(t, s.direct, "SELECT CONCAT(COUNT(*), '/', MAX(orderid)) AS v FROM lines"); got != "1/8" {
			t.Errorf("the count of lines and their order are %s, want 1/8", got)
		}
	})
}

// A request that compares a lost identity value, or stores it as text, gets an error, unless it generates a value first.
func TestLostIdentityIsNotCompared(t *testing.T) {
	t.Parallel()
	const compare = " UPDATE orders SET n = 2 WHERE id = @@IDENTITY"
	for text, want := range map[string]string{
		"EXEC add_order 0" + compare:                                  lost,
		"EXEC add_order 0 EXEC ('" + compare + "')":                   lost,
		"EXEC add_order 0 UPDATE orders SET n = LEN(STR(@@IDENTITY))": lost,
		"EXEC add_order" + compare:                                    "8",
	} {
		for _, rpc := range []bool{false, true} {
			t.Run("", virtual(func(t *testing.T) {
				s := newSharedBackend(t)
				s.run(losesIdentity...)
				send := s.c.Query
				if rpc {
					send = func(text string) (tdstest.Response, error) {
						if err := s.c.RPC(tds.RPCHeader{ProcID: tds.ProcExecuteSQL}, textParam(nil, "", text), 0); err != nil {
							t.Fatal(err)
						}
						return s.c.Read()
					}
				}
				r, err := send(text)
				if err != nil {
					t.Fatal(err)
				}
				changed := queryScalar(t, s.direct, "SELECT CONCAT(MAX(id), '') AS v FROM orders WHERE n <> 1")
				if slices.Contains(errorNumbers(r), int32(refusal.ValueLost)) {
					changed += lost
				}
				if changed != want {
					t.Errorf("%s, as an RPC %v: got %q, want %q", text, rpc, changed, want)
				}
			}))
		}
	}
}

// A comparison with the placeholder in stored code cannot be noticed, so an application that has run with one keeps its values.
func TestPlaceholderIsUsedOncePerApplication(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		s := newSharedBackend(t)
		s.run(losesIdentity...)
		s.run("EXEC add_order" + readIdentity)
		s.c = s.n.connect(credentials())
		s.run(losesIdentity...)
		if got := queryScalar(t, s.c, "EXEC check_stock SELECT CASE WHEN @@IDENTITY = 9 THEN 'equal' ELSE 'other' END AS v"); got != "equal" {
			t.Errorf("the comparison is %s", got)
		}
	})
}

// The first read after an ignored insert gets an error, because a server may keep the earlier value, which the node has not
// restored. The embedded server does not keep it.
func TestIdentityAfterAnIgnoredInsert(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		s := newSharedBackend(t)
		for _, want := range []string{lost, "52"} {
			s.run("INSERT orders VALUES (1)")
			if got := mustValueOrLost(t, s.c, "INSERT codes VALUES (1)"+readIdentity); got != want {
				t.Errorf("got %s, want %s", got, want)
			}
			s.c, s.other = s.n.connect(credentials()), s.n.connect(credentials())
		}
	})
}

// An option that the client has not set may be a default of the database. A SET of it would override the next database's.
func TestDatabaseDefaultsAreNotRestored(t *testing.T) {
	t.Parallel()
	t.Run("change by a SET", virtual(func(t *testing.T) { testDatabaseDefaults(t, "SET NOCOUNT ON", false) }))
	t.Run("unexplained change", virtual(func(t *testing.T) { testDatabaseDefaults(t, "PRINT 1", true) }))
}

// testDatabaseDefaults runs a batch after which the server reports other options. readsAll means that all of them are
// restored until the next USE.
func testDatabaseDefaults(t *testing.T, first string, readsAll bool) {
	t.Helper()
	srv := newServer(t, resettingServer(func(c *tdstest.ServerConn, _ tds.Message, text string) error {
		var b []byte
		switch {
		case strings.Contains(text, statement.ReadBack):
			return c.Reply(textResponse("512|2147483647|-1|7|mdy|2|us_english|db")(c))
		case text == first, strings.Contains(text, "NOCOUNT ON"): // a setup batch is reported too
			b = stateToken(1, true, 0, 4)
		case strings.HasPrefix(text, "USE "):
			b = tds.EnvChange{Type: tds.EnvDatabase, New: "other", Old: "db"}.Append(b)
		}
		return c.Reply(tds.Done{}.Append(b, c.Version))
	}))
	n := startNode(t, srv.Addr(), transactionPooled(1))
	c, other := n.connect(credentials()), n.connect(credentials())
	query(t, c, first)
	for _, step := range []struct {
		text     string
		restores bool
	}{{"SELECT 1", readsAll}, {"SELECT 1", readsAll}, {"USE other", false}, {"SELECT 2", false}} {
		query(t, other, "SELECT 0")
		before := len(batches(t, srv, tds.V74))
		query(t, c, step.text)
		sent := strings.Join(batches(t, srv, tds.V74)[before:], "\n")
		if strings.Contains(sent, "ARITHABORT") != step.restores || !strings.Contains(sent, "NOCOUNT") {
			t.Errorf("for %s, the server got %q", step.text, sent)
		}
	}
}

// A reset is not known to drop a temporary key, so its connection is not reused.
func TestTemporaryKeyClosesItsBackend(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		srv := newServer(t, resettingServer(func(c *tdstest.ServerConn, _ tds.Message, _ string) error {
			return c.Reply(tds.Done{}.Append(nil, c.Version))
		}))
		n := startNode(t, srv.Addr(), transactionPooled(1))
		c, next := n.connect(credentials()), n.connect(credentials())
		query(t, c, "CREATE SYMMETRIC KEY #k WITH ALGORITHM = AES_256 ENCRYPTION BY PASSWORD = 'p'")
		_ = c.Close()
		query(t, next, "SELECT 1")
		if logins := len(received(srv, tds.PacketLogin7)); logins != 2 {
			t.Errorf("%d logins, want 2", logins)
		}
	})
}
