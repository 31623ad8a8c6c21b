package command

import (
	"flag"
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

var tablePrograms = flag.Int("tables.programs", 8, "the number of programs in TestProgramPassesSavedTablesThroughUpgrades")

// tableOwner is a TDS 7.1 program that never reconnects. It has a leftover #table, and one to which it adds rows.
type tableOwner struct {
	*tdstest.Client
	id, rows int
}

func newTableOwner(t *testing.T, port net.Addr, id int) *tableOwner {
	t.Helper()
	c, err := tdstest.Dial(port.String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	login := tds.Login7{Version: tds.V71, UserName: nodetest.User, Password: nodetest.Password, Database: "app1", OptionFlags2: tds.LoginODBC}
	if err := c.Connect(tdstest.ClientConfig{Encryption: tds.EncryptNotSupported, Login: login}); err != nil {
		t.Fatal(err)
	}
	o := &tableOwner{Client: c, id: id}
	o.run(t, fmt.Sprintf(`CREATE TABLE #added (n int IDENTITY PRIMARY KEY, owner int NOT NULL)
		SELECT %d AS owner, a.n * 10 + b.n AS n, REPLICATE('x', 50) AS filler INTO #report FROM %[2]s AS a (n), %[2]s AS b (n)`,
		id, "(VALUES (0), (1), (2), (3), (4), (5), (6), (7), (8), (9))"))
	return o
}

// run returns the number of rows that a batch has returned.
func (o *tableOwner) run(t *testing.T, sql string) int {
	t.Helper()
	r, err := o.Query(sql)
	if err != nil || len(r.Errors()) > 0 {
		t.Errorf("program %d: %.40s: %v %v", o.id, sql, err, r.Errors())
	}
	return r.Rows
}

func (o *tableOwner) addRow(t *testing.T) {
	o.run(t, fmt.Sprintf("INSERT #added VALUES (%d)", o.id))
	o.rows++
}

// check verifies both tables, and the identity counter.
func (o *tableOwner) check(t *testing.T) {
	t.Helper()
	o.addRow(t)
	if o.run(t, fmt.Sprintf(`SELECT 1 WHERE (SELECT COUNT(*) FROM #added) = %[2]d AND (SELECT COUNT(*) FROM #added WHERE owner = %[1]d AND n <= %[2]d) = %[2]d
		AND (SELECT COUNT(*) FROM #report) = 100 AND (SELECT SUM(n) FROM #report WHERE owner = %[1]d AND LEN(filler) = 50) = 4950`, o.id, o.rows)) != 1 {
		t.Errorf("program %d has other rows than it has written", o.id)
	}
}

// eachOwner starts to call f for the programs, a few at a time.
func eachOwner(owners []*tableOwner, f func(*tableOwner)) (wait func()) {
	var workers sync.WaitGroup
	for first := range limit {
		workers.Go(func() {
			for i := first; i < len(owners); i += limit {
				f(owners[i])
			}
		})
	}
	return workers.Wait
}

func TestProgramPassesSavedTablesThroughUpgrades(t *testing.T) {
	t.Parallel()
	const upgrades = 5
	p, port := newLongDrainProgram(t, true)
	p.start()
	main := p.status().PID
	owners := make([]*tableOwner, *tablePrograms)
	for i := range owners {
		owners[i] = newTableOwner(t, port, i)
	}
	for i := range upgrades {
		previous, began := p.status().PID, time.Now()
		writers := owners[i*len(owners)/upgrades:][:min(len(owners)/upgrades+1, len(owners)-i*len(owners)/upgrades)]
		wait := eachOwner(writers, func(o *tableOwner) { o.addRow(t) })
		p.upgrade()
		wait()
		p.awaitEndOfOverlap()
		if previous != main { // the main process remains as the supervisor
			p.awaitExitOf(previous)
		}
		t.Logf("upgrade %d: %d programs have passed after %v", i+1, len(owners), time.Since(began))
	}
	if nodes, _ := p.processes(); len(nodes) != 2 {
		t.Errorf("the processes are %v, want the supervisor and the serving one", nodes)
	}
	eachOwner(owners, func(o *tableOwner) { o.check(t); _ = o.Close() })()
	p.stop()
	p.checkPeak(limit)
}

// tablesOutlastVersions upgrades a node of the earlier release, and rolls it back. That release neither sends nor accepts
// saved tables, so each time the program stays in the previous process until it has dropped them.
func tablesOutlastVersions(t *testing.T, p *program, port net.Addr, current, earlier []byte) {
	for _, step := range []struct {
		binary []byte
		stay   string
	}{{current, "saved_tables"}, {earlier, "declined"}} {
		var owners []*tableOwner
		for id := range limit + 1 { // so that at least one is saved
			owners = append(owners, newTableOwner(t, port, id))
		}
		p.installBinary(step.binary)
		p.upgrade()
		nodetest.Eventually(t, "a program stays as "+step.stay, func() bool { return strings.Contains(p.mustCommand("SHOW PREVIOUS"), step.stay) })
		for _, o := range owners {
			o.check(t)
		}
		for _, o := range owners {
			o.run(t, "DROP TABLE #added, #report")
		}
		p.awaitEndOfOverlap()
		for _, o := range owners {
			o.run(t, "SELECT 1")
			_ = o.Close()
		}
	}
}
