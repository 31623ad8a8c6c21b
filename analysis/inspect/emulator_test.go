package inspect

import (
	"errors"
	"strings"
	"testing"

	"sluice.internal/sluice.git/actors/bucket/catalogconn"
	"sluice.internal/sluice.git/analysis/readonly"
	"sluice.internal/sluice.git/analysis/storedcode"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
)

func startServer(t *testing.T) *sandbox.Server {
	t.Helper()
	server, err := sandbox.Start(sandbox.Options{Databases: []string{"db", "other"}, Logins: map[string]sandbox.Login{"sa": {}, "app": {ExecuteOnly: true}}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = server.Close() })
	return server
}

// session is a connection to the emulator.
type session struct {
	t *testing.T
	*backend.Conn
}

func dial(t *testing.T, server *sandbox.Server, user, database string) session {
	t.Helper()
	target := &backend.Target{Address: server.Addr().String(), ConnectTimeout: testwait.Timeout, CleanTimeout: testwait.Timeout, Learnt: &backend.Learnt{}}
	// TDS 7.1 needs no transaction descriptor.
	login, key := backend.Request(&tds.Login7{Version: tds.V71, UserName: user, Database: database, PacketSize: 4096}, backend.Match{})
	c, err := backend.Dial(t.Context(), target, &login, key)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Abort() })
	return session{t, c}
}

func (s session) query(q storedcode.Query) ([]string, error) {
	return catalogconn.Query(s.t.Context(), s.Conn, q)
}

// batch runs SQL outside any scope, and returns its rows, or its error's text.
func (s session) batch(sql string) string {
	s.t.Helper()
	request := tds.AppendMessage(nil, tds.PacketSQLBatch, 0, 0, 4096, tds.SQLBatch{Text: sql}.Append(nil, s.Version))
	if _, err := s.Net.Write(request); err != nil {
		s.t.Fatal(err)
	}
	response, err := tds.ReadMessage(s.Net, nil, 1<<20)
	if err != nil {
		s.t.Fatal(err)
	}
	rows, err := tds.Texts(response.Payload, s.Version, false)
	if err != nil && !errors.Is(err, tds.ErrNotScalar) {
		return err.Error()
	}
	return strings.Join(rows, ",")
}

func (s session) confirms(a Answer) bool {
	return s.batch(storedcode.Confirmation(a.Condition())+" SELECT "+readonly.Unconfirmed) == "0"
}

func TestQueryOnEmulator(t *testing.T) {
	server := startServer(t)
	inspector, client := dial(t, server, "sa", "master"), dial(t, server, "app", "db")
	if out := client.batch("CREATE TABLE t (n int) CREATE TABLE other.dbo.t (n int) CREATE TABLE tempdb.dbo.t (n int) CREATE TABLE #t (n int) CREATE TABLE ##t (n int)"); out != "" {
		t.Fatal(out)
	}
	var earlier Answer
	for _, c := range []struct {
		sql              string
		strict, ignoring State
	}{
		{"SELECT n FROM t", Empty, Empty},
		{"SELECT n FROM missing", Empty, Empty},
		{"IF 1 = 0 DELETE t", Empty, Empty},
		{"DECLARE @t TABLE (n int) INSERT @t VALUES (1)", Empty, Empty},
		{"INSERT #t VALUES (1)", NotEmpty, Empty},
		{"EXEC ('SELECT n INTO #u FROM t')", NotEmpty, Empty},
		{"INSERT t VALUES (1)", NotEmpty, NotEmpty},
		{"INSERT other.dbo.t VALUES (1)", NotEmpty, NotEmpty},
		{"INSERT tempdb.dbo.t VALUES (1)", NotEmpty, NotEmpty},
		{"INSERT ##t VALUES (1)", NotEmpty, NotEmpty},
		{"EXEC ('USE tempdb CREATE TYPE code FROM int')", NotEmpty, NotEmpty},
		{"SELECT n FROM t WITH (UPDLOCK)", NotEmpty, NotEmpty},
		{"EXEC ('SET TRANSACTION ISOLATION LEVEL SNAPSHOT SELECT n FROM t')", NotEmpty, NotEmpty},
		{"EXEC ('USE tempdb EXEC sp_getapplock ''a'', ''Shared''')", NotEmpty, NotEmpty},
		{"COMMIT", Pending, Pending},
		{"EXEC sp_getapplock 'a', 'Shared', 'Session'", NotEmpty, NotEmpty},
	} {
		client.batch("BEGIN TRAN")
		out := client.batch(c.sql)
		r, err := QueryFunc(inspector.query).readReport()
		a := r.decide(client.SPID, true)
		if strict := r.decide(client.SPID, false).State; err != nil || strict != c.strict || a.State != c.ignoring {
			t.Errorf("%s (%s): %+v, error %v; want %v, and %v without tempdb", c.sql, out, r, err, c.strict, c.ignoring)
		}
		elsewhere := a
		elsewhere.server += "2"
		if client.confirms(a) != (a.State == Empty) || client.confirms(earlier) || client.confirms(elsewhere) {
			t.Errorf("%s: wrong confirmation of %+v, after %+v", c.sql, a, earlier)
		}
		earlier = a
		client.batch("IF @@TRANCOUNT > 0 ROLLBACK")
	}
}

