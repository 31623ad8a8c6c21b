package rig

import (
	"context"
	"database/sql"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/internal/testing/testdriver"
)

// startPeers starts a node of the release and one of the current version, and waits
// until each answers the other's calls.
func startPeers(t *testing.T, p programs, changes ...func(*Options)) versionPair {
	t.Helper()
	c := startCompared(t, p, changes...)
	for _, n := range c.Nodes {
		awaitCondition(t, n.Name+" reaches both nodes", rebalanceTimeout, func(context.Context) bool {
			return slices.Equal(c.column(n, "FLEET SHOW VERSION", "node_error"), []string{"", ""})
		})
	}
	if t.Failed() {
		t.FailNow()
	}
	return c
}

// column runs a console command, and returns one column's sorted values. NULL is "".
func (c versionPair) column(n *Node, command, name string) (all []string) {
	c.t.Helper()
	rows, err := c.consoles[n].QueryContext(c.t.Context(), command)
	if err != nil {
		c.t.Fatalf("%s: %s: %v", n.Name, command, err)
	}
	defer rows.Close() //nolint:errcheck // all rows are read
	names, err := rows.Columns()
	if err != nil || !slices.Contains(names, name) {
		c.t.Fatalf("%s: %s has the columns %v: %v", n.Name, command, names, err)
	}
	var value any
	values := make([]any, len(names))
	for i := range values {
		values[i] = new(any)
	}
	values[slices.Index(names, name)] = &value
	for rows.Next() {
		if err := rows.Scan(values...); err != nil {
			c.t.Fatal(err)
		}
		if value == nil {
			value = ""
		}
		all = append(all, fmt.Sprint(value))
	}
	if err := rows.Err(); err != nil {
		c.t.Fatal(err)
	}
	slices.Sort(all)
	return all
}

func (c versionPair) wantColumn(n *Node, command, name string, want ...string) {
	c.t.Helper()
	if got := c.column(n, command, name); !slices.Equal(got, want) {
		c.t.Errorf("%s: %s: %s is %q, want %q", n.Name, command, name, got, want)
	}
}

// callsBetweenVersions runs FLEET commands and the readiness report from each version.
func callsBetweenVersions(t *testing.T, p programs) {
	c := startPeers(t, p)
	for _, n := range c.Nodes {
		if err := open(t, n, Database(0)).PingContext(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	for i, n := range c.Nodes {
		other := c.Nodes[1-i]
		c.wantColumn(n, "FLEET SHOW CLIENTS WHERE database = '"+Database(0)+"'", "node", NodeName(1), NodeName(2))
		filter := " WHERE node = '" + other.Name + "' AND client = "
		id := c.client(other) // the range of client ids depends on the version
		c.wantColumn(n, "FLEET SHOW CLIENTS"+filter+id, "client", id)

		c.command(n, "FLEET PAUSE "+BucketName(1))
		c.wantColumn(other, "SHOW DATABASES "+BucketName(1), "paused", "true")
		c.command(n, "FLEET RESUME "+BucketName(1))
		c.wantColumn(other, "SHOW DATABASES "+BucketName(1), "paused", "false")

		var report struct{ Nodes []string }
		text, _, err := c.Probe.Get(t.Context(), n, "/debug/report")
		if err == nil {
			err = json.Unmarshal(text, &report)
		}
		if err != nil || len(report.Nodes) != 2 {
			t.Errorf("the report of %s does not cover both nodes: %v\n%s", n.Name, err, text)
		}
	}
}

// pausesBetweenVersions runs PAUSE and RESUME from every combination of the two versions, while a
// client waits for the paused database. RESUME sends that client's login to both nodes.
func pausesBetweenVersions(t *testing.T, p programs) {
	c := startPeers(t, p)
	for i := range 4 {
		n, other, resuming := c.Nodes[i%2], c.Nodes[1-i%2], c.Nodes[i/2]
		c.command(n, "PAUSE DATABASE "+Database(0))
		db, result := open(t, other, Database(0)), make(chan error, 1)
		go func() { result <- db.PingContext(t.Context()) }()
		awaitCondition(t, other.Name+" holds a client", rebalanceTimeout, func(context.Context) bool {
			return slices.Equal(c.column(other, "SHOW PAUSES", "waiting"), []string{"1"})
		})
		c.wantColumn(n, "FLEET SHOW PAUSES", "name", Database(0), Database(0))
		c.command(resuming, "RESUME DATABASE "+Database(0))
		select {
		case err := <-result:
			if err != nil {
				t.Errorf("the held client: %v", cause(err))
			}
		case <-time.After(rebalanceTimeout):
			t.Fatal("the client is still held")
		}
		c.wantColumn(n, "FLEET SHOW PAUSES", "name")
	}
}

// closeIdleBetweenVersions checks the two requests by which a node asks its peers to close idle
// connections. RECONNECT covers a whole bucket, and must work in both directions. ALTER LOGIN
// covers one login.
func closeIdleBetweenVersions(t *testing.T, p programs) {
	c := startPeers(t, p, func(o *Options) { o.Limit, o.Set = 40, nil })
	old, now := c.Nodes[0], c.Nodes[1]
	admin := open(t, now, Database(0))
	run := func(db *sql.DB, batch string) (n int) {
		t.Helper()
		if err := db.QueryRowContext(t.Context(), batch).Scan(&n); err != nil {
			t.Fatalf("%s: %v", batch, cause(err))
		}
		return n
	}
	sessions := func() int { // with a condition on load, a node does not take this for a count of users
		return run(admin, "SELECT COUNT(*) FROM sys.dm_exec_sessions WHERE login_name = 'shop' AND cpu_time >= 0")
	}
	leaveIdleConnection := func(n *Node) {
		db, err := testdriver.Open("sqlserver://shop:p@" + n.Addr(n.Ports.TDS) + "?encrypt=disable&database=" + Database(0))
		if err != nil {
			t.Fatal(err)
		}
		run(db, "SELECT 1")
		_ = db.Close()
	}
	timeouts := func() int {
		text, err := os.ReadFile(now.Current().log)
		if err != nil {
			t.Fatal(err)
		}
		return strings.Count(string(text), "timed out waiting for peers")
	}
	reconnect := func(from *Node) {
		awaitCondition(t, "RECONNECT at "+from.Name+" reaches the other version", rebalanceTimeout, func(context.Context) bool {
			c.command(from, "RECONNECT "+BucketName(0))
			return sessions() == 0
		})
	}
	run(admin, "CREATE LOGIN shop WITH PASSWORD = 'p'; SELECT 1")
	leaveIdleConnection(now)
	reconnect(old)

	leaveIdleConnection(old)
	awaitCondition(t, "the release acknowledges a request for a login", rebalanceTimeout, func(context.Context) bool {
		before := timeouts()
		run(admin, "ALTER LOGIN shop WITH DEFAULT_LANGUAGE = Deutsch; SELECT 1")
		return timeouts() == before && sessions() == 0
	})
	leaveIdleConnection(old)
	reconnect(now)
}
