package rig

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// sameResponses compares the JSON fields, metrics and console columns with those of the release.
func sameResponses(t *testing.T, p programs) {
	c := startPeers(t, p)
	c.occupy()
	c.actorPages()
	c.listedRoutes(p.source)
	c.http(http.MethodGet, "/debug/report?format=json")
	c.http(http.MethodGet, "/debug/fleet?search="+User)
	c.request(http.MethodPost, "/debug/console?format=json&envelope=1", "FLEET SHOW BUCKETS")
	c.compareFields("status --json", func(n *Node) fieldTypes {
		program := map[bool]string{true: p.old, false: p.current}[n == c.Nodes[0]]
		out, err := exec.CommandContext(t.Context(), program, "status", "--json", "--address", n.Addr(n.Ports.Health)).Output()
		if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.ExitCode() == 2 { // the pool is full
			err = nil
		}
		f := fieldTypes{}
		f.addJSONValues(out)
		if err != nil || len(f) == 0 {
			t.Fatalf("%s status: %v\n%s", program, err, out)
		}
		return f
	})
	c.commands(func(usage string) bool {
		return strings.HasPrefix(usage, "SHOW") && !strings.Contains(usage, "...") && usage != "SHOW OUTCOMES"
	})
	c.changingCommands()
}

var listedRoute = regexp.MustCompile(`\{"(GET|POST|DELETE) (/[^"{]*)", `)

// listedRoutes compares the HTTP routes in the release's table, apart from those that replace the process.
func (c versionPair) listedRoutes(source string) {
	c.t.Helper()
	text, err := os.ReadFile(filepath.Join(source, "admin/web/routes.go"))
	found := listedRoute.FindAllStringSubmatch(string(text), -1)
	if len(found) < 15 {
		c.t.Fatalf("found %d routes of the release: %v", len(found), err)
	}
	for _, m := range found {
		switch method, path := m[1], m[2]; {
		case path == "/debug/console":
			c.request(method, path+"?format=json", "SHOW BUCKETS")
		case path == "/debug/report/limit":
			c.http(method, path+"?limit=5")
		case path == "/debug/history":
			c.http(method, path+"?bucket="+BucketName(1))
		case strings.HasPrefix(path, "/debug/upgrade"), method == http.MethodDelete && path == "/debug/actors":
		default:
			c.http(method, path)
		}
	}
}

// changingCommands compares the columns of the commands that change something. Many apply to the whole fleet,
// so each node runs the complete list in turn.
func (c versionPair) changingCommands() {
	c.t.Helper()
	bucket, database := BucketName(1), Database(1)
	var results [2]fieldTypes
	for i, n := range c.Nodes {
		results[i] = fieldTypes{}
		for j, text := range []string{
			"PAUSE " + bucket, "RESUME " + bucket,
			"PAUSE DATABASE " + database, "RESUME DATABASE " + database + " TO " + bucket, "FORGET MOVE DATABASE " + database,
			"PAUSE USER one, two", "SHOW OUTCOMES", "RESUME USER one, two", "FORGET ALL MOVES",
			"DISABLE " + bucket, "ENABLE " + bucket, "RECONNECT " + bucket, "WAIT_CLOSE " + bucket,
			"REREAD " + bucket, "REREAD DATABASE " + database, "TRACE t", "TRACE t", "TRACE t STOP",
			"RELOAD", "FLEET RELOAD", "KILL " + c.client(n),
		} {
			columns, _ := c.command(n, text)
			for name, kind := range columns {
				results[i][fmt.Sprintf("command %2d (%s), %s", j+1, strings.Fields(text)[0], name)] = kind
			}
		}
	}
	if missing := results[0].missing(results[1]); len(missing) > 0 {
		c.t.Error(strings.Join(missing, "\n"))
	}
}
