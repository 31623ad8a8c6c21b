package session

import (
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/actors/session/internal/unserved"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

const (
	dayFirstAndRead = "SET DATEFORMAT dmy; " + readStock
	dayFirst        = "MONTH(CAST('03/04/2027' AS datetime)) = 4"
	mayBeDayFirst   = "IF 1 = 1 " + dayFirstAndRead // only a server can tell what this leaves
	declareCursor   = "DECLARE c CURSOR FOR " + readStock + " "
)

// stateProcedures maps the names of procedures to their bodies.
var stateProcedures = map[string]string{
	"set_user":      "SET CONTEXT_INFO 0x01",
	"add_as_user":   "SET CONTEXT_INFO 0x01 " + addStock,
	"compute_user":  "DECLARE @u varbinary(4) SET @u = CAST(7 AS varbinary(4)) SET CONTEXT_INFO @u",
	"set_key":       "EXEC sp_set_session_context N'user', 7 " + addStock,
	"brief_context": "SET CONTEXT_INFO 0x07 " + addStock + " SET CONTEXT_INFO 0x",
	"scoped_state":  "SET NOCOUNT ON SET DATEFORMAT dmy SELECT n INTO #t FROM stock " + addStock,
	"own_cursor":    declareCursor + addStock + " DEALLOCATE c",
	"guarded_exit":  declareCursor + addStock + " IF @@ERROR <> 0 RETURN DEALLOCATE c",
	"dynamic_query": "DECLARE @q nvarchar(99) SELECT @q = 'SELECT 1' FROM stock EXEC (@q)",
}

// startWithProcedures returns a node that has read stateProcedures.
func startWithProcedures(t *testing.T, change ...func(*setup)) skipping {
	t.Helper()
	s := startSkipping(t, change...)
	for name, body := range stateProcedures {
		query(t, s.direct, "CREATE PROCEDURE "+name+" AS "+body)
	}
	testwait.Pause(t.Context(), 50*time.Millisecond) // as in startSkipping
	c := s.connect(credentials())
	query(t, c, "BEGIN TRAN EXEC add_stock")
	for name := range stateProcedures {
		query(t, c, "EXEC "+name)
	}
	query(t, c, "ROLLBACK")
	_ = c.Close()
	return s
}

// commitAfterSkip commits after a skipped request, and checks whether the client can write afterwards.
func (s skipping) commitAfterSkip(c *tdstest.Client, m manualCommit, lostState bool) {
	s.t.Helper()
	m.sendCommit(s.t, c)
	if _, err := c.Read(); err != nil {
		s.t.Fatal(err)
	}
	if !lostState {
		s.pause(c) // a skipped read outlasts the commit
		s.expectNextTransaction(c, m)
		return
	}
	m.end(s.t, c, tds.TMRollback)
	expectRefused(s.t, c, addStock, "a skipped request was to change session state")
	s.expectStored(0)
}

func TestMarkOutlastsACommitOnlyIfKnownStateIsLost(t *testing.T) {
	t.Parallel()
	const variable = "DECLARE @q nvarchar(99), @t sysname SELECT @t = 'stock' FROM stock "
	for name, tc := range map[string]struct {
		before, skipped string
		lost            bool
		kept            string // a condition that shows the options of the skipped batch
	}{
		"date format":                 {skipped: dayFirstAndRead, kept: dayFirst},
		"conditional option":          {skipped: mayBeDayFirst, lost: true},
		"first NOCOUNT":               {skipped: "SET NOCOUNT ON EXEC add_stock", kept: "@@OPTIONS & 512 = 512"},
		"option and unread code":      {skipped: "SET NOCOUNT ON EXEC missing", kept: "@@OPTIONS & 512 = 512"},
		"option and dynamic SQL":      {skipped: variable + "SET DATEFORMAT dmy EXEC (@t)", kept: dayFirst},
		"option back to its default":  {before: "SET DATEFORMAT dmy", skipped: "SET DATEFORMAT mdy " + readStock, kept: "NOT " + dayFirst},
		"NOCOUNT off":                 {before: "SET NOCOUNT ON", skipped: "SET NOCOUNT OFF " + addStock, kept: "@@OPTIONS & 512 = 0"},
		"language":                    {skipped: "SET LANGUAGE german " + readStock, kept: "@@LANGUAGE = 'Deutsch'"},
		"date format, then language":  {skipped: "SET DATEFORMAT dmy SET LANGUAGE us_english " + readStock, kept: dayFirst},
		"first day, then language":    {skipped: "SET DATEFIRST 3 SET LANGUAGE german " + readStock, kept: "@@DATEFIRST = 3 AND @@LANGUAGE = 'Deutsch'"},
		"option in TRY":               {skipped: "BEGIN TRY " + dayFirstAndRead + " END TRY BEGIN CATCH END CATCH", kept: dayFirst},
		"option in a conditional TRY": {skipped: "IF @@ERROR = 0 BEGIN TRY " + dayFirstAndRead + " END TRY BEGIN CATCH END CATCH", lost: true},
		"option in CATCH":             {skipped: "BEGIN TRY " + readStock + " END TRY BEGIN CATCH SET DATEFORMAT dmy END CATCH", lost: true},
		"USE":                         {skipped: "USE master SELECT 1", lost: true},
		"procedure's context":         {skipped: "EXEC set_user", lost: true},
		"computed context":            {skipped: "EXEC compute_user", lost: true},
		"context in a literal":        {skipped: "EXEC sp_executesql N'SET CONTEXT_INFO 0x01'", kept: "SUBSTRING(CONTEXT_INFO(), 1, 1) = 0x01"},
		"session context":             {skipped: "EXEC sp_set_session_context 'user', 1", lost: true},
		"temporary table":             {skipped: "SELECT n INTO #t FROM stock"},
		"replaced temporary table":    {skipped: "IF EXISTS (SELECT 1) DROP TABLE #t CREATE TABLE #t (n int)"},
		"global temporary table":      {skipped: "CREATE TABLE ##t (n int)"},
		"cursor":                      {skipped: declareCursor + "OPEN c"},
		"application lock":            {skipped: "EXEC sp_getapplock 'a', 'Exclusive', 'Session'"},
		"key of a procedure":          {skipped: "EXEC set_key", lost: true},
		"IDENTITY_INSERT":             {skipped: "SET IDENTITY_INSERT stock ON " + addStock, lost: true},

		"write":                          {skipped: addStock},
		"write of @@SPID":                {skipped: "INSERT stock VALUES (@@SPID)"},
		"unread procedure":               {skipped: "EXEC missing"},
		"dynamic SQL":                    {skipped: variable + "EXEC (@t)"},
		"dynamic SQL in a procedure":     {skipped: "EXEC dynamic_query"},
		"dynamic SQL with own state":     {skipped: "EXEC ('SET DATEFORMAT dmy CREATE TABLE #t (n int) " + addStock + "')"},
		"dynamic table name":             {skipped: variable + "SET @q = 'SELECT n INTO ' + @t + ' FROM stock' EXEC (@q)"},
		"dynamic cursor":                 {skipped: variable + "EXEC ('DECLARE c CURSOR FOR SELECT n FROM ' + @t) OPEN c DEALLOCATE c"},
		"state of a procedure":           {skipped: "EXEC scoped_state"},
		"cursor of a procedure":          {skipped: "EXEC own_cursor"},
		"the same, with a RETURN":        {skipped: "EXEC guarded_exit"},
		"dropped table":                  {skipped: "SELECT n INTO #t FROM stock DROP TABLE #t"},
		"dropped table around a call":    {skipped: "CREATE TABLE #t (n int) EXEC add_stock EXEC missing DROP TABLE #t"},
		"dropped table in TRY":           {skipped: "BEGIN TRY CREATE TABLE #t (n int) DROP TABLE #t END TRY BEGIN CATCH END CATCH"},
		"dropped table after a RETURN":   {skipped: "CREATE TABLE #t (n int) IF @@ERROR <> 0 RETURN DROP TABLE #t"},
		"deallocated cursor":             {skipped: declareCursor + "OPEN c CLOSE c DEALLOCATE c"},
		"repeated NOCOUNT":               {before: "SET NOCOUNT ON", skipped: "SET NOCOUNT ON EXEC add_stock"},
		"default option":                 {skipped: "SET NOCOUNT OFF SET DATEFORMAT mdy " + addStock},
		"NOCOUNT on and off":             {skipped: "SET NOCOUNT ON " + addStock + " SET NOCOUNT OFF"},
		"FMTONLY on and off":             {skipped: "SET FMTONLY ON " + readStock + " SET FMTONLY OFF"},
		"ROWCOUNT and back":              {skipped: "SET ROWCOUNT 1 " + addStock + " SET ROWCOUNT 0"},
		"LOCK_TIMEOUT and back":          {skipped: "SET LOCK_TIMEOUT 5 " + addStock + " SET LOCK_TIMEOUT -1"},
		"isolation level and back":       {skipped: "SET TRANSACTION ISOLATION LEVEL SERIALIZABLE " + addStock + " SET TRANSACTION ISOLATION LEVEL READ COMMITTED"},
		"IDENTITY_INSERT on and off":     {skipped: "SET IDENTITY_INSERT stock ON " + addStock + " SET IDENTITY_INSERT stock OFF"},
		"IDENTITY_INSERT, already off":   {skipped: "SET IDENTITY_INSERT stock OFF " + addStock},
		"context that is already stored": {before: "EXEC set_user", skipped: "EXEC add_as_user"},
		"key that is already stored":     {before: "EXEC sp_set_session_context N'user', 7", skipped: "EXEC set_key"},
		"context that is cleared":        {skipped: "EXEC brief_context"},
		"NOCOUNT around a RETURN":        {skipped: "SET NOCOUNT ON " + addStock + " IF @@ERROR <> 0 RETURN SET NOCOUNT OFF"},
		"conditional table":              {skipped: "IF 1 = 0 SELECT n INTO ##t FROM stock " + addStock},
		"alias of the language":          {skipped: "SET LANGUAGE english SET DATEFORMAT mdy " + addStock},
		"current database":               {skipped: "USE " + strings.ToUpper(credentials().Login.Database) + " " + addStock},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			for mode, m := range pausable {
				t.Run(mode, virtual(func(t *testing.T) {
					s := startWithProcedures(t)
					c := m.connect(t, s.node)
					if tc.before != "" {
						query(t, c, tc.before)
						m.end(t, c, tds.TMCommit)
					}
					s.timeOut(c, tc.skipped)
					s.commitAfterSkip(c, m, tc.lost)
					if tc.kept != "" {
						expectTrue(t, c, tc.kept)
					}
				}))
			}
		})
	}
}

