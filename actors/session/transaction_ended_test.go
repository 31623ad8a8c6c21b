package session

import (
	"slices"
	"strings"
	"sync"
	"testing"

	"sluice.internal/sluice.git/analysis/storedcode"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// killingServer is a server that kills a session once, instead of answering a request that contains a given
// word.
type killingServer struct {
	mu            sync.Mutex
	word          string
	receivedWords []string // the words received from the node and the clients, in order
}

func (k *killingServer) script() tdstest.Script {
	return sqlServer(func(c *tdstest.ServerConn, m tds.Message, text string) error {
		if m.Type == tds.PacketTransMgr {
			text = "begin"
		}
		k.mu.Lock()
		kill := k.word != "" && strings.Contains(text, k.word)
		if kill {
			k.word = ""
		}
		for _, w := range []string{"sys.objects", "INSERT", "LOCK_TIMEOUT 7", "begin"} {
			if strings.Contains(text, w) {
				k.receivedWords = append(k.receivedWords, w)
				break
			}
		}
		k.mu.Unlock()
		switch {
		case kill:
			e := tds.ServerError{Number: 596, State: 1, Class: 21, Text: "Cannot continue the execution because the session is in the kill state."}
			if err := c.Reply(tds.Done{Status: tds.DoneError}.Append(e.Append(nil, c.Version), c.Version)); err != nil {
				return err
			}
			_, err := c.Receive() // a real server closes the connection, but not immediately
			return err
		case m.Type == tds.PacketTransMgr:
			return c.Reply(tds.Done{}.Append(tds.EnvChange{Type: tds.EnvBeginTransaction, NewBytes: tds.TransactionBytes(9)}.Append(nil), c.Version))
		}
		return replyOneRowWithReset(c, m)
	})
}

// kill kills the next session that receives word.
func (k *killingServer) kill(word string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.word, k.receivedWords = word, nil
}

func (k *killingServer) all() []string {
	k.mu.Lock()
	defer k.mu.Unlock()
	return slices.Clone(k.receivedWords)
}

// If the server kills a session while the node prepares it, the request has not run, and is retried on
// another connection.
func TestEndedWhilePreparing(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name, kill, request string
		want                []string
	}{
		{"settings", "LOCK_TIMEOUT 7", "SELECT 1", []string{"LOCK_TIMEOUT 7", "LOCK_TIMEOUT 7"}},
		{"a begin", "begin", holdingQuery, []string{"begin", "begin"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			k := &killingServer{}
			n := startNode(t, newServer(t, k.script()).Addr(), transactionPooled(1))
			a, b := n.connect(credentials()), n.connect(credentials())
			switch c.kill {
			case "LOCK_TIMEOUT 7":
				query(t, a, "SET LOCK_TIMEOUT 7")
				query(t, b, "SELECT 2")
			case "begin":
				if err := a.TransMgr(tds.TransMgr{Type: tds.TMBegin}); err != nil {
					t.Fatal(err)
				}
				if r, err := a.Read(); err != nil || r.Err() != nil {
					t.Fatal(err, r.Err())
				}
			}
			k.kill(c.kill)
			if r, err := a.Query(c.request); err != nil || r.Err() != nil || r.Rows != 1 {
				t.Errorf("%v, %v, %d rows", err, r.Err(), r.Rows)
			}
			if got := k.all(); !slices.Equal(got, c.want) {
				t.Errorf("the server heard %v, want %v", got, c.want)
			}
		})
	}
}

// No client, with or without state, is affected if the server ends a session in a catalog query.
func TestEndedInACatalogQuery(t *testing.T) { inVirtualTime(t, testEndedInACatalogQuery) }

func testEndedInACatalogQuery(t *testing.T) {
	for _, first := range []string{"SELECT 1", "CREATE TABLE #t (a int)"} {
		k, code := &killingServer{}, new(storedcode.Library)
		n := startNode(t, newServer(t, k.script()).Addr(), func(o *setup) {
			transactionPooled(2)(o)
			o.transaction.StoredCode = code
		})
		a := n.connect(credentials())
		query(t, a, first)
		code.Clear()
		k.kill("sys.objects")
		query(t, a, "INSERT t VALUES (1)")
		testwait.Until(t, "the catalog is read again", func() bool {
			return len(slices.DeleteFunc(k.all(), func(w string) bool { return w != "sys.objects" })) > 1
		})
		query(t, a, "SELECT 1")
	}
}

// A client that loses a backend with its session state gets an error.
func TestEndedWithStateWhilePreparing(t *testing.T) {
	bufferedAndStreamed(t, testEndedWithStateWhilePreparing)
}

func testEndedWithStateWhilePreparing(t *testing.T, memory func(*setup)) {
	for _, text := range []string{"INSERT t VALUES (1)", longText("INSERT t VALUES (1)")} {
		k := &killingServer{}
		n := startNode(t, newServer(t, k.script()).Addr(), func(o *setup) {
			transactionPooled(1)(o)
			memory(o)
		})
		a := n.connect(credentials())
		query(t, a, "CREATE TABLE #t (a int)")
		mustBegin(t, a)
		k.kill("begin")
		r, err := a.Query(text)
		if err != nil || r.Err() == nil || !strings.Contains(r.Err().Error(), "lost") {
			t.Errorf("%d characters: %v, %v", len(text), err, r.Err())
		}
		expectClosed(t, a)
		n.awaitGauges(0, 0, 0)
	}
}

