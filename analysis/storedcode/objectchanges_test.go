package storedcode

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"sluice.internal/sluice.git/analysis/readonly"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
	"sluice.internal/sluice.git/internal/testing/testwait"
)

// emulatedNode is a library on the emulator, with one client. It is that client's Login.
type emulatedNode struct {
	client
	server *emulator

	mu         sync.Mutex
	queries    map[roundtrip.Kind]int
	searchTime time.Duration
}

func newEmulatedNode(e *emulator, checksPerSecond float64) *emulatedNode {
	n := &emulatedNode{server: e, queries: map[roundtrip.Kind]int{}}
	lib := &Library{Budget: func() float64 { return checksPerSecond }}
	n.client = client{rig: &rig{t: e.t, lib: lib}, place: Place{"app", "db", "db"}, login: n}
	return n
}

func (n *emulatedNode) User() string { return "app" }

func (n *emulatedNode) Connect(context.Context, string) (Conn, error) {
	return emulatedConn{n, n.server.newQueryFunc(false)}, nil
}

type emulatedConn struct {
	node *emulatedNode
	ask  queryFunc
}

func (emulatedConn) Serves(Login, string) bool { return true }
func (emulatedConn) Release()                  {}

func (c emulatedConn) Query(ctx context.Context, q Query) ([]string, error) {
	c.node.mu.Lock()
	c.node.queries[q.Kind]++
	c.node.mu.Unlock()
	if q.Kind == roundtrip.CatalogSearch && c.node.searchTime > 0 {
		defer testwait.Pause(ctx, c.node.searchTime)
	}
	return c.ask(q)
}

// takeQueries returns the number of queries of each kind since the last call.
func (n *emulatedNode) takeQueries() map[roundtrip.Kind]int {
	synctest.Wait()
	n.mu.Lock()
	defer n.mu.Unlock()
	counts := n.queries
	n.queries = map[roundtrip.Kind]int{}
	return counts
}

// define runs DDL through the node. It may fail.
func (n *emulatedNode) define(sql string) {
	v := n.prepare(sql)
	_, _ = n.server.admin(sql)
	n.Ran(v)
	n.Concluded(false)
}

func (n *emulatedNode) outcome(sql string) string {
	v := n.prepare(sql)
	return fmt.Sprint(v.Reasons(), v.Unread(), v.LoginValues())
}

// withTwoNodes runs f in virtual time. The first node announces its changes to the second.
func withTwoNodes(t *testing.T, checksPerSecond float64, f func(near, far *emulatedNode)) {
	synctest.Test(t, func(t *testing.T) {
		e := newEmulator(t)
		for _, s := range []string{"a", "b"} {
			e.exec("CREATE SCHEMA "+s, "CREATE TABLE "+s+".t0 (id int PRIMARY KEY)", "CREATE VIEW "+s+".v0 AS SELECT id FROM "+s+".t0",
				"CREATE PROC "+s+".p0 AS DELETE t0", "CREATE PROC "+s+".p1 AS EXEC p0")
		}
		advanceTime(time.Second)
		near, far := newEmulatedNode(e, checksPerSecond), newEmulatedNode(e, checksPerSecond)
		near.rig.lib.Announce = far.rig.lib.Apply
		defer near.rig.lib.Close()
		defer far.rig.lib.Close()
		f(near, far)
	})
}

func (n *emulatedNode) useTenant(s, pins string) {
	n.rig.t.Helper()
	n.expect("EXEC "+s+".p1", pins, "DELETE "+s+".v0", pins, "DELETE "+s+".t0", pins, "SELECT id FROM "+s+".v0", "")
	synctest.Wait()
}

const leavesTable = "CREATE TABLE ##left (id int)"