func TestSkippedBrowseKeepsItsOptions(t *testing.T) {
	t.Parallel()
	for mode, m := range pausable {
		t.Run(mode, virtual(func(t *testing.T) {
			s := startSkipping(t)
			c := m.connect(t, s.node)
			s.timeOut(c, "SET NOCOUNT ON SET LOCK_TIMEOUT 5 SET TRANSACTION ISOLATION LEVEL READ UNCOMMITTED "+readStock)
			s.commitAfterSkip(c, m, false)
			expectTrue(t, c, "@@LOCK_TIMEOUT = 5 AND @@OPTIONS & 512 = 512")
		}))
	}
}

// The program wants to undo only a part, and would store the rest of its work alone.
func TestFailedRollbackToASavepointKeepsTheMark(t *testing.T) {
	t.Parallel()
	for mode, m := range pausable {
		t.Run(mode, virtual(func(t *testing.T) {
			s := startSkipping(t)
			c := m.connect(t, s.node)
			query(t, c, readStock)
			s.timeOut(c, "SAVE TRAN part "+addStock)
			query(t, c, "SET XACT_ABORT ON")
			if r, err := c.Query("ROLLBACK TRAN part"); err != nil || r.Err() == nil {
				t.Fatalf("the rollback to a skipped savepoint returned %v, %v", err, r.Err())
			}
			expectRefused(t, c, addStock, "skipped request")
			s.expectStored(0)
		}))
	}
}

