package rig

import (
	"bytes"
	"cmp"
	"context"
	"database/sql"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"sluice.internal/sluice.git/internal/testing/testdriver"
)

// buildVersion matches the one label whose value differs between releases.
var buildVersion = regexp.MustCompile(`proxy_build_info\{version="[^"]*"`)

// fieldTypes maps the names in a response to their types.
type fieldTypes map[string]string

// allowedMissing matches the names that the current version is allowed to lack.
var allowedMissing = []*regexp.Regexp{
	// The current version's Redis client does not send HELLO.
	regexp.MustCompile(`^proxy_redis_.*"hello"`),
	// Only the node that starts a fleet recovers the ledger. Here that is the release's node.
	regexp.MustCompile(`^proxy_redis_.*"recover"`),
}

// missing lists the names in a release's response that the current version lacks.
func (f fieldTypes) missing(now fieldTypes) (all []string) {
	for _, name := range slices.Sorted(maps.Keys(f)) {
		meant := slices.ContainsFunc(allowedMissing, func(r *regexp.Regexp) bool { return r.MatchString(name) })
		if now[name] != f[name] && !meant {
			all = append(all, fmt.Sprintf("%s: was %s, is %s", name, f[name], cmp.Or(now[name], "missing")))
		}
	}
	return all
}

// addJSON adds fields by their path. All entries of a list share one path.
func (f fieldTypes) addJSON(path string, v any) {
	switch v := v.(type) {
	case map[string]any:
		for name, value := range v {
			f.addJSON(path+"."+name, value)
		}
	case []any:
		f[path] = "a list"
		for _, value := range v {
			f.addJSON(path+"[]", value)
		}
	case nil: // null is compatible with any type
	default:
		f[path] = fmt.Sprintf("%T", v)
	}
}

// addJSONValues adds the fields of a response with one or more JSON values. Other text has none.
func (f fieldTypes) addJSONValues(text []byte) {
	for d := json.NewDecoder(bytes.NewReader(text)); ; {
		var v any
		if d.Decode(&v) != nil {
			return
		}
		f.addJSON("", v)
	}
}

var metricType = regexp.MustCompile(`(?m)^# TYPE (\w+) (\w+)$`)

// addMetrics adds metrics with their labels.
func (f fieldTypes) addMetrics(page []byte) {
	for name := range ParseMetrics(page) {
		f[name] = "a number"
	}
	for _, m := range metricType.FindAllSubmatch(page, -1) {
		f["type of "+string(m[1])] = string(m[2])
	}
}

// versionPair is a node of a release and a node of the current version, in the same state.
type versionPair struct {
	*Cluster
	t        *testing.T
	consoles map[*Node]*sql.DB
}

// compareFields fails if the current version's response lacks anything in the release's. It waits for
// the nodes to reach the same state.
func (c versionPair) compareFields(what string, answer func(n *Node) fieldTypes) {
	c.t.Helper()
	var missing []string
	if !Eventually(c.t.Context(), 10*time.Second, func() bool {
		missing = answer(c.Nodes[0]).missing(answer(c.Nodes[1]))
		return len(missing) == 0
	}) {
		c.t.Errorf("%s:\n%s", what, strings.Join(missing, "\n"))
	}
}

// http compares the responses for a path, in which CLIENT stands for a client id.
func (c versionPair) http(method, path string) {
	c.t.Helper()
	c.request(method, path, "")
}

// request is like http, for a request with a body.
func (c versionPair) request(method, path, content string) {
	c.t.Helper()
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	c.compareFields(method+" "+path, func(n *Node) fieldTypes {
		port := n.Ports.Health
		if path == "/metrics" {
			port = n.Ports.Metrics
		}
		address := "http://" + n.Addr(port) + strings.ReplaceAll(path, "CLIENT", c.client(n))
		req, err := http.NewRequestWithContext(c.t.Context(), method, address, strings.NewReader(content))
		if err != nil {
			c.t.Fatal(err)
		}
		resp, err := client.Do(req)
		if err != nil {
			c.t.Fatal(err)
		}
		defer resp.Body.Close()
		body, err := io.ReadAll(resp.Body)
		if err != nil {
			c.t.Fatal(err)
		}
		if n == c.Nodes[0] && resp.StatusCode >= http.StatusBadRequest {
			c.t.Errorf("the release does not answer %s %s: %s", method, address, body)
		}
		f := fieldTypes{"status": resp.Status, "content": resp.Header.Get("Content-Type")}
		f.addJSONValues(body)
		if strings.HasSuffix(path, "/metrics") {
			body = buildVersion.ReplaceAll(body, []byte(`proxy_build_info{version="VERSION"`))
			f.addMetrics(bytes.ReplaceAll(body, []byte(n.Name), []byte("NODE")))
		}
		return f
	})
}

