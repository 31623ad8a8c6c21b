package command

import (
	"database/sql"
	"slices"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/sandbox"
)

// A commitForm is a way to begin and commit a transaction, as commands of a remote.
type commitForm struct {
	name          string
	begin, commit string
	behindDriver  bool   // the commit ends the driver's transaction without its knowledge
	leave         string // returns to autocommit mode, if the commit does not
}

const (
	autocommitOn = "autocommit"
	beginAsSQL   = "run BEGIN TRAN"
)

var commitForms = []commitForm{
	{name: "call", begin: "begin", commit: "commit", leave: autocommitOn},
	{name: "switch", begin: "begin", commit: autocommitOn},
	{name: "text", begin: beginAsSQL, commit: "run COMMIT"},
	{name: "mixed", begin: "begin", commit: "run IF @@TRANCOUNT > 0 COMMIT", behindDriver: true, leave: autocommitOn},
	{
		name: "implicit", begin: "run SET IMPLICIT_TRANSACTIONS ON", commit: "run IF @@TRANCOUNT > 0 COMMIT",
		leave: "run SET IMPLICIT_TRANSACTIONS OFF",
	},
}

// The outcomes of a commit after a timeout.
const (
	storesAll    = "stores all later writes"
	disconnected = "is disconnected"
	neverWaits   = "has no timeout" // a pause does not hold the requests of an open transaction
)

// An autocommitSwitch is what a driver does with its transaction when the program turns autocommit on.
type autocommitSwitch int

const (
	noSwitch autocommitSwitch = iota
	switchCommits
	switchRollsBack
	switchCommitsAndSets // in one batch, which is not just a commit
)

// A stallDriver is what differs between drivers.
type stallDriver struct {
	autocommit     autocommitSwitch
	beginsAsSQL    bool // in session pooling, the node cannot tell its BEGIN from the program's
	givesUp        bool // it closes its own connection at a timeout
	closesAtCommit bool // a failed commit request would crash node-mssql, so the node closes the connection
	followsAbort   bool // after a rollback for XACT_ABORT, it sends no commit, so only a rollback or a reset ends the mark
	missesAbort    bool // after a rollback for XACT_ABORT, its own rollback fails, as on a direct connection
	needsOwnCommit bool // after a COMMIT as text, it begins no more transactions, as on a direct connection
}

var stallDrivers = map[string]stallDriver{
	"go-mssqldb": {followsAbort: true},
	"sqlclient":  {followsAbort: true},
	"tedious":    {closesAtCommit: true},
	"node-mssql": {followsAbort: true, closesAtCommit: true},
	"mssql-jdbc": {autocommit: switchCommitsAndSets},
	"jtds":       {autocommit: switchCommitsAndSets},
	"odbc18":     {autocommit: switchCommits},
	"pyodbc-7.1": {autocommit: switchRollsBack, beginsAsSQL: true},
	"pyodbc-7.4": {autocommit: switchRollsBack, needsOwnCommit: true, missesAbort: true},
	"pytds-7.1":  {autocommit: switchRollsBack, beginsAsSQL: true},
	"pytds-7.4":  {autocommit: switchRollsBack, missesAbort: true},
	"pymssql":    {autocommit: switchRollsBack, givesUp: true},
}

// omitsCommit reports whether the driver learns that the timeout has ended its transaction. A pause rolls nothing back.
func (d stallDriver) omitsCommit(pooling configs.PoolingMode, xactAbort string) bool {
	return d.followsAbort && xactAbort == "ON" && pooling == configs.PoolingTransaction
}

func (d stallDriver) outcome(pooling configs.PoolingMode, f commitForm, xactAbort string) string {
	switch {
	case d.givesUp:
		return disconnected
	case pooling == configs.PoolingSession && (f.begin == beginAsSQL || f.begin == "begin" && d.beginsAsSQL):
		return neverWaits
	case f.commit == "commit" && d.closesAtCommit && !d.omitsCommit(pooling, xactAbort):
		return disconnected
	case f.commit == autocommitOn && (d.autocommit == switchCommitsAndSets || d.autocommit == switchCommits):
		return disconnected
	}
	return storesAll
}