func TestCommitAfterASkippedRPC(t *testing.T) {
	t.Parallel()
	prepare := func(text string) []byte { return intParam(prepareParams("", text), 1) }
	cursor := func(text string) []byte {
		return textParam(append(tds.ParamHeader{Status: tds.ParamByRef, Type: intN}.Append(nil), 0), "", text)
	}
	for name, tc := range map[string]struct {
		header tds.RPCHeader
		params []byte
		lost   bool
	}{
		"procedure's context":  {tds.RPCHeader{Name: "set_user"}, nil, true},
		"prepared context":     {tds.RPCHeader{ProcID: tds.ProcPrepare}, prepare("EXEC add_as_user"), true},
		"reset":                {tds.RPCHeader{Name: "sp_reset_connection"}, nil, true},
		"state of a procedure": {tds.RPCHeader{Name: "scoped_state"}, nil, false},
		"state of a statement": {tds.RPCHeader{ProcID: tds.ProcExecuteSQL}, textParam(nil, "", "SET DATEFORMAT dmy "+addStock), false},
		"prepared option":      {tds.RPCHeader{ProcID: tds.ProcPrepare}, prepare("SET DATEFORMAT dmy " + addStock), false},
		"API cursor":           {tds.RPCHeader{ProcID: tds.ProcCursorOpen}, cursor("EXEC add_stock"), false},
		"prepared API cursor":  {tds.RPCHeader{ProcID: tds.ProcCursorPrepare}, prepare("EXEC add_stock"), false},
	} {
		t.Run(name, virtual(func(t *testing.T) {
			s, m := startWithProcedures(t), pausable["implicit 7.1"]
			c := m.connect(t, s.node)
			s.timeOutInPause(c, func() error { return c.RPC(tc.header, tc.params, 0) })
			s.commitAfterSkip(c, m, tc.lost)
		}))
	}
}

