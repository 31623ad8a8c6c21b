package session

import (
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/analysis/readonly"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// manualCommit is one way in which drivers turn autocommit off.
type manualCommit struct {
	version tds.Version
	begin   string // "": a transaction manager request
	next    string // what follows COMMIT or ROLLBACK
}

func eachManualCommit(t *testing.T, run func(*testing.T, manualCommit)) {
	for name, m := range map[string]manualCommit{
		"request":      {version: tds.V74},
		"implicit":     {version: tds.V74, begin: "SET IMPLICIT_TRANSACTIONS ON"},
		"implicit 7.1": {version: tds.V71, begin: "SET IMPLICIT_TRANSACTIONS ON"},
		"text 7.1":     {version: tds.V71, begin: "BEGIN TRANSACTION", next: " BEGIN TRANSACTION"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			run(t, m)
		})
	}
}

func (m manualCommit) connect(t *testing.T, n *node) *tdstest.Client {
	t.Helper()
	cfg := credentials()
	cfg.Login.Version = m.version
	c := n.connect(cfg)
	if m.begin == "" {
		mustBegin(t, c)
	} else {
		query(t, c, m.begin)
	}
	return c
}

func (m manualCommit) end(t *testing.T, c *tdstest.Client, how tds.TransMgrType) {
	t.Helper()
	if m.begin != "" {
		query(t, c, "IF @@TRANCOUNT > 0 "+map[tds.TransMgrType]string{tds.TMCommit: "COMMIT", tds.TMRollback: "ROLLBACK"}[how]+m.next)
	} else if r := runTransMgr(t, c, tds.TransMgr{Type: how, BeginNext: true}); r.Err() != nil {
		t.Fatal(r.Err())
	}
}

const createStock = "CREATE TABLE stock (id int IDENTITY, n int) INSERT stock VALUES (1), (2), (3)"

func expectTrue(t *testing.T, c *tdstest.Client, condition string) {
	t.Helper()
	if query(t, c, "SELECT 1 WHERE "+condition).Rows != 1 {
		t.Errorf("%s is not true", condition)
	}
}

// awaitExplanation waits until the console explains an idle client's transaction with the text.
func (n *node) awaitExplanation(t *testing.T, text string) {
	t.Helper()
	eventually(t, text, func() bool {
		_, found := n.srv.Find("", 0, 1, func(i Info) bool { return strings.Contains(i.Wait.Why, text) })
		return found > 0
	})
}

func TestReadersShareOneConnection(t *testing.T) {
	t.Parallel()
	eachManualCommit(t, virtualWith(func(t *testing.T, m manualCommit) {
		n, srv, _ := startPrepared(t, 1)
		direct := connectDirectly(t, srv)
		query(t, direct, createStock)
		c, other := m.connect(t, n), m.connect(t, n)
		for _, how := range []tds.TransMgrType{tds.TMCommit, tds.TMRollback, tds.TMCommit} {
			query(t, c, "SET TRANSACTION ISOLATION LEVEL READ UNCOMMITTED")
			query(t, c, "SELECT n FROM stock WHERE n > 0")
			descriptor := c.Transaction
			query(t, other, "SELECT n FROM stock WHERE n = 1")
			expectTrue(t, c, "@@ROWCOUNT = 3 AND @@TRANCOUNT = 1")
			query(t, other, "SELECT n FROM stock WHERE n = 1")
			query(t, c, "INSERT stock VALUES (0)")
			expectTrue(t, c, "(SELECT transaction_isolation_level FROM sys.dm_exec_sessions WHERE session_id = @@SPID) = 1")
			if c.Transaction != descriptor {
				t.Errorf("the descriptor changed from %x to %x", descriptor, c.Transaction)
			}
			m.end(t, c, how)
			query(t, c, "SET NOCOUNT ON") // later rounds must ask for the row count
		}
		_ = c.Close() // rolls back whatever one commit has not made durable
		m.end(t, other, tds.TMCommit)
		expectTrue(t, direct, "(SELECT COUNT(*) FROM stock WHERE n = 0) = 2")
	}))
}

