package session

import (
	"strconv"
	"strings"
	"testing"

	nodequery "sluice.internal/sluice.git/actors/session/txpool/query"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// queryScalar runs a batch and returns the only value in its response.
func queryScalar(t *testing.T, c *tdstest.Client, text string) string {
	t.Helper()
	got, err := tds.Texts(query(t, c, text).Message.Payload, c.Version, false)
	if err != nil || len(got) != 1 {
		t.Fatalf("%.80s: %v, %v", text, got, err)
	}
	return got[0]
}

// Clients that share one backend each read the @@ROWCOUNT of their own last request, as on a dedicated
// connection.
func TestRowCountOfTheLastRequest(t *testing.T) { inVirtualTime(t, testRowCountOfTheLastRequest) }

func testRowCountOfTheLastRequest(t *testing.T) {
	n, srv, pins := startPrepared(t, 1)
	direct := connectDirectly(t, srv)
	query(t, direct, "CREATE TABLE t (a int) INSERT t VALUES (1), (2), (3)")
	for _, text := range []string{
		"SELECT a FROM t", "SELECT a FROM t WHERE a > 9", "UPDATE t SET a = a + 1 WHERE a > 2", "INSERT t SELECT a FROM t", "DELETE t WHERE a = 1",
		"SELECT a FROM t PRINT 'x'", "SELECT a FROM t DECLARE @a int", "SELECT 1 AS a SELECT a FROM t", "SELECT a FROM t SET LOCK_TIMEOUT 5",
		"SELECT TOP (1234) 1 AS a FROM t a, t b, t c, t d, t e, t f", "EXEC sp_executesql N'SELECT a FROM t'",
		"SELECT a FROM t SET NOCOUNT ON DELETE t WHERE a = 1",
	} {
		for _, by := range []string{"a batch", "sp_executesql"} {
			for _, read := range []string{"SELECT @@ROWCOUNT AS n", "SELECT @@ERROR AS n", "IF @@ROWCOUNT = 0 SELECT 'none' AS n ELSE SELECT 'some' AS n"} {
				var answers []string
				for _, c := range []*tdstest.Client{direct, n.connect(credentials())} { // the pooled client reads such values for the first time
					query(t, direct, "DELETE t INSERT t VALUES (1), (2), (3)")
					if by == "a batch" {
						query(t, c, text)
					} else {
						rpc(t, c, tds.ProcExecuteSQL, textParam(nil, "", text))
					}
					if c != direct {
						other := n.connect(credentials())
						query(t, other, "SELECT 7 AS a UNION SELECT 8 UNION SELECT 9 UNION SELECT 10 UNION SELECT 11")
					}
					answers = append(answers, mustValueOrLost(t, c, read))
				}
				if untold := by != "a batch" && strings.HasPrefix(text, "SELECT a FROM t ") && !strings.Contains(text, "WHERE") || strings.Contains(text, "EXEC") || strings.Contains(text, "NOCOUNT"); untold && answers[1] == lost && !strings.Contains(read, "@@ERROR") {
					continue
				}
				if answers[0] != answers[1] {
					t.Errorf("%s by %s, then %s: %s, not %s", text, by, read, answers[1], answers[0])
				}
			}
		}
	}
	if got := pins.get(); got != "" {
		t.Errorf("pinned: %s", got)
	}
}

// The node's probe queries and resets do not change the @@ROWCOUNT that a client reads.
func TestRowCountBehindQuestions(t *testing.T) { inVirtualTime(t, testRowCountBehindQuestions) }

func testRowCountBehindQuestions(t *testing.T) {
	n, srv, _ := startPrepared(t, 1)
	direct := connectDirectly(t, srv)
	query(t, direct, "CREATE TABLE t (a int) INSERT t VALUES (1), (2), (3)")
	c, other := n.connect(credentials()), n.connect(credentials())
	for i, before := range []string{"SELECT a FROM t", "SELECT a FROM t SET NOCOUNT ON", "SELECT a FROM t", "SET NOCOUNT ON SELECT a FROM t", "SELECT 1 / 0 AS a"} {
		p := "p" + strconv.Itoa(i) // a procedure that has not been analyzed yet
		query(t, direct, "CREATE PROCEDURE "+p+" AS DELETE t WHERE 1 = 0")
		want, read := "3", "SELECT @@ROWCOUNT AS n EXEC "+p
		switch {
		case strings.HasSuffix(before, "ON"):
			want = "0"
		case strings.Contains(before, "/"):
			want, read = "8134", "SELECT @@ERROR AS n EXEC "+p
		}
		if _, err := c.Query(before); err != nil {
			t.Fatal(err)
		}
		if got, err := tds.Texts(query(t, c, read).Message.Payload, c.Version, false); err != nil || len(got) != 1 || got[0] != want {
			t.Errorf("%s, then %s: %v, %v", before, read, got, err)
		}
		query(t, c, "SET NOCOUNT OFF")
	}
	query(t, other, "DECLARE @s nvarchar(99) = N'SELECT 1 AS a' EXEC (@s)")
	c = n.connect(credentials())
	query(t, c, "SELECT a FROM t") // this request carries a reset
	query(t, other, "SELECT 1 AS a")
	if got, err := tds.Texts(query(t, c, "SELECT @@ROWCOUNT AS n").Message.Payload, c.Version, false); err != nil || len(got) != 1 || got[0] != "3" {
		t.Errorf("behind a reset: %v, %v", got, err)
	}
}

// Probes for unannounced transactions do not change @@ROWCOUNT either. TDS 7.1 clients get shorter
// count fields.
func TestRowCountInATransaction(t *testing.T) { inVirtualTime(t, testRowCountInATransaction) }

func testRowCountInATransaction(t *testing.T) {
	for _, v := range []tds.Version{tds.V71, tds.V74} {
		n, _, _ := startPrepared(t, 1)
		cfg := credentials()
		cfg.Login.Version = v
		c := n.connect(cfg)
		query(t, c, "CREATE TABLE t (a int) INSERT t VALUES (1), (2), (3)")
		query(t, c, "CREATE PROCEDURE p AS SELECT a FROM t")
		query(t, c, "BEGIN TRAN")
		for _, text := range []string{"EXEC p", "SAVE TRAN x SELECT a FROM t", "SELECT a FROM t"} {
			query(t, c, text)
			if got, err := tds.Texts(query(t, c, "SELECT @@ROWCOUNT AS n").Message.Payload, c.Version, false); err != nil || len(got) != 1 || got[0] != "3" {
				t.Errorf("%v, %s: %v, %v", v, text, got, err)
			}
		}
		query(t, c, "COMMIT")
		query(t, c, "SELECT a FROM t")
		query(t, n.connect(cfg), "SELECT 1 AS a")
		if got, err := tds.Texts(query(t, c, "SELECT @@ROWCOUNT AS n").Message.Payload, c.Version, false); err != nil || len(got) != 1 || got[0] != "3" {
			t.Errorf("%v, on another's backend: %v, %v", v, got, err)
		}
	}
}

// A probe query on a backend that the client keeps does not change @@ROWCOUNT. If the count is
// unknown, the client never gets the probe's own row count.
func TestRowCountBehindAQuestionToItsOwn(t *testing.T) {
	inVirtualTime(t, testRowCountBehindAQuestionToItsOwn)
}

func testRowCountBehindAQuestionToItsOwn(t *testing.T) {
	n, srv, _ := startPrepared(t, 1)
	query(t, connectDirectly(t, srv), "CREATE PROCEDURE p AS SELECT 1 AS n")
	c := n.connect(credentials())
	if got := queryScalar(t, c, "IF @@ROWCOUNT = 0 EXEC p ELSE SELECT 2 AS n"); got != "1" {
		t.Error("the first request of all finds rows")
	}
	c = n.connect(credentials())
	query(t, c, "CREATE TABLE #t (a int) INSERT #t VALUES (1), (2), (3)")
	for text, want := range map[string]string{"SELECT a FROM #t": "3", "PRINT 'x'": "0"} {
		query(t, c, "IF 1 = 0 DROP TABLE #t "+text) // makes the node probe whether #t still exists
		if got := queryScalar(t, c, "SELECT @@ROWCOUNT AS n"); got != want {
			t.Errorf("%s: %s rows", text, got)
		}
	}
}

// A request that runs no statement leaves another client's @@ROWCOUNT and @@ERROR on the backend.
// Neither the next request nor its transaction sees them.
func TestRowCountOfOthersBehindARequestWithoutStatements(t *testing.T) {
	inVirtualTime(t, testRowCountOfOthersBehindARequestWithoutStatements)
}

func testRowCountOfOthersBehindARequestWithoutStatements(t *testing.T) {
	n, _, _ := startPrepared(t, 1)
	other := n.connect(credentials())
	for _, quiet := range []string{"sp_prepare", "-- ping", "DECLARE @a int", "EXEC sp_executesql N''", "IF 1 = 0 SELECT 1 AS a"} {
		for left, read := range map[string]string{"SELECT 1 AS a UNION SELECT 2": "SELECT @@ROWCOUNT AS n", "SELECT 1 / 0 AS a": "SELECT @@ERROR AS n"} {
			for _, begin := range []bool{false, true} {
				c := n.connect(credentials())
				if _, err := other.Query(left); err != nil {
					t.Fatal(err)
				}
				if begin {
					mustBegin(t, c)
				}
				if quiet == "sp_prepare" {
					rpc(t, c, tds.ProcPrepare, prepareParams("", "SELECT 1 AS a"))
				} else {
					query(t, c, quiet)
				}
				if got := queryScalar(t, c, read); got != "0" {
					t.Errorf("%s, then %s, in a transaction %v: %s of another client", quiet, read, begin, got)
				}
				_ = c.Close()
			}
		}
	}
}

// A long batch reads the same @@ROWCOUNT as a short one.
func TestRowCountInLongBatches(t *testing.T) { bufferedAndStreamed(t, testRowCountInLongBatches) }

func testRowCountInLongBatches(t *testing.T, memory func(*setup)) {
	n, srv, _ := startPrepared(t, 1, memory)
	query(t, connectDirectly(t, srv), "CREATE TABLE t (a int) INSERT t VALUES (1), (2), (3)")
	c, other := n.connect(credentials()), n.connect(credentials())
	for range 2 {
		query(t, c, "SELECT a FROM t")
		query(t, other, "SELECT 1 AS a")
		if got := queryScalar(t, c, longText("SELECT @@ROWCOUNT AS n")); got != "3" {
			t.Errorf("%s rows", got)
		}
	}
}

// After a statement that failed to prepare, @@ROWCOUNT is not that of an earlier request.
func TestRowCountOfWhatWasNotRun(t *testing.T) {
	t.Parallel()
	prepared := 0
	srv := newServer(t, sqlServer(func(c *tdstest.ServerConn, m tds.Message, text string) error {
		if strings.Contains(text, "@@ERROR") {
			return c.Reply(textResult(t, "8180|0", c.Version))
		}
		if m.Type != tds.PacketRPC {
			return replyOneRowWithReset(c, m)
		}
		if prepared++; prepared > 1 {
			e := tds.ServerError{Number: 8180, State: 1, Class: 16, Text: "Statement(s) could not be prepared."}
			return c.Reply(tds.Done{Kind: tds.TokenDoneProc, Status: tds.DoneError}.Append(e.Append(nil, c.Version), c.Version))
		}
		handle := tds.ReturnValue{Status: 1, Type: intN, Value: []byte{4, 1, 0, 0, 0}}.Append(nil, c.Version)
		return c.Reply(tds.Done{Kind: tds.TokenDoneProc}.Append(handle, c.Version))
	}))
	n := startNode(t, srv.Addr(), transactionPooled(1))
	a, b := n.connect(credentials()), n.connect(credentials())
	h := rpc(t, a, tds.ProcPrepare, prepareParams("", "SELECT a FROM t"))
	query(t, b, "EXEC p") // a reset follows this request
	query(t, a, "SELECT 1")
	if err := a.RPC(tds.RPCHeader{ProcID: tds.ProcExecute}, intParam(nil, h), 0); err != nil {
		t.Fatal(err)
	}
	if r, err := a.Read(); err != nil || r.Err() == nil {
		t.Fatal("it ran", err)
	}
	query(t, a, "SELECT @@ROWCOUNT")
	for _, m := range received(srv, tds.PacketSQLBatch) {
		if batch, err := tds.DecodeSQLBatch(m.Message.Payload, tds.V74); err != nil || batch.Text == rowCountBatch(1) {
			t.Errorf("the server got %q, %v", batch.Text, err)
		}
	}
}

// If the server refuses the batch that restores @@ROWCOUNT, the request is not sent.
func TestRowCountThatAServerRefuses(t *testing.T) {
	t.Parallel()
	srv := newServer(t, resettingServer(func(c *tdstest.ServerConn, m tds.Message, text string) error {
		if strings.Contains(text, "TOP (3)") {
			e := tds.ServerError{Number: 103010, State: 1, Class: 16, Text: "Parse error"}
			return c.Reply(tds.Done{Status: tds.DoneError}.Append(e.Append(nil, c.Version), c.Version))
		}
		return c.Reply(tds.Done{Status: tds.DoneCount, Count: 3}.Append(nil, c.Version))
	}))
	n := startNode(t, srv.Addr(), transactionPooled(1))
	a, b := n.connect(credentials()), n.connect(credentials())
	query(t, a, "SELECT a FROM t")
	query(t, b, "SELECT 1")
	if got := mustValueOrLost(t, a, "SELECT @@ROWCOUNT"); got != lost {
		t.Errorf("got %s", got)
	}
	var texts []string
	for _, m := range received(srv, tds.PacketSQLBatch) {
		batch, err := tds.DecodeSQLBatch(m.Message.Payload, tds.V74)
		if err != nil {
			t.Fatal(err)
		}
		texts = append(texts, batch.Text)
	}
	if k := len(texts); k != 3 || texts[k-1] != rowCountBatch(3) {
		t.Errorf("the server got %q", texts)
	}
}

func TestRowCountText(t *testing.T) { inVirtualTime(t, testRowCountText) }

func testRowCountText(t *testing.T) {
	_, srv, _ := startPrepared(t, 1)
	c := connectDirectly(t, srv)
	for _, rows := range []uint64{0, 1, 2, 9, 10, 11, 100, 101, 12345, nodequery.MaxRows} {
		query(t, c, rowCountBatch(rows))
		if got, err := tds.ScalarText(query(t, c, "SELECT CASE @@ROWCOUNT WHEN "+strconv.FormatUint(rows, 10)+" THEN N'right' ELSE N'wrong' END").Message.Payload, c.Version, false); err != nil || got != "right" {
			t.Errorf("%d rows: %s, %v", rows, got, err)
		}
	}
	if n := nodequery.CountOf(nodequery.MaxRows + 1); n != 0 {
		t.Errorf("%d", n)
	}
}

func rowCountBatch(rows uint64) string { return nodequery.CountOf(rows).Batch() }

// textResult returns a response with one value.
func textResult(t *testing.T, value string, v tds.Version) []byte {
	columns := []tds.ResultColumn{{}}
	b, err := tds.AppendResultRow(tds.AppendResultColumns(nil, columns, v), columns, []any{value})
	if err != nil {
		t.Error(err)
	}
	return tds.Done{}.Append(b, v)
}