func TestSkippedRPCSetsAKeyFromItsParameter(t *testing.T) {
	t.Parallel()
	for name, user := range map[string]int32{"same": 7, "other": 8} {
		t.Run(name, virtual(func(t *testing.T) {
			s, m := startSkipping(t), pausable["implicit 7.1"]
			s.setIgnoresErrors(true)
			query(t, s.direct, "CREATE PROCEDURE enter @user int AS EXEC sp_set_session_context N'user', @user")
			testwait.Pause(t.Context(), 50*time.Millisecond) // as in startSkipping
			c := m.connect(t, s.node)
			query(t, c, "EXEC enter 7")
			m.end(t, c, tds.TMCommit)
			s.timeOutInPause(c, func() error { return c.RPC(tds.RPCHeader{Name: "enter"}, intParam(nil, user), 0) })
			s.commitAfterSkip(c, m, user != 7)
		}))
	}
}

func TestLostStateIsKnownWheneverItsProcedureIsRead(t *testing.T) {
	t.Parallel()
	for name, read := range map[string]bool{"read": true, "unread": false} {
		t.Run(name, virtual(func(t *testing.T) {
			s, m := startSkipping(t), pausable["implicit 7.1"]
			s.setIgnoresErrors(true)
			query(t, s.direct, "CREATE PROCEDURE add_as_user AS "+stateProcedures["add_as_user"])
			testwait.Pause(t.Context(), 50*time.Millisecond) // as in startSkipping
			c, other := m.connect(t, s.node), s.connect(credentials())
			query(t, other, "BEGIN TRAN "+holdingQuery) // a pause does not stop this transaction
			s.timeOutInPause(c, func() error {
				err := c.Batch("EXEC add_as_user", 0)
				testwait.Pause(t.Context(), time.Second)
				if read {
					query(t, other, "EXEC add_as_user")
				}
				query(t, other, "ROLLBACK")
				return err
			})
			s.commitAfterSkip(c, m, true)
		}))
	}
}

func TestSkippedImplicitTransactionsTakesEffectAndKeepsTheClient(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		s, m := startWithProcedures(t), pausable["implicit 7.1"]
		c := manualCommit{version: m.version, begin: "SELECT 1"}.connect(t, s.node)
		s.timeOut(c, m.begin+" "+addStock)
		s.commitAfterSkip(c, m, false)
	})
}