func TestTransactionsThatKeepTheirConnection(t *testing.T) {
	t.Parallel()
	const read = "SELECT n FROM stock"
	many := "SELECT 1 FROM stock a, stock b, stock c, stock d, stock e, stock f, stock g, stock h, stock i, stock j, stock k"
	for name, test := range map[string]struct {
		requests        []string
		level           byte
		silence, raised statement.ReasonSet
		want            readonly.Obstacle
		afterwards      string
	}{
		"write":           {requests: []string{"UPDATE stock SET n = 0", read}, want: readonly.Writes},
		"hint":            {requests: []string{read + " WITH (UPDLOCK)", read}, want: readonly.LockHint},
		"savepoint":       {requests: []string{"SAVE TRANSACTION s", read}, want: readonly.Nested},
		"session ID":      {requests: []string{"SELECT @@SPID", read}, want: readonly.SessionID},
		"error":           {requests: []string{readsOnServer, "SELECT 1 / 0"}, want: readonly.UnrestorableValue, afterwards: " AND @@ERROR = 8134"},
		"failed write":    {requests: []string{"UPDATE stock SET n = 1 / 0", read}, want: readonly.Writes},
		"earlier level":   {requests: []string{read + " SET TRANSACTION ISOLATION LEVEL READ COMMITTED", read}, level: 3, want: readonly.Isolation},
		"raised":          {requests: []string{read}, raised: statement.SetOf(statement.Transaction), want: readonly.Disabled},
		"pinned":          {requests: []string{"SELECT RAND(1)", read}, want: readonly.Pinned},
		"silenced":        {requests: []string{"SELECT RAND(1)", read}, silence: statement.SetOf(statement.RandSeed), want: readonly.SilencedState},
		"large count":     {requests: []string{readsOnServer, many}, want: readonly.UnrestorableValue, afterwards: " AND @@ROWCOUNT = 177147"},
		"large uncounted": {requests: []string{readsOnServer, "SET NOCOUNT ON", many}, want: readonly.UnrestorableValue, afterwards: " AND @@ROWCOUNT = 177147"},
	} {
		t.Run(name, virtual(func(t *testing.T) {
			n, srv, _ := startPrepared(t, 1, func(o *setup) {
				o.transaction.Silenced = test.silence
				o.transaction.Raised = test.raised
			})
			query(t, connectDirectly(t, srv), createStock)
			c := n.connect(credentials())
			runTransMgr(t, c, tds.TransMgr{Type: tds.TMBegin, Isolation: test.level})
			for _, text := range test.requests {
				if _, err := c.Query(text); err != nil {
					t.Fatal(err)
				}
			}
			n.awaitExplanation(t, test.want.String())
			n.timesOutInQueue(n.connect(credentials()), "SELECT 1", 100*time.Millisecond)
			expectTrue(t, c, "@@TRANCOUNT = 1"+test.afterwards)
		}))
	}
}

func TestReleasedTransactionKeepsIdentityValues(t *testing.T) {
	t.Parallel()
	eachManualCommit(t, virtualWith(func(t *testing.T, m manualCommit) {
		n, srv, _ := startPrepared(t, 1)
		query(t, connectDirectly(t, srv), createStock)
		c, other := m.connect(t, n), m.connect(t, n)
		query(t, c, "INSERT stock VALUES (4)")
		m.end(t, c, tds.TMCommit)
		query(t, c, "SELECT n FROM stock")
		query(t, other, "SELECT n FROM stock")
		expectTrue(t, c, "SCOPE_IDENTITY() = 4 AND @@IDENTITY = 4 AND @@TRANCOUNT = 1")
	}))
}

func TestReaderSurvivesTheLossOfItsConnection(t *testing.T) {
	t.Parallel()
	eachManualCommit(t, virtualWith(func(t *testing.T, m manualCommit) {
		n, srv, _ := startPrepared(t, 20)
		query(t, connectDirectly(t, srv), createStock)
		c := m.connect(t, n)
		query(t, c, "SELECT n FROM stock")
		n.awaitExplanation(t, "has only read")
		srv.KillAll()
		n.awaitExplanation(t, "was released")
		expectTrue(t, c, "@@TRANCOUNT = 1")
	}))
}