// replacing returns a QueryFunc that changes the text of queries.
func (s session) replacing(old, replacement string) QueryFunc {
	return func(q storedcode.Query) ([]string, error) {
		q.Text = strings.ReplaceAll(q.Text, old, replacement)
		return s.query(q)
	}
}

// The emulator has no such transactions, so the test replaces the views' rows.
func TestQueryRefusesSpecialTransactions(t *testing.T) {
	server := startServer(t)
	inspector, client := dial(t, server, "sa", "master"), dial(t, server, "app", "db")
	client.batch("BEGIN TRAN")
	const sessions = "sys.dm_tran_session_transactions"
	flags := func(values string) string {
		return "(SELECT session_id, transaction_id, f.* FROM " + sessions + ", (VALUES (" + values + ")) f (is_user_transaction, is_local, is_enlisted, is_bound))"
	}
	clerk := func(database string) string {
		return "(SELECT N'MEMORYCLERK_XTP' AS type, CONCAT(N'DB_ID_', DB_ID('" + database + "')) AS name) c"
	}
	lock := func(values string) string {
		return "(SELECT session_id AS request_session_id, 5 AS resource_database_id, N'' AS resource_subtype, 0 AS resource_associated_entity_id, f.* FROM " +
			sessions + ", (VALUES (" + values + ")) f (request_owner_type, resource_type, request_mode)) c"
	}
	for _, c := range []struct {
		view, rows string
		want       Counts
	}{
		{sessions, flags("1, 1, 0, 0"), Counts{}},
		{sessions, flags("0, 1, 0, 0"), Counts{Foreign: 1}},
		{sessions, flags("1, 0, 0, 0"), Counts{Foreign: 1}},
		{sessions, flags("1, 1, 1, 0"), Counts{Foreign: 1}},
		{sessions, flags("1, 1, 0, 1"), Counts{Foreign: 1}},
		{"sys.dm_tran_active_transactions", "(SELECT transaction_id, 4 AS transaction_type FROM " + sessions + ") c", Counts{Foreign: 1}},
		{"sys.dm_tran_active_snapshot_database_transactions", "(SELECT transaction_id, 0 AS is_snapshot FROM " + sessions + ") c", Counts{}},
		{"sys.dm_tran_locks", lock("N'TRANSACTION', N'METADATA', N'Sch-S'"), Counts{}},
		{"sys.dm_tran_locks", lock("N'CURSOR', N'METADATA', N'Sch-S'"), Counts{Locks: 1}},
		{"sys.dm_tran_locks", lock("N'TRANSACTION', N'OBJECT', N'Sch-S'"), Counts{Locks: 1}},
		{"sys.dm_tran_locks", lock("N'TRANSACTION', N'METADATA', N'Sch-M'"), Counts{Locks: 1}},
		{"sys.dm_db_xtp_transactions", sessions, Counts{MemoryOptimized: 1}},
		{"sys.dm_os_memory_clerks", clerk("db"), Counts{MemoryOptimized: 1}},
		{"sys.dm_os_memory_clerks", clerk("other"), Counts{}},
	} {
		if a, got, err := Look(inspector.replacing(c.view, c.rows), client.SPID, true); err != nil || got != c.want || a.State == Pending {
			t.Errorf("%s: %v, %+v, %v", c.rows, a.State, got, err)
		}
	}
}

func TestSelfTestOnEmulator(t *testing.T) {
	server := startServer(t)
	s, admin := dial(t, server, "app", "master"), dial(t, server, "sa", "db")
	try := func(name string, query QueryFunc, want error) {
		t.Helper()
		if _, err := query.selfTest(); !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", name, err, want)
		}
		if left := s.batch("SELECT CONCAT(@@TRANCOUNT, ' ', COUNT(*)) FROM tempdb.sys.objects"); left != "0 0" {
			t.Errorf("%s: transactions and tables left: %s", name, left)
		}
	}
	try("without the grant", s.query, ErrPermission)
	admin.batch("GRANT VIEW SERVER STATE TO app")
	admin.batch("CREATE TABLE t (n int) BEGIN TRAN INSERT t VALUES (1)")
	try("during another session's write", s.query, nil)
	try("a missing view", s.replacing("dm_tran_locks", "missing"), ErrUnsupported)
	try("an error after CREATE TABLE", s.replacing("INSERT ##", "INSERT ##missing"), ErrUnsupported)
	try("no application locks", s.replacing("APPLICATION", "OTHER"), errSelfTest)
	try("no log records", s.replacing("database_transaction_log_record_count", "0"), errSelfTest)
	try("no owned locks", s.replacing("request_owner_type", "request_type"), errSelfTest)
	try("negative IDs for ##tables", s.replacing("resource_associated_entity_id", "-1"), errSelfTest)
	try("another ID", s.replacing("CURRENT_TRANSACTION_ID()", "1"), errSelfTest)
}