func TestSkippedEndOfStateThatTheClientHas(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		before, skipped string
		lost            bool
	}{
		"IDENTITY_INSERT": {"SET IDENTITY_INSERT stock ON", addStock + " SET IDENTITY_INSERT stock OFF", true},
		"temporary table": {"CREATE TABLE #t (n int)", "DROP TABLE #t", false},
	} {
		t.Run(name, virtual(func(t *testing.T) {
			s, m := startWithProcedures(t), pausable["implicit 7.1"]
			c := manualCommit{version: m.version, begin: tc.before}.connect(t, s.node)
			query(t, c, m.begin)
			s.timeOutPaused(c, tc.skipped)
			s.commitAfterSkip(c, m, tc.lost)
		}))
	}
}

func TestLostStateThatIsSilencedKeepsTheClient(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		s := startWithProcedures(t, func(o *setup) { o.transaction.Silenced = statement.SetOf(statement.TempTable) })
		m := pausable["implicit 7.1"]
		c := m.connect(t, s.node)
		s.timeOut(c, "SELECT n INTO #t FROM stock")
		s.commitAfterSkip(c, m, false)
	})
}

func TestStateIsLostInATransactionThatIsAlreadyIncomplete(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		ignoresErrors bool
		skip          func(skipping, *tdstest.Client, string)
		text          string
		lost          bool
	}{
		"timeout":                 {true, skipping.timeOut, mayBeDayFirst, true},
		"timeout at the server":   {true, skipping.timeOutAtServer, mayBeDayFirst, true},
		"timeout without the key": {false, skipping.timeOut, mayBeDayFirst, true},
		"lone SET without it":     {false, skipping.timeOut, "SET DATEFORMAT dmy", false},
		"lone SET that applies":   {true, skipping.timeOut, "SET DATEFORMAT dmy", false},
		"read":                    {true, skipping.timeOut, readStock, false},
		"read without the key":    {false, skipping.timeOut, readStock, false},
		"quick cancel": {true, func(s skipping, c *tdstest.Client, text string) {
			s.cancelAfter(c, text, unserved.BlameAfter/10)
		}, mayBeDayFirst, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			eachManualCommit(t, virtualWith(func(t *testing.T, m manualCommit) {
				s := startSkipping(t)
				c := s.reader(m)
				s.refuse(c, addStock)
				s.setIgnoresErrors(tc.ignoresErrors)
				tc.skip(s, c, tc.text)
				s.commitAfterSkip(c, m, tc.lost)
			}))
		})
	}
}

// Without ignores_errors, the first statement of an implicit transaction fails at queue_timeout.
func TestStateIsLostByARefusalInAnIncompleteTransaction(t *testing.T) {
	t.Parallel()
	for text, lost := range map[string]bool{mayBeDayFirst: true, readStock: false} {
		t.Run(text, virtual(func(t *testing.T) {
			s, m := startWithProcedures(t), pausable["implicit 7.1"]
			c := m.connect(t, s.node)
			s.timeOut(c, addStock)
			s.setIgnoresErrors(false)
			s.refuse(c, text)
			s.commitAfterSkip(c, m, lost)
		}))
	}
}

func TestRefusedPrepareLosesTheStateOfItsStatement(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		s, m := startWithProcedures(t), pausable["request"]
		c := s.reader(m)
		leave := s.occupy()
		s.withQueueTimeout(time.Millisecond, func() {
			if err := c.RPC(tds.RPCHeader{ProcID: tds.ProcPrepare}, intParam(prepareParams("", "EXEC add_as_user"), 1), 0); err != nil {
				t.Fatal(err)
			}
			if r, err := c.Read(); err != nil || r.Err() == nil {
				t.Fatalf("got %v, %v, want a queue timeout", r.Errors(), err)
			}
		})
		leave()
		s.commitAfterSkip(c, m, true)
	})
}

func TestLostStateOutlastsLaterSkipsUntilItsRetry(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		s, m := startWithProcedures(t), pausable["implicit 7.1"]
		c, long := m.connect(t, s.node), readStock+strings.Repeat(" ", 1<<16)+mayBeDayFirst
		s.timeOut(c, long)
		s.timeOut(c, readStock)
		s.commitAfterSkip(c, m, true)
		m.end(t, c, tds.TMRollback)
		query(t, c, long)
		s.expectNextTransaction(c, m)
	})
}
