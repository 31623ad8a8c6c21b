package node_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/analysis/readonly"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/observation/readiness"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
)

var namedFindingSchema = []string{
	"CREATE PROCEDURE dbo.search @w varchar(99) AS EXEC ('SELECT n FROM goods WHERE ' + @w)",
	"CREATE PROCEDURE dbo.screen AS EXEC dbo.search 'id = 1'",
	"CREATE PROCEDURE dbo.runs @q varchar(99) AS EXEC (@q)",
	"CREATE PROCEDURE dbo.calls_list AS EXEC ('EXEC list')",
	"CREATE PROCEDURE dbo.saves AS SAVE TRAN s",
	"CREATE PROCEDURE dbo.host AS SELECT HOST_NAME()",
}

// namedFinding is requests, and the finding that they cause. The literal 4711 must not appear in the report.
type namedFinding struct {
	reason     string
	obstacle   readonly.Obstacle // with a value, the requests run in an implicit transaction
	requests   []string
	restricted bool   // the bucket's login lacks VIEW DEFINITION
	want       string // a part of the example, as findingsOf formats it
}

const savesByRequest = "a transaction manager request that sets a savepoint"

func pinFinding(r statement.Reason, request, want string) namedFinding {
	return namedFinding{reason: r.String(), requests: []string{request}, want: want}
}

func idleFinding(o readonly.Obstacle, want string, requests ...string) namedFinding {
	return namedFinding{reason: readiness.ReasonIdleTransaction, obstacle: o, requests: append(requests, "SELECT id FROM goods"), want: o.String() + "|" + want}
}

func namedFindings() []namedFinding {
	tooLong := "SELECT 1 /*" + strings.Repeat(" ", 100_000) + "*/"
	for range 4 {
		tooLong = "EXEC ('" + strings.ReplaceAll(tooLong, "'", "''") + "')"
	}
	return []namedFinding{
		pinFinding(statement.TooLong, tooLong, "|EXEC ("),
		pinFinding(statement.TempTable, "CREATE TABLE #t (a int CHECK (a > 0))", "|CREATE TABLE #t"),
		pinFinding(statement.GlobalTemp, "CREATE TABLE ##t (a int)", "|CREATE TABLE ##t"),
		pinFinding(statement.Cursor, "DECLARE c CURSOR GLOBAL FOR SELECT 4711", "|DECLARE c CURSOR"),
		pinFinding(statement.AppLock, "EXEC dbo.take '4711'", "take"),
		pinFinding(statement.ExecuteAs, "EXECUTE AS USER = 'dbo'", "|EXECUTE AS"),
		pinFinding(statement.AppRole, "EXEC sp_setapprole 'r', '4711'", "|EXEC sp_setapprole"),
		pinFinding(statement.DTC, "IF 1 = 0 EXEC sp_bindsession '4711'", "EXEC sp_bindsession"),
		pinFinding(statement.XMLDocument, "DECLARE @h int EXEC sp_xml_preparedocument @h OUT, '<a/>'", "EXEC sp_xml_preparedocument"),
		pinFinding(statement.TraceFlag, "DBCC TRACEON (4711)", "|DBCC TRACEON"),
		pinFinding(statement.IdentityInsert, "SET IDENTITY_INSERT notes ON", "|SET IDENTITY_INSERT"),
		pinFinding(statement.SetOption, "SET FIPS_FLAGGER 'FULL'", "|SET FIPS_FLAGGER"),
		pinFinding(statement.OpenKey, "OPEN MASTER KEY DECRYPTION BY PASSWORD = '4711'", "|OPEN MASTER KEY"),
		pinFinding(statement.Prepared, "DECLARE @h int EXEC sp_prepare @h OUT, NULL, N'SELECT 4711' SELECT @h", "EXEC sp_prepare"),
		pinFinding(statement.UnseenCode, "EXEC dbo.hidden", "dbo.hidden: is encrypted or hidden|"),
		pinFinding(statement.UnseenCode, "EXEC dbo.runs 'SELECT 4711'", "dynamic SQL|EXEC dbo.runs ?"),
		pinFinding(statement.NotUnderstood, "SELECT 4711 SET PARSEONLY ON", "SET PARSEONLY ON"),
		pinFinding(statement.SingleUser, "IF 1 = 0 ALTER DATABASE app1 SET SINGLE_USER", "ALTER DATABASE"),
		pinFinding(statement.RandSeed, "SELECT RAND(4711)", "|SELECT RAND(?)"),
		pinFinding(statement.SPID, "INSERT notes VALUES (@@SPID)", "|INSERT notes"),
		{reason: readiness.ReasonHostName, requests: []string{"EXEC dbo.host"}, want: "host"},
		{reason: "session_list", requests: []string{"SELECT COUNT(*) FROM sysprocesses"}, want: "|SELECT COUNT(*) FROM sysprocesses"},
		{reason: readiness.ReasonSPIDReturned, requests: []string{"SELECT @@SPID"}, want: "|SELECT @@SPID"},
		{reason: readiness.ReasonEarlierValue, requests: []string{readGoods, "SELECT @@ROWCOUNT"}, want: "|SELECT @@ROWCOUNT"},
		{reason: readiness.ReasonUnread, restricted: true, requests: []string{"EXEC dbo.list"}, want: "dbo.list|"},
		{reason: readiness.ReasonUnread, requests: []string{"EXEC dbo.list"}, want: "dbo.list|"},

		idleFinding(readonly.Writes, "UPDATE goods SET n = ?", readGoods, "UPDATE goods SET n = 4711"),
		idleFinding(readonly.LockHint, "SELECT id FROM dbo.reserved", readGoods, "SELECT id FROM dbo.reserved"),
		idleFinding(readonly.OtherStatement, "EXEC sp_lock", readGoods, "EXEC sp_lock"),
		idleFinding(readonly.Remote, "IF ? = ? SELECT n FROM s.d.dbo.t", readGoods, "IF 1 = 0 SELECT n FROM s.d.dbo.t"),
		idleFinding(readonly.SessionID, "SELECT @@SPID", "UPDATE goods SET n = 4711", "SELECT @@SPID"),
		idleFinding(readonly.TransactionID, "SELECT CURRENT_TRANSACTION_ID()", readGoods, "SELECT CURRENT_TRANSACTION_ID()"),
		idleFinding(readonly.Nested, "EXEC dbo.saves", readGoods, "EXEC dbo.saves"),
		idleFinding(readonly.Nested, "SAVE TRANSACTION", readGoods, savesByRequest),
		idleFinding(readonly.Isolation, "SET TRAN ISOLATION", readGoods, "SET TRAN ISOLATION LEVEL SERIALIZABLE"),
		idleFinding(readonly.UnreadableCode, "EXEC dbo.calls_list", readGoods, "EXEC dbo.calls_list"),
		idleFinding(readonly.DynamicSQL, "EXEC dbo.search ?", readGoods, "EXEC dbo.search 'id = 4711'"),
		idleFinding(readonly.DynamicSQL, "EXEC dbo.screen /* in dbo.search */", readGoods, "EXEC dbo.screen"),
		idleFinding(readonly.NotDeferred, "SET IMPLICIT_TRANSACTIONS OFF BEGIN TRAN", "SET IMPLICIT_TRANSACTIONS OFF BEGIN TRAN"),
	}
}

