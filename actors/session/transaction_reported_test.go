package session

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

const (
	begunMessage      = "sluice: one transaction is open"
	thenReportedBegin = thenBegin + "\nIF @@TRANCOUNT = 1 PRINT '" + begunMessage + "'"
	setUpAndBegin     = "!" + arithAbort + thenReportedBegin
)

func appendBegunMessage(dst []byte) []byte {
	return (&tds.ServerError{Text: begunMessage}).Append(dst, tds.V71)
}

// script71 is script for TDS 7.1. It omits the queries for @@TRANCOUNT from the record, and adds that
// count to each SELECT. A response from onNextSetup does not prevent the batch's BEGIN.
func (s *setupServer) script71() tdstest.Script {
	return tdstest.Script{plainBegin(), tdstest.LoginOK(), func(c *tdstest.ServerConn) error {
		count := 0
		return loopAll(func(c *tdstest.ServerConn, m tds.Message, text string) error {
			switch {
			case m.Type == tds.PacketAttention:
				s.record("attention")
				return tdstest.AcknowledgeAttention(c)
			case strings.Contains(text, "SELECT @@TRANCOUNT") && count == 0, strings.Contains(text, "SUBSTRING(CONTEXT_INFO()"):
				return c.Reply(tdstest.IntRows(0)(c, m))
			case strings.Contains(text, "SELECT @@TRANCOUNT"):
				return c.Reply(tdstest.IntRows(1)(c, m))
			case strings.Contains(text, "CLOSE ALL SYMMETRIC KEYS"):
				text = "cleaning"
			case strings.HasPrefix(text, "SELECT"):
				text += fmt.Sprint(" in ", count)
			}
			if m.Status&tds.StatusReset != 0 {
				text, count = "!"+text, 0
			}
			if strings.Contains(text, "ROLLBACK") || strings.Contains(text, "COMMIT") {
				count = 0
			}
			count += strings.Count(text, "BEGIN TRANSACTION")
			if _, answer := s.record(strings.TrimSpace(text)); answer != nil {
				return answer(c, nil)
			}
			var body []byte
			if count == 1 && strings.Contains(text, "PRINT") {
				body = appendBegunMessage(nil)
			}
			return c.Reply(tds.Done{Status: tds.DoneCount}.Append(body, c.Version))
		})(c)
	}}
}

// reportedRig has one server connection, and two TDS 7.1 clients with ARITHABORT ON and autocommit off.
type reportedRig struct {
	*setupServer
	t    *testing.T
	n    *node
	a, b *tdstest.Client
}

func startReported(t *testing.T, change ...func(*setup)) reportedRig {
	t.Helper()
	r := reportedRig{setupServer: new(setupServer), t: t}
	r.n = startNode(t, newServer(t, r.script71()).Addr(), func(o *setup) {
		keepingTransactions(1)(o)
		for _, f := range change {
			f(o)
		}
	})
	r.a, r.b = r.n.connect71(), r.n.connect71()
	r.run(r.a, arithAbort, "BEGIN TRANSACTION")
	r.run(r.b, arithAbort, "BEGIN TRANSACTION")
	r.mu.Lock()
	defer r.mu.Unlock()
	r.got = nil // the first login has also tested the server's behavior
	return r
}

// run sends the batches, and waits until the client has released the connection.
func (r reportedRig) run(c *tdstest.Client, batches ...string) {
	r.t.Helper()
	runSteps(r.t, c, batches...)
	r.n.awaitGauges(1, 1, 0)
}

const (
	commit71     = "IF @@TRANCOUNT > 0 COMMIT"
	commitNext71 = commit71 + " BEGIN TRANSACTION"
)

// transact runs one transaction, and checks the node's requests before and after it.
func (r reportedRig) transact(c *tdstest.Client, before []string, after ...string) {
	r.t.Helper()
	r.run(c, "SELECT 1", commitNext71)
	r.expect(r.t, append(append(before, "SELECT 1 in 1", commit71), after...)...)
}

// warmUp ends with the setup and a BEGIN sent in advance, which get the given response unless it is nil.
func (r reportedRig) warmUp(answer func(*tdstest.ServerConn, []byte) error) {
	r.t.Helper()
	r.transact(r.a, []string{setUpAndBegin})
	runSteps(r.t, r.b, "SELECT 1")
	r.onNextSetup(answer)
	r.run(r.b, commitNext71)
	r.expect(r.t, setUpAndBegin, "SELECT 1 in 1", commit71, setUpAndBegin)
}