func TestScratchTablesCauseNoQuery(t *testing.T) {
	withTwoNodes(t, 1, func(near, far *emulatedNode) {
		nodes := []*emulatedNode{near, far}
		for _, n := range nodes {
			n.useTenant("b", "")
			n.takeQueries()
		}
		for _, sql := range []string{
			"CREATE TABLE a.s (id int PRIMARY KEY REFERENCES a.t0 (id), done bit DEFAULT 0)", "CREATE INDEX i ON a.s (done)",
			"ALTER TABLE a.s ADD price money DEFAULT 0.5", "SELECT id INTO t0 FROM a.s", "DROP TABLE a.s, t0",
		} {
			near.define(sql)
			for _, n := range nodes {
				n.useTenant("b", "")
				n.expect("DELETE a.s", "")
				n.rig.equal(sql, n.takeQueries(), "map[]")
			}
			work(2*time.Second, &near.client, &far.client)
			for _, n := range nodes {
				if q := n.takeQueries(); len(q) != 1 || q[roundtrip.CatalogStamp] == 0 {
					n.rig.t.Errorf("routine checks after %s: %v", sql, q)
				}
			}
		}
		near.server.exec("BEGIN TRAN CREATE TABLE a.locked (id int DEFAULT 0)")
		work(5*time.Second, &far.client)
		far.useTenant("b", "")
		far.rig.equal("kinds of queries while a scratch table is locked", len(far.takeQueries()), 1)
	})
}

func TestOnlyDependentsOfAChangeAreReadAgain(t *testing.T) {
	withTwoNodes(t, 0, func(near, far *emulatedNode) {
		// The first trigger on a table of this name would cause one lookup in each schema.
		near.server.exec("CREATE TRIGGER b.g ON b.t0 AFTER DELETE AS RETURN")
		advanceTime(time.Second)
		nodes := []*emulatedNode{near, far}
		for _, n := range nodes {
			n.useTenant("a", "")
			n.useTenant("b", "")
			n.takeQueries()
		}
		near.define("CREATE TRIGGER a.g ON a.t0 AFTER DELETE AS " + leavesTable)
		for _, n := range nodes {
			n.useTenant("b", "")
			n.rig.equal("queries before the check", n.takeQueries(), "map[]")
			n.useTenant("a", "global_temp")
			q := n.takeQueries()
			n.rig.equal("checks, and scans of all text", []int{q[roundtrip.CatalogStamp], q[roundtrip.CatalogSearch] + q[roundtrip.CatalogDigest]}, "[1 0]")
			n.useTenant("b", "")
			n.rig.equal("queries after the check", n.takeQueries(), "map[]")
		}
	})
}

// A check may see the uncommitted DROP, and forget the table's trigger.
func TestRollbackRestoresCode(t *testing.T) {
	withTwoNodes(t, 0, func(near, far *emulatedNode) {
		near.server.exec("DROP TABLE a.t0")
		near.run("DROP TABLE a.t0")
		far.useTenant("a", "")
		near.server.exec("CREATE TABLE a.t0 (id int)", "CREATE TRIGGER a.g ON a.t0 AFTER DELETE AS "+leavesTable)
		near.RolledBack()
		near.TransactionEnded(false)
		far.useTenant("a", "global_temp")
	})
}

func TestDDLTriggersMayChangeAnyObject(t *testing.T) {
	simulate(t, func(r *rig) {
		r.set(faults{rows: func(q query) []string {
			return map[string][]string{"stamp": append(stampRows(r.databases["db"], r.stamps["db"], true, true), string(rowDDLTriggers))}[q.kind]
		}})
		k := r.app("db")
		k.expect("DELETE t", "")
		k.run("CREATE TABLE t (a int)")
		r.create("db", trigger("t", opensKey))
		k.expect("DELETE t", "open_key")
	})
}

func randomDDL(random *rand.Rand) string {
	pick := func(from ...string) string { return from[random.IntN(len(from))] }
	schema, number := pick("a.", "b."), pick("0", "1")
	other := func(kind string) string { return pick("a.", "b.", schema) + kind + pick("0", "1") }
	table := schema + "t" + number
	value := pick("0", "0", "0", "0", "@@SPID", "LEN(HOST_NAME())", other("f")+"()")
	body := pick("RETURN", leavesTable, leavesTable, "EXEC "+other("p"), "DELETE "+other("t"), "DELETE "+other("v"), "DELETE t1", "UPDATE t0 SET id = "+value)
	return pick(
		"CREATE OR ALTER PROC "+schema+"p"+number+" AS "+body,
		"CREATE OR ALTER TRIGGER "+schema+"g"+number+" ON "+table+" AFTER DELETE AS "+body,
		"CREATE OR ALTER VIEW "+schema+"v"+number+" AS SELECT id FROM "+other("t")+" WHERE id = "+value,
		"CREATE OR ALTER FUNCTION "+schema+"f"+number+"() RETURNS int AS BEGIN RETURN "+value+" END",
		"DROP TABLE IF EXISTS "+table+" CREATE TABLE "+table+" (id int PRIMARY KEY, x int DEFAULT "+value+")",
		"ALTER TABLE "+table+" ADD FOREIGN KEY (id) REFERENCES "+other("t")+" (id)"+pick("", " ON DELETE CASCADE"),
		pick("DROP PROC "+other("p"), "DROP TRIGGER "+other("g"), "DROP VIEW "+other("v"), "EXEC sp_rename '"+table+"', 't1'", "ALTER SCHEMA a TRANSFER "+other("p")),
	)
}