// After an error, the SQL text does not show whether state such as IDENTITY_INSERT remains. The node
// asks the server, and keeps the pin only if the state remains.
func TestTransactionAsksWhatErrorsLeft(t *testing.T) {
	inVirtualTime(t, testTransactionAsksWhatErrorsLeft)
}

func testTransactionAsksWhatErrorsLeft(t *testing.T) {
	n, _, _ := startPrepared(t, 1)
	c := n.connect(credentials())
	query(t, c, "CREATE TABLE t (id int IDENTITY PRIMARY KEY, v int NOT NULL) CREATE TABLE u (id int IDENTITY, v int)")
	for _, step := range []struct{ text, pinned string }{
		{"SET IDENTITY_INSERT t ON INSERT t (id, v) VALUES (5, NULL) SET IDENTITY_INSERT t OFF", ""},
		{"SET IDENTITY_INSERT missing ON", ""},
		{"BEGIN TRY SET IDENTITY_INSERT t ON INSERT t (id, v) VALUES (6, 1) SET IDENTITY_INSERT t OFF END TRY BEGIN CATCH THROW END CATCH", ""},
		{"BEGIN TRY SET IDENTITY_INSERT t ON INSERT t (id, v) VALUES (6, 1) SET IDENTITY_INSERT t OFF END TRY BEGIN CATCH END CATCH", "identity_insert"},
		{"INSERT t (id, v) VALUES (7, 1)", "identity_insert"},
		{"SET IDENTITY_INSERT u ON", "identity_insert identity_insert"}, // the server rejects this
		{"SET IDENTITY_INSERT dbo.t OFF", ""},
		{"BEGIN DISTRIBUTED TRAN", "dtc"},
		{"INSERT t (v) VALUES (1)", "dtc"},
		{"COMMIT", ""},
		{"BEGIN DISTRIBUTED TRAN INSERT t (v) VALUES (1) ROLLBACK", ""},
	} {
		if _, err := c.Query(step.text); err != nil {
			t.Fatal(err)
		}
		if got := pinReasons(n); got != step.pinned {
			t.Errorf("%s: pinned by %q, want %q", step.text, got, step.pinned)
		}
	}
	n.awaitGauges(1, 1, 0)
}

// An XML document that could not be prepared needs no call to remove it.
func TestTransactionDocumentNotPrepared(t *testing.T) {
	t.Parallel()
	n := startNode(t, newServer(t, sqlServer(func(c *tdstest.ServerConn, m tds.Message, text string) error {
		if !strings.Contains(text, "<a>") {
			return replyOneRowWithReset(c, m)
		}
		e := tds.ServerError{Number: 6602, State: 2, Class: 16, Text: "The error description is 'The following tags were not closed: a.'.", Proc: "sp_xml_preparedocument"}
		return c.Reply(tds.Done{Status: tds.DoneError}.Append(e.Append(nil, c.Version), c.Version))
	})).Addr(), transactionPooled(1))
	c := n.connect(credentials())
	for doc, want := range map[string]string{"<a>": "", "<a/>": "xml_document"} {
		if _, err := c.Query("DECLARE @h int EXEC sp_xml_preparedocument @h OUTPUT, '" + doc + "'"); err != nil {
			t.Fatal(err)
		}
		if got := pinReasons(n); got != want {
			t.Errorf("%s: pinned by %q, want %q", doc, got, want)
		}
		query(t, c, "EXEC sp_xml_removedocument 1")
	}
}

// A procedure that is called late in a long batch is analyzed as soon as the batch has run.
func TestProcedureLateInALongBatch(t *testing.T) {
	bufferedAndStreamed(t, testProcedureLateInALongBatch)
}

func testProcedureLateInALongBatch(t *testing.T, memory func(*setup)) {
	n, srv, _ := startPrepared(t, 1, memory)
	query(t, connectDirectly(t, srv), "CREATE PROCEDURE p AS SELECT 1 AS a")
	c := n.connect(credentials())
	late := longText("SELECT 1 AS a") + "EXEC p"
	for _, text := range []string{late, "SELECT 1 AS a", late} {
		query(t, c, text)
		if pinReasons(n) != "" {
			t.Errorf("%.20s: pinned by %q", text, pinReasons(n))
		}
	}
}

// The triggers that a long batch fires are unknown until the tables with triggers have been read.
func TestTriggerLateInALongBatch(t *testing.T) { bufferedAndStreamed(t, testTriggerLateInALongBatch) }

func testTriggerLateInALongBatch(t *testing.T, memory func(*setup)) {
	n, srv, _ := startPrepared(t, 2, memory)
	direct := connectDirectly(t, srv)
	query(t, direct, "CREATE TABLE t (a int)")
	query(t, direct, "CREATE TRIGGER sets ON t AFTER INSERT AS EXEC sp_set_session_context N'k', N'v'")
	c, other := n.connect(credentials()), n.connect(credentials())
	query(t, c, longText("SELECT 1 AS a")+"INSERT t VALUES (1)")
	awaitUnpinned(t, n)
	query(t, n.connect(credentials()), "CREATE TABLE #takes_one (a int)")
	for i, client := range []*tdstest.Client{c, other, c} {
		if r := query(t, client, "SELECT 1 AS a WHERE SESSION_CONTEXT(N'k') IS NOT NULL"); (r.Rows == 1) != (client == c) {
			t.Errorf("request %d finds %d rows", i, r.Rows)
		}
	}
}