// values compares both versions' responses for every valid value of a URL parameter. query is the
// URL up to that value. To discover the valid values, it sends an invalid one to the release,
// whose error message lists them.
func (c versionPair) values(query string) {
	c.t.Helper()
	text, _, err := c.Probe.Get(c.t.Context(), c.Nodes[0], query+"x")
	if err != nil {
		c.t.Fatal(err)
	}
	found := 0
	for _, word := range regexp.MustCompile(`\w+`).FindAllString(string(text), -1) {
		if _, code, err := c.Probe.Get(c.t.Context(), c.Nodes[0], query+word); err == nil && code == http.StatusOK {
			c.http(http.MethodGet, query+word)
			found++
		}
	}
	if found < 3 {
		c.t.Errorf("%s: found %d values in %q", query, found, text)
	}
}

// command runs a console command on a node. It returns the names and types of the result's columns,
// and the values in the first column.
func (c versionPair) command(n *Node, text string) (f fieldTypes, first []string) {
	c.t.Helper()
	rows, err := c.consoles[n].QueryContext(c.t.Context(), text)
	if err != nil {
		c.t.Fatalf("%s: %s: %v", n.Name, text, err)
	}
	defer rows.Close() //nolint:errcheck // all rows are read
	columns, err := rows.ColumnTypes()
	if err != nil {
		c.t.Fatal(err)
	}
	f = fieldTypes{}
	for i, col := range columns {
		f[fmt.Sprintf("column %2d", i+1)] = col.Name() + " " + col.DatabaseTypeName()
	}
	values := make([]any, len(columns))
	for i := range values {
		values[i] = new(any)
	}
	for rows.Next() {
		if err := rows.Scan(values...); err != nil {
			c.t.Fatal(err)
		}
		first = append(first, fmt.Sprint(*values[0].(*any)))
	}
	if err := rows.Err(); err != nil {
		c.t.Fatal(err)
	}
	return f, first
}

// client returns the id of a client of the first bucket.
func (c versionPair) client(n *Node) string {
	c.t.Helper()
	_, all := c.command(n, "SHOW CLIENTS "+BucketName(0))
	if len(all) == 0 {
		c.t.Fatal("no clients are left at ", n.Name)
	}
	return all[0]
}

// commands compares the console commands that the release lists.
func (c versionPair) commands(which func(usage string) bool) {
	c.t.Helper()
	_, all := c.command(c.Nodes[0], "SHOW HELP")
	for _, usage := range slices.DeleteFunc(all, func(usage string) bool { return !which(usage) }) {
		answer := func(n *Node) fieldTypes {
			text := strings.NewReplacer("[", "", "]", "", "bucket", BucketName(1), "seconds", "0", "name", Database(1)).Replace(usage)
			if usage == "KILL client" || usage == "SHOW CLIENT id" {
				text = usage[:strings.LastIndex(usage, " ")+1] + c.client(n)
			}
			f, first := c.command(n, text)
			if usage == "SHOW CONFIG" || usage == "SHOW LISTS" { // these commands return names in rows, not as columns
				for _, name := range first {
					f[name] = "a row"
				}
			}
			return f
		}
		if strings.HasPrefix(usage, "SHOW") {
			c.compareFields(usage, answer)
		} else if missing := answer(c.Nodes[0]).missing(answer(c.Nodes[1])); len(missing) > 0 {
			c.t.Errorf("%s:\n%s", usage, strings.Join(missing, "\n"))
		}
	}
}

// actorPages compares the forms of /debug/actors and /debug/tenants.
func (c versionPair) actorPages() {
	t := c.t
	t.Helper()
	c.http(http.MethodGet, "/debug/actors?id=CLIENT")
	var page struct{ Kinds []struct{ Kind string } }
	text, _, err := c.Probe.Get(t.Context(), c.Nodes[0], "/debug/actors?kind=session")
	if err == nil {
		err = json.Unmarshal(text, &page)
	}
	if err != nil || len(page.Kinds) < 4 {
		t.Fatalf("kinds of actors: %v, %v", page, err)
	}
	for _, k := range page.Kinds {
		c.http(http.MethodGet, "/debug/actors?state=1&kind="+url.QueryEscape(k.Kind))
	}
	for _, query := range []string{"/debug/actors?show=", "/debug/actors?show=lists&format=", "/debug/actors?kind=session&sort=", "/debug/tenants?by="} {
		c.values(query)
	}
}