var objectSeeds = flag.Uint64("object-seeds", 1, "number of seeds in TestResultsByObjectEqualAFreshRead")

func TestResultsByObjectEqualAFreshRead(t *testing.T) {
	t.Parallel()
	var requests []string
	for _, form := range []string{"EXEC %s.p%d", "DELETE %s.t%d", "DELETE %s.v%d"} {
		for i := range 4 {
			requests = append(requests, fmt.Sprintf(form, "ab"[i/2:][:1], i%2))
		}
	}
	for seed := range *objectSeeds {
		withTwoNodes(t, 0, func(near, far *emulatedNode) {
			random := rand.New(rand.NewPCG(seed, 0))
			var history []string
			for range shortOr(6, 15) {
				near.prepare("SELECT 1 FROM a.t0")
				synctest.Wait()
				for range 1 + random.IntN(2) {
					history = append(history, randomDDL(random))
					near.define(history[len(history)-1])
				}
				advanceTime(time.Duration(random.IntN(2)) * time.Second)
				fresh := newEmulatedNode(near.server, 0)
				fresh.prepare(strings.Join(requests, " "))
				for _, i := range random.Perm(len(requests)) {
					if got, want := far.outcome(requests[i]), fresh.outcome(requests[i]); got != want {
						near.rig.t.Errorf("seed %d: %s: %s, want %s, after\n%s", seed, requests[i], got, want, strings.Join(history, "\n"))
					}
				}
				fresh.rig.lib.Close()
			}
		})
	}
}

func TestSearchThatIsDueDuringItsPauseResumes(t *testing.T) {
	withTwoNodes(t, 0, func(n, _ *emulatedNode) {
		n.searchTime = 2 * maxQuickSearchTime
		n.useTenant("a", "")
		advanceTime(time.Second)
		n.define("CREATE PROC unused AS SELECT HOST_NAME()")
		for range 10 {
			n.useTenant("a", "")
			advanceTime(time.Second)
		}
		n.rig.equal("callers", n.rig.lib.LoginCallers(), []LoginCaller{{statement.LoginHostName, "unused", "db", 1}})
	})
}

func TestSearchCountsInSpiteOfChanges(t *testing.T) {
	for value, counts := range map[string]bool{"1": true, "@@SPID": false} {
		withTwoNodes(t, 0, func(n, _ *emulatedNode) {
			n.searchTime = time.Minute
			n.useTenant("a", "")
			n.define("CREATE VIEW a.v1 AS SELECT " + value + " AS id")
			n.useTenant("a", "")
			advanceTime(time.Minute)
			n.rig.equal("searched after a view of "+value, n.view.current.Load().searchedAt(n.Event()), counts)
		})
	}
}

func TestFootprintsAreOutdatedByObject(t *testing.T) {
	withReadRig(t, func(r *readRig) {
		k := &client{rig: &rig{t: r.t, lib: &r.lib}, place: Place{"app", "db", "db"}, login: r}
		define := func(sql string) {
			r.change(sql)
			k.run(sql)
			k.Concluded(false)
		}
		unaffected := func(when string) {
			before := r.lookups.Load()
			r.read("SELECT a FROM plain, t").expect(when, readonly.None)
			k.rig.equal("queries "+when, r.lookups.Load()-before, 0)
		}
		k.expect("DELETE t", "")
		synctest.Wait()
		r.read("SELECT a FROM plain").expect("at first", readonly.None)
		define("CREATE TABLE s (a int DEFAULT 0) DROP TABLE s")
		unaffected("after a scratch table")
		define("CREATE VIEW s AS SELECT a FROM t WITH (XLOCK)")
		unaffected("after another view")
		r.read("SELECT a FROM s").expect("the new view", readonly.LockHint)
		k.expect("DELETE s", "")
		unaffected("after the check")
		define("ALTER VIEW plain AS SELECT a FROM s")
		r.read("SELECT a FROM plain").expect("the changed view", readonly.LockHint)
	})
}