func TestTimeoutsApplyToReleasedTransactions(t *testing.T) {
	inVirtualTime(t, testTimeoutsApplyToReleasedTransactions)
}

func testTimeoutsApplyToReleasedTransactions(t *testing.T) {
	for cause, limits := range map[refusal.Cause]Timeouts{
		refusal.IdleTransactionTimeout: {IdleTransaction: 50 * time.Millisecond},
		refusal.TransactionTimeout:     {Transaction: 50 * time.Millisecond},
	} {
		n, srv, _ := startPrepared(t, 1, func(o *setup) { o.timeouts = limits })
		query(t, connectDirectly(t, srv), createStock)
		c := manualCommit{version: tds.V74}.connect(t, n)
		query(t, c, "SELECT n FROM stock")
		n.awaitExplanation(t, "was released")
		n.expireOne(cause)
		if err := c.Batch("SELECT 1", 0); err != nil {
			t.Fatal(err)
		}
		expectFatalError(t, c, cause)
	}
}

// The shorter client_idle_timeout must not disconnect the client before its transaction expires.
func TestReleasedTransactionIsNotAnIdleClient(t *testing.T) {
	inVirtualTime(t, testReleasedTransactionIsNotAnIdleClient)
}

func testReleasedTransactionIsNotAnIdleClient(t *testing.T) {
	n, _, _ := startPrepared(t, 1, func(o *setup) {
		o.timeouts = Timeouts{IdleTransaction: 500 * time.Millisecond, ClientIdle: time.Millisecond}
	})
	query(t, manualCommit{version: tds.V74}.connect(t, n), "SELECT 1")
	n.awaitExplanation(t, "was released")
	n.expireOne(refusal.IdleTransactionTimeout)
}

func TestPauseDoesNotWaitForReaders(t *testing.T) {
	t.Parallel()
	eachManualCommit(t, virtualWith(func(t *testing.T, m manualCommit) {
		n, srv, _ := startPrepared(t, 20)
		n.srv.Routing.Load().Buckets["b1"].PauseWait = time.Minute
		query(t, connectDirectly(t, srv), createStock)
		c := m.connect(t, n)
		query(t, c, "SELECT n FROM stock")
		pause := Pause{Kind: PauseUser, Name: "u"}
		n.srv.SetPauses([]Pause{pause})
		eventually(t, "no client is active", func() bool { return n.srv.Quiesce(pause) == PausedClients{} })
		if err := c.Batch("INSERT stock VALUES (4)", 0); err != nil {
			t.Fatal(err)
		}
		eventually(t, "the write waits", func() bool { return n.srv.Quiesce(pause).Waiting == 1 })
		n.srv.SetPauses(nil)
		if r, err := c.Read(); err != nil || r.Err() != nil {
			t.Fatal(err, r.Err())
		}
		expectTrue(t, c, "@@TRANCOUNT = 1")
	}))
}

func TestReaderThatNeverPausesGivesWay(t *testing.T) {
	inVirtualTime(t, testReaderThatNeverPausesGivesWay)
}

func testReaderThatNeverPausesGivesWay(t *testing.T) {
	n, srv, _ := startPrepared(t, 1)
	query(t, connectDirectly(t, srv), createStock)
	c, other := manualCommit{version: tds.V74}.connect(t, n), n.connect(credentials())
	query(t, c, "SELECT n FROM stock")
	served := make(chan error, 1)
	go func() {
		r, err := other.Query("SELECT 1")
		if err == nil && r.Err() != nil {
			err = r.Err()
		}
		served <- err
	}()
	for len(served) == 0 {
		pause(500 * time.Microsecond) // the round trip, which is too short to count as a pause
		query(t, c, "SELECT n FROM stock")
	}
	if err := <-served; err != nil {
		t.Fatal(err)
	}
}