func TestReportedBeginIsPartOfTheSetup(t *testing.T) {
	t.Parallel()
	r := startReported(t)
	r.warmUp(nil)
	r.transact(r.a, nil, setUpAndBegin)
	r.transact(r.b, nil, setUpAndBegin)
	// A client that is its connection's only user needs only the BEGIN.
	r.transact(r.b, nil, thenReportedBegin[1:])
	r.transact(r.b, nil, thenReportedBegin[1:])
	// The client's transaction is newer than the one that was begun in advance.
	r.run(r.b, commitNext71)
	r.transact(r.b, []string{rollBackFirst + thenReportedBegin}, thenReportedBegin[1:])
	// Another client needs a reset first.
	r.transact(r.a, []string{"!" + rollBackFirst + "\n" + arithAbort + thenReportedBegin}, setUpAndBegin)
}

func TestOnlyAnUnnamedTransactionAdoptsAReportedBegin(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		begin string
		want  []string
	}{
		"autocommit": {"", []string{rollBackFirst, "SELECT 2 in 0"}},
		"named":      {"BEGIN TRANSACTION order1", []string{rollBackFirst, "BEGIN TRANSACTION [order1]", "SELECT 2 in 1"}},
	} {
		t.Run(name, func(t *testing.T) {
			r := startReported(t)
			c := r.n.connect71()
			r.run(c, arithAbort)
			if tt.begin != "" {
				r.run(c, tt.begin)
			}
			r.expect(t, "!"+arithAbort)
			r.warmUp(nil)
			query(t, c, "SELECT 2")
			r.expectFirst(t, tt.want...)
		})
	}
}

// expectFirst is expect for a record that may continue with a setup in advance.
func (s *setupServer) expectFirst(t *testing.T, want ...string) {
	t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	if got := s.got[:min(len(want), len(s.got))]; fmt.Sprintf("%q", got) != fmt.Sprintf("%q", want) {
		t.Fatalf("the server got %q, want first %q", s.got, want)
	}
}

// In each case the BEGIN has run, but no client may rely on that.
func TestUnconfirmedBeginIsRolledBack(t *testing.T) {
	t.Parallel()
	failure := func(c *tdstest.ServerConn, _ []byte) error {
		e := tds.ServerError{Number: 8645, Class: 17, Text: "no memory"}
		return c.Reply(tds.Done{Status: tds.DoneError}.Append(appendBegunMessage(e.Append(nil, c.Version)), c.Version))
	}
	silence := func(c *tdstest.ServerConn, _ []byte) error { return c.Reply(tds.Done{}.Append(nil, c.Version)) }
	for name, tt := range map[string]struct {
		answer     func(*tdstest.ServerConn, []byte) error
		autocommit bool
		want       []string
	}{
		"an error":              {failure, false, []string{"!" + rollBackFirst + "\n" + arithAbort + thenReportedBegin, "SELECT 2 in 1"}},
		"an error, autocommit":  {failure, true, []string{"!" + rollBackFirst + "\n" + arithAbort, "SELECT 2 in 0"}},
		"no report":             {silence, false, []string{rollBackFirst, "BEGIN TRANSACTION", "SELECT 2 in 1"}},
		"no report, autocommit": {silence, true, []string{rollBackFirst, "SELECT 2 in 0"}},
	} {
		t.Run(name, func(t *testing.T) {
			r := startReported(t)
			r.warmUp(tt.answer)
			if tt.autocommit {
				query(t, r.a, commit71)
			}
			query(t, r.a, "SELECT 2")
			r.expectFirst(t, tt.want...)
		})
	}
}

// sendBehindSetup sends a batch, and returns once it waits for the response to the setup in advance.
func (r reportedRig) sendBehindSetup(c *tdstest.Client, text string) {
	r.t.Helper()
	setups := r.n.trips.get("setup")
	sendBatch(r.t, c, text)
	eventually(r.t, "the request reads the response", func() bool { return r.n.trips.get("setup") > setups })
}

func TestReportedBeginIsNotCanceled(t *testing.T) { inVirtualTime(t, testReportedBeginIsNotCanceled) }