func startCompared(t *testing.T, p programs, changes ...func(*Options)) versionPair {
	t.Helper()
	c := versionPair{t: t, consoles: map[*Node]*sql.DB{}}
	c.Cluster = newTestFleet(t, p.old, 2, func(o *Options) {
		o.Limit, o.Set, o.QueueTimeout = 4, []string{"proxy.pooling=transaction"}, time.Minute
		for _, change := range changes {
			change(o)
		}
	})
	for i, n := range c.Nodes {
		text, err := os.ReadFile(n.proxyFile())
		if err == nil {
			text = append(text, "\nadmin: {users: [{user: "+User+", password: "+Password+", roles: [admin]}]}\n"...)
			err = os.WriteFile(n.proxyFile(), text, 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
		c.opts.Sluice = []string{p.old, p.current}[i]
		if err := n.Start(fmt.Sprintf("--limits.bootstrap=%v", i == 0)); err != nil {
			t.Fatal(err)
		}
		if err := n.Ready(t.Context()); err != nil {
			t.Fatal(err)
		}
		c.consoles[n] = open(t, n, "sluice")
	}
	return c
}

// occupy connects four clients to each node: one is pinned, one is busy in a transaction, one waits
// in the queue, and one is idle. It alternates between the two nodes, so that each node gets half
// of the server connections.
func (c versionPair) occupy() {
	c.t.Helper()
	ctx, stop := context.WithCancel(c.t.Context())
	var all sync.WaitGroup
	c.t.Cleanup(func() { stop(); all.Wait() })
	for _, client := range []struct {
		bucket         int
		first, text    string // the first batch must complete, because a catalog query can make the counts match early
		inUse, waiting int    // the bucket's expected counts on each node after the client connects
	}{
		{0, "CREATE TABLE #items (id int CHECK (id > 0))", "SELECT 1", 1, 0},
		{0, "BEGIN TRAN; SELECT 1", "WAITFOR DELAY '00:01'", 2, 0},
		{0, "", "SELECT 1", 2, 1},
		{1, "", "SELECT 1", 0, 0},
	} {
		for _, n := range c.Nodes {
			conn, err := open(c.t, n, Database(client.bucket)).Conn(ctx)
			if err == nil && client.first != "" {
				_, err = conn.ExecContext(ctx, client.first)
			}
			if err != nil {
				c.t.Fatal(err)
			}
			all.Go(func() { _, _ = conn.ExecContext(ctx, client.text) })
			awaitCondition(c.t, n.Name+" has a client for "+client.text, 10*time.Second, func(ctx context.Context) bool {
				h, err := c.Probe.Health(ctx, n)
				return err == nil && h.Buckets[client.bucket].InUse == client.inUse && h.Buckets[client.bucket].Waiting == client.waiting
			})
		}
	}
}

// open returns a handle of a database behind a node.
func open(t *testing.T, n *Node, database string) *sql.DB {
	t.Helper()
	db, err := testdriver.Open("sqlserver://" + User + ":" + Password + "@" + n.Addr(n.Ports.TDS) + "?encrypt=disable&database=" + database)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = db.Close() })
	return db
}

// sameFlags compares the commands and flags of both binaries.
func sameFlags(t *testing.T, p programs) {
	help := func(program string, args ...string) string {
		out, err := exec.CommandContext(t.Context(), program, args...).CombinedOutput()
		if err != nil {
			t.Errorf("%s %v: %v", program, args, err)
		}
		return string(out)
	}
	of := func(program, allFlags string) fieldTypes {
		f := fieldTypes{}
		for _, m := range regexp.MustCompile(`(?m)^  ([a-z]+)  `).FindAllStringSubmatch(help(program, "help"), -1) {
			f[m[1]] = "a command"
			for _, flag := range regexp.MustCompile(`(?m)^ +--([^\s[]+)`).FindAllStringSubmatch(help(program, m[1], allFlags), -1) {
				f[m[1]+" --"+flag[1]] = "a flag"
			}
		}
		return f
	}
	old := of(p.old, "--help")
	if len(old) < 50 {
		t.Errorf("the release has %v", old)
	}
	if missing := old.missing(of(p.current, "--help-all")); len(missing) > 0 {
		t.Error(strings.Join(missing, "\n"))
	}
}
