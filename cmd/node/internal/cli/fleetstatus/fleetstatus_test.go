package fleetstatus

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/cmd/node/internal/admin/status"
	"sluice.internal/sluice.git/cmd/node/internal/cli/adminclient"
	"sluice.internal/sluice.git/cmd/node/internal/cli/tableview"
	"sluice.internal/sluice.git/cmd/node/internal/cli/terminal"
)

type row = adminclient.Row

// healthy is a fleet of three nodes and 120 buckets.
func healthy() answers {
	a := answers{asked: "node-1"}
	for _, node := range []string{"node-1", "node-2", "node-3"} {
		a.versions = append(a.versions, row{"node": node, "version": "Sluice 0.4.0", "uptime_s": "4000"})
		a.health = append(a.health, row{"node": node, "status": "ok"})
		a.lists = append(a.lists, row{"node": node, "list": "clients", "items": "10"})
		for i := range 120 {
			a.buckets = append(a.buckets, row{"node": node, "bucket": fmt.Sprintf("bucket-%03d", i), "status": "ok", "in_use": "1", "open": "2", "limit": "10"})
		}
	}
	return a
}

func expect(t *testing.T, text string, inOrder ...string) {
	t.Helper()
	rest := strings.Join(strings.Fields(text), " ")
	for _, want := range inOrder {
		var found bool
		if _, rest, found = strings.Cut(rest, want); !found {
			t.Fatalf("%q is missing or out of order in:\n%s", want, text)
		}
	}
}

func TestOneScreenWithProblemsFirst(t *testing.T) {
	t.Parallel()
	a := healthy()
	expect(t, summarize(a, time.Time{}).Text(terminal.Screen{Width: 80}, 23), "OK", "3 nodes, 120 buckets, 30 clients, 0 waiting", "node-3 ok 0.4.0 1h06m 10 120", "bucket-000 ok 3 6 10", "more, all ok")

	a.buckets[120+117]["status"], a.buckets[120+117]["error"] = "unreachable", "connection refused"
	a.buckets[240+90]["waiting"], a.buckets[240+90]["oldest_wait_ms"] = "41", "7000"
	for range 41 {
		a.queue = append(a.queue, row{"node": "node-3", "bucket": "bucket-090", "user": "app", "app": "\x1b[2J", "waited_ms": "7000", "why": "all 10 connections are in use"})
	}
	s := summarize(a, time.Time{})
	s.addHolder([]row{{"state": "idle"}, {"state": "in use", "bucket": "bucket-090", "node": "node-2", "spid": "60", "held_ms": "61000", "phase": "idle", "in_transaction": "true"}})
	expect(t, s.Text(terminal.Screen{Width: 80}, 23), "DEGRADED", "bucket-117 on node-2: unreachable: connection refused", "bucket-090: 41 clients waiting for up to 7s",
		`bucket-090 on node-3: 41 of app (\x1b[2J), up to 7s: all 10 connections are in use`, "spid 60 on node-2", "1m01s, idle in a transaction", "node-3", "bucket-117 unreachable", "bucket-090 ok")

	for _, r := range a.buckets {
		r["status"], r["error"], r["bucket"] = "unreachable", strings.Repeat("a long error ", 40), r["bucket"]+strings.Repeat("界", 40)
	}
	for _, s := range []Snapshot{s, summarize(a, time.Time{})} {
		for _, size := range [][2]int{{80, 23}, {60, 30}, {200, 60}} {
			text := s.Text(terminal.Screen{Width: size[0]}, size[1])
			if n := strings.Count(text, "\n"); n > size[1] || n < size[1]-2 {
				t.Errorf("%d lines for %v:\n%s", n, size, text)
			}
			for line := range strings.SplitSeq(text, "\n") {
				if tableview.Width(line) > size[0] {
					t.Errorf("wider than %d: %s", size[0], line)
				}
			}
		}
	}
	if all := s.Text(terminal.Screen{}, 0); strings.Count(all, " ok ") != 3+119 {
		t.Errorf("without a limit:\n%s", all)
	}
}

func TestWhatIsAProblem(t *testing.T) {
	t.Parallel()
	for want, change := range map[string]func(*answers){
		"OK at": func(a *answers) { // a short queue, an older node, and a node that is being upgraded
			a.buckets[0]["waiting"], a.buckets[0]["oldest_wait_ms"] = "3", "200"
			a.buckets[0]["active_keys"], a.buckets[120]["active_keys"] = "5", "5"
			a.buckets = append(a.buckets, a.buckets[120])
			a.health[2] = row{"node": "node-3", "node_error": "unknown command SHOW HEALTH"}
			a.versions = append(a.versions, row{"node": "node-2", "uptime_s": "9000", "draining": "true"})
			a.health = append(a.health, row{"node": "node-2", "uptime_s": "9000", "status": "draining", "problems": "draining"})
		},
		"node-4: no status: unreachable NODE STATUS VERSION UPTIME CLIENTS IN USE WAITING node-4 unknown": func(a *answers) {
			a.versions, a.buckets = append(a.versions, row{"node": "node-4", "node_error": "unreachable"}), append(a.buckets, row{"node": "node-4", "node_error": "timed out"})
		},
		"node-4: the node has failed or cannot be reached, and did not shut down gracefully NODE": func(a *answers) {
			a.health[0]["failed_nodes"], a.health[1]["failed_nodes"] = "node-4", status.JoinList([]string{"node-3", "node-4"})
		},
		"bucket-000: max_connections is 10, but the pool keys on 2 nodes need at least 11": func(a *answers) {
			a.buckets[0]["active_keys"], a.buckets[120]["active_keys"] = "5", "6"
		},
		"node-2: the node is draining": func(a *answers) { a.versions[1]["draining"] = "true" },
		"all nodes: the ledger is unreachable all nodes: no route": func(a *answers) {
			for _, r := range a.health {
				r["status"], r["problems"] = "degraded", status.JoinList([]string{"the ledger is unreachable", "no route"})
			}
		},
		"node-1: the directory cannot be read: gone": func(a *answers) {
			a.health, a.askedHealth = nil, &status.Health{Status: "degraded", Directory: &status.DirectoryHealth{Error: "gone"}}
		},
		"database acme is paused, with 5 clients waiting NODE": func(a *answers) {
			a.pauses = []row{{"node": "node-1", "kind": "database", "name": "acme", "waiting": "2"}, {"node": "node-2", "kind": "database", "name": "acme", "waiting": "3"}}
		},
	} {
		a := healthy()
		change(&a)
		s := summarize(a, time.Time{})
		if expect(t, s.Text(terminal.Screen{}, 30), want); s.OK() != (want == "OK at") {
			t.Errorf("%s: the status is %s", want, s.Status)
		}
	}
}

func TestWatchOutlastsErrors(t *testing.T) {
	t.Parallel()
	for asJSON, want := range map[bool][]string{false: {"UNKNOWN", "refused", "OK at"}, true: {`"error":"refused"`, `{"status":"ok"`}} {
		ctx, cancel := context.WithCancel(t.Context())
		var out strings.Builder
		calls := 0
		err := Output{Writer: &out, JSON: asJSON}.Watch(ctx, 0, func() (Snapshot, error) {
			if calls++; calls == 1 {
				return Snapshot{}, errors.New("refused")
			} else if calls > 2 {
				cancel()
			}
			return summarize(healthy(), time.Time{}), nil
		})
		cancel()
		if expect(t, out.String(), want...); err != nil || strings.Contains(out.String(), "\x1b") {
			t.Errorf("%v: %q", err, out.String())
		}
	}
}