// A procedure times out in the node, and the program commits, in each form that its driver has.
// That commit fails. The program is then either disconnected, or stores its later transaction and its writes in autocommit
// mode. A program whose read has timed out stays connected, and can save something later.
// Vert.x's client cannot cancel a request. After a cancel, tiberius is out of step even without a node, and r2dbc sometimes is.
func TestDriversCommitAfterATimeout(t *testing.T) {
	needsEmbedded(t, "it runs its own node and server")
	python := driversPython(t)
	for _, suite := range driverSuites(python) {
		if slices.Contains([]string{"vertx", "tiberius", "r2dbc", "msodbc-wire"}, suite.name) {
			continue
		}
		if suite.name == "freetds" {
			suite.needs = append(suite.needs, []string{python, "-c", "import pytds"})
		}
		for _, pooling := range []configs.PoolingMode{configs.PoolingTransaction, configs.PoolingSession} {
			t.Run(suite.name+"/"+string(pooling), func(t *testing.T) {
				t.Parallel()
				suite.require(t)
				s := startStalls(t, pooling)
				try := func(driver string, do remote) { s.tryForms(t, driver, do) }
				if suite.name == "gomssql" {
					try("go-mssqldb", goRemote(t, s.node))
					return
				}
				controlRemotes(t, driverCases(t, plainDSN(s.node.TDS()), suite.name, "stall/"), try)
			})
		}
	}
}

// stalls is a node that keeps requests waiting on demand. It has one server connection.
type stalls struct {
	pooling         configs.PoolingMode
	node            *nodetest.Node
	direct, console *sql.Conn
	neighbor        *sql.Conn // only in transaction pooling
}

func startStalls(t *testing.T, pooling configs.PoolingMode) *stalls {
	server := nodetest.Server(t, sandbox.Options{})
	s := &stalls{pooling: pooling, direct: nodetest.Conn(t, nodetest.DSN(server.Addr(), "app1"))}
	for _, text := range []string{
		"CREATE TABLE entries (n int)",
		"CREATE PROCEDURE dbo.list_entries @trace int AS IF @trace = 1 INSERT entries VALUES (0) SELECT n FROM entries",
	} {
		if _, err := s.direct.ExecContext(t.Context(), text); err != nil {
			t.Fatal(err)
		}
	}
	c := nodetest.ConsoleConfig(nodetest.Bucket("bucket-001", server, 1, "app1"))
	c.Proxy.Pooling = pooling
	c.BackendTLS.Mode = configs.BackendTLSOff
	s.node = nodetest.Start(t, c)
	if pooling == configs.PoolingTransaction {
		s.neighbor = s.node.Conn(t, "app1", "app name", "neighbor")
	}
	s.console = s.node.Console(t, configs.RoleAdmin)
	return s
}

// stall fills the pool. In session pooling, where a client keeps its connection, it pauses the database instead.
func (s *stalls) stall(t *testing.T) (end func()) {
	if s.neighbor != nil {
		holder := nodetest.BeginHolding(t, s.neighbor)
		return func() {
			if err := holder.Rollback(); err != nil {
				t.Error(err)
			}
		}
	}
	// A pause is in force even if an open transaction keeps it from completing.
	if _, err := s.console.ExecContext(t.Context(), "PAUSE DATABASE app1 0"); err != nil && !strings.Contains(err.Error(), "the pause is not complete") {
		t.Fatal(err)
	}
	return func() { nodetest.Rows(t, s.console, "RESUME DATABASE app1") }
}

func (s *stalls) driverAddresses(t *testing.T) (all []string) {
	for _, row := range nodetest.Rows(t, s.console, "SHOW CLIENTS") {
		if row["database"] == "app1" && row["app"] != "neighbor" {
			all = append(all, row["address"])
		}
	}
	return all
}

func (s *stalls) tryForms(t *testing.T, driver string, do remote) {
	d, ok := stallDrivers[driver]
	if !ok {
		t.Errorf("stallDrivers lacks %q", driver)
	}
	if !d.givesUp {
		t.Run(driver+"/browse", func(t *testing.T) {
			p := &stallProgram{stalls: s, t: t, do: do, driver: d}
			defer p.close()
			p.saveAfterBrowsing()
		})
	}
	for _, f := range commitForms {
		if f.leave == autocommitOn && d.autocommit == noSwitch {
			f.leave = ""
		}
		if f.commit == autocommitOn && d.autocommit == noSwitch || f.behindDriver && d.needsOwnCommit {
			continue
		}
		for _, abort := range []string{"OFF", "ON"} {
			if abort == "ON" && f.commit == autocommitOn && d.missesAbort && s.pooling == configs.PoolingTransaction {
				continue
			}
			t.Run(driver+"/"+f.name+"/XACT_ABORT_"+abort, func(t *testing.T) {
				p := &stallProgram{stalls: s, t: t, do: do, driver: d, form: f}
				defer p.close()
				got, want := p.commitAfterTimeout(abort), d.outcome(s.pooling, f, abort)
				t.Log("the program", got)
				if got != want {
					t.Errorf("want a program that %s", want)
				}
			})
		}
	}
}