func testReportedBeginIsNotCanceled(t *testing.T) {
	r := startReported(t)
	resume := make(chan struct{})
	r.warmUp(func(c *tdstest.ServerConn, _ []byte) error {
		<-resume
		return c.Reply(tds.Done{}.Append(appendBegunMessage(nil), c.Version))
	})
	r.sendBehindSetup(r.a, "SELECT 2")
	if err := r.a.Attention(); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the node has the cancel", func() bool { return r.n.srv.Routing.Load().Buckets["b1"].Metrics.Cancels.(*count).get() == 1 })
	testwait.Pause(t.Context(), 50*time.Millisecond) // the server stalls
	close(resume)
	readDoneStatuses(t, r.a, 2)
	r.run(r.a, commit71)
	query(t, r.n.connect71(), "SELECT 3")
	r.mu.Lock()
	defer r.mu.Unlock()
	if got := strings.Join(r.got, "|"); strings.Contains(got, "attention") || strings.Contains(got, "SELECT 2") || !strings.Contains(got, "SELECT 3 in 0") {
		t.Errorf("the server got %q", r.got)
	}
}

func TestAskAlwaysSendsBeginSeparately(t *testing.T) {
	t.Parallel()
	r := startReported(t, func(o *setup) { o.transaction.Transactions = AskAlways })
	r.transact(r.a, []string{"!" + arithAbort, "BEGIN TRANSACTION"})
}

// A client's transaction begins on another connection if the first fails during the setup.
func TestReportedBeginOnADeadConnection(t *testing.T) {
	t.Parallel()
	r := startReported(t)
	dies := make(chan struct{})
	r.warmUp(func(c *tdstest.ServerConn, _ []byte) error {
		<-dies
		return c.Conn().Close()
	})
	r.sendBehindSetup(r.a, "SELECT 2")
	close(dies)
	if response, err := r.a.Read(); err != nil || response.Err() != nil {
		t.Fatal(err, response.Err())
	}
	r.expectFirst(t, arithAbort+thenReportedBegin, "SELECT 2 in 1")
}

// Readers whose transactions were released adopt new ones, in which one COMMIT commits and a ROLLBACK undoes.
func TestAdoptedTransactionsAreWhole(t *testing.T) {
	t.Parallel()
	eachManualCommit(t, virtualWith(func(t *testing.T, m manualCommit) {
		n, srv, _ := startPrepared(t, 1, withHold(time.Microsecond))
		direct := connectDirectly(t, srv)
		query(t, direct, "CREATE TABLE k (n int)")
		clients := []*tdstest.Client{m.connect(t, n), m.connect(t, n), m.connect(t, n)}
		cfg := credentials()
		cfg.Login.Version = m.version
		autocommit := n.connect(cfg)
		for i := range 12 {
			for _, c := range clients {
				query(t, c, "SET LOCK_TIMEOUT 4321 SELECT n FROM k")
				n.awaitGauges(1, 1, 0)
			}
			c := clients[i%len(clients)]
			if i%3 == 0 {
				expectTrue(t, autocommit, "@@TRANCOUNT = 0")
			}
			query(t, c, fmt.Sprintf("INSERT k VALUES (%d)", i))
			expectTrue(t, c, "@@TRANCOUNT = 1 AND @@LOCK_TIMEOUT = 4321")
			m.end(t, c, []tds.TransMgrType{tds.TMCommit, tds.TMRollback}[i%2])
		}
		expectTrue(t, direct, "(SELECT COUNT(*) FROM k) = 6 AND (SELECT SUM(n) FROM k) = 30")
	}))
}

func TestReadInAKnownTransactionNeedsNoProbe(t *testing.T) {
	t.Parallel()
	eachManualCommit(t, virtualWith(func(t *testing.T, m manualCommit) {
		n, srv, _ := startPrepared(t, 1)
		query(t, connectDirectly(t, srv), createStock)
		c, other := m.connect(t, n), n.connect(credentials())
		read := func() {
			query(t, c, "SELECT n FROM stock")
			query(t, c, "EXEC sp_executesql N'SELECT n FROM stock WHERE id = @id', N'@id int', 1")
			query(t, other, "SELECT 1") // waits for the release
		}
		read() // an implicit transaction is known only after a probe
		probes := n.trips.get("probe")
		read()
		read()
		if got := n.trips.get("probe") - probes; got != 0 {
			t.Errorf("%d probes", got)
		}
	}))
}