func TestEveryPinReasonHasANamedFinding(t *testing.T) {
	t.Parallel()
	exempt := statement.SetOf(
		statement.BulkLoad, statement.Transaction, statement.SessionContext, statement.SessionContextReadOnly, statement.OLEObject, // never reported
		statement.OutOfStep, statement.ServerState, statement.SessionPooling, // the server or the configuration causes these
	)
	for r := statement.NoReason + 1; r.String() != "unknown"; r++ {
		if !exempt.Has(r) && !slices.ContainsFunc(namedFindings(), func(f namedFinding) bool { return f.reason == r.String() }) {
			t.Errorf("namedFindings lacks %v", r)
		}
	}
}

func TestReportNamesTheStatementOfEveryFinding(t *testing.T) {
	t.Parallel()
	for _, f := range namedFindings() {
		t.Run(f.reason+" "+f.want, nodetest.Virtual(func(t *testing.T) {
			s := nodetest.Server(t, sandbox.Options{Logins: map[string]sandbox.Login{
				nodetest.User: {Password: nodetest.Password}, executeOnly: {Password: nodetest.Password, ExecuteOnly: true},
			}})
			c := nodetest.Config(nodetest.Bucket("bucket-001", s, 40, "app1"))
			c.Proxy.Pooling = configs.PoolingObserve
			c.Proxy.MARSMemory = 0 // so that long requests are streamed
			if f.reason != readiness.ReasonUnread || f.restricted {
				bucketLogin(c)
			}
			if f.restricted {
				c.Buckets[0].Username = executeOnly
			}
			n := nodetest.Start(t, c)
			mustExec(t, nodetest.Conn(t, nodetest.DSN(s.Addr(), "app1")), slices.Concat(habitSchema, namedFindingSchema)...)
			s.BackdateProcedures(time.Hour)
			f.run(t, n)
			var got string
			defer func() { t.Log("the findings are:", got) }()
			nodetest.Eventually(t, "the report names the statement", func() bool {
				all := findingsOf(fetchReport(t, n, ""), "erp")
				got = strings.Join(all, "\n")
				return slices.ContainsFunc(all, func(text string) bool { return strings.HasPrefix(text, f.reason+":") && strings.Contains(text, f.want) })
			})
			if strings.Contains(got, "4711") {
				t.Error("the report has a literal")
			}
		}))
	}
}

// run sends the requests. It ignores their errors, because the embedded server lacks some of the statements.
func (f namedFinding) run(t *testing.T, n *nodetest.Node) {
	t.Helper()
	c := &habitClient{dialObserved(t, n, tds.Login7{AppName: "erp"}), n}
	if f.obstacle != readonly.None {
		c.answered(c.Batch(implicitOn, 0))
	}
	for _, text := range f.requests {
		if text == savesByRequest {
			c.answered(c.TransMgr(tds.TransMgr{Type: tds.TMSave, Name: "s"}))
		} else if _, err := c.Query(text); err != nil {
			t.Fatal(err)
		}
	}
}