// A stallProgram is one connection of a driver, which commits in one form.
type stallProgram struct {
	*stalls
	t      *testing.T
	do     remote
	driver stallDriver
	form   commitForm
	rows   int // stored so far
}

// commitAfterTimeout returns the program's outcome.
func (p *stallProgram) commitAfterTimeout(xactAbort string) string {
	if !p.run("connect", "run SET XACT_ABORT "+xactAbort, p.form.begin) {
		p.t.Fatal("the program fails before the stall")
	}
	addresses := p.driverAddresses(p.t)
	if len(addresses) != 1 {
		p.t.Fatalf("the driver is connected from %v", addresses)
	}
	gone := func() bool { return !slices.Contains(p.driverAddresses(p.t), addresses[0]) }
	end := p.stall(p.t)
	timedOut := !p.run("expire EXEC dbo.list_entries 0")
	end()
	rollsBack := p.form.commit == autocommitOn && p.driver.autocommit == switchRollsBack
	if !p.commit() {
		p.run(p.form.leave)
	} else if timedOut && !rollsBack {
		p.t.Error("the commit reports success, although the procedure has not run")
	}
	p.wantRows(0)
	if p.driver.omitsCommit(p.pooling, xactAbort) {
		p.run("run IF @@TRANCOUNT > 0 ROLLBACK")
	}
	switch {
	case !p.storeMore():
		testwait.Until(p.t, "the program is disconnected, because a call has failed", gone)
		p.wantRows(0)
		return disconnected
	case gone(): // the driver has reconnected by itself
		return disconnected
	case !timedOut:
		return neverWaits
	}
	return storesAll
}

// saveAfterBrowsing checks that a program whose read has timed out can save something after its user's pause.
func (p *stallProgram) saveAfterBrowsing() {
	const userPause = 2500 * time.Millisecond
	if !p.run("connect", "begin") {
		p.t.Fatal("the program fails before the stall")
	}
	end := p.stall(p.t)
	p.run("expire SELECT n FROM entries ORDER BY n")
	end()
	testwait.Pause(p.t.Context(), userPause)
	if !p.run("run SELECT COUNT(*) FROM entries", "run INSERT entries VALUES (1)", "commit") {
		p.t.Fatal("the program cannot save after the stall")
	}
	p.wantRows(1)
}

// storeMore checks that a transaction is stored at its commit, and a write in autocommit mode at once. It returns false
// if a call fails.
func (p *stallProgram) storeMore() bool {
	const write = "run INSERT entries VALUES (1)"
	stores := func(rows int, succeeded bool) bool {
		if succeeded {
			p.rows += rows
			p.wantRows(p.rows)
		}
		return succeeded
	}
	// This write is first, because another commit would repair a driver that has stayed in manual mode.
	if p.form.leave == "" && !stores(1, p.run(write)) {
		return false
	}
	if !stores(0, p.run(p.form.begin, write, write)) {
		return false
	}
	if p.form.commit == autocommitOn && p.driver.autocommit == switchRollsBack && !p.run("commit") {
		return false
	}
	return stores(2, p.commit()) && stores(1, p.run(p.form.leave, write))
}

func (p *stallProgram) commit() bool {
	committed := p.run(p.form.commit)
	if p.form.behindDriver { // as on a direct connection, these calls may find no transaction
		p.run("commit")
		p.run(p.form.leave)
	}
	return committed
}

// run runs the commands that are not empty, until one fails. It reports whether all have succeeded.
func (p *stallProgram) run(commands ...string) bool {
	for _, command := range commands {
		if command == "" {
			continue
		}
		if err := p.do(command); err != nil {
			p.t.Logf("%s: %v", command, err)
			return false
		}
	}
	return true
}

func (p *stallProgram) wantRows(want int) {
	p.t.Helper()
	if got := nodetest.One[int](p.t, p.direct, "SELECT COUNT(*) FROM entries"); got != want {
		p.t.Fatalf("%d rows are stored, want %d", got, want)
	}
}

func (p *stallProgram) close() {
	_ = p.do("close") // the connection may be closed already
	testwait.Until(p.t, "the driver has left", func() bool { return len(p.driverAddresses(p.t)) == 0 })
	nodetest.One[int](p.t, p.direct, "DELETE entries SELECT 1")
}
