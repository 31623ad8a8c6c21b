package admincmd

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/admin/fleetsummary"
	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/cmd/node/cli/tableview"
	"sluice.internal/sluice.git/cmd/node/cli/terminal"
)

type (
	row     = status.Row
	answers = fleetsummary.Responses
)

// healthy returns the responses of a healthy fleet of three nodes and 120 buckets.
func healthy() answers {
	a := answers{Asked: "node-1"}
	for _, node := range []string{"node-1", "node-2", "node-3"} {
		a.Versions = append(a.Versions, row{"node": node, "version": "Sluice 0.4.0", "uptime_s": "4000"})
		a.Health = append(a.Health, row{"node": node, "status": "ok"})
		a.Lists = append(a.Lists, row{"node": node, "list": "clients", "items": "10"})
		for i := range 120 {
			a.Buckets = append(a.Buckets, row{"node": node, "bucket": fmt.Sprintf("bucket-%03d", i), "status": "ok", "in_use": "1", "open": "2", "limit": "10"})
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

func TestTitleCountsRequestsThatAreSetAside(t *testing.T) {
	t.Parallel()
	s := summarize(healthy(), time.Time{})
	for _, n := range []int64{9, 2} {
		s.Holders = append(s.Holders, fleetsummary.Holder{Confirmation: fleetsummary.Confirmation{Confirmed: true, SetAside: n}})
	}
	expect(t, s.Text(terminal.Screen{Width: 80}, 23), "30 clients, 0 waiting, 11 set aside")
}

func TestOneScreenWithProblemsFirst(t *testing.T) {
	t.Parallel()
	a := healthy()
	expect(t, summarize(a, time.Time{}).Text(terminal.Screen{Width: 80}, 23), "OK", "3 nodes, 120 buckets, 30 clients, 0 waiting", "node-3 ok 0.4.0 1h06m 10 120", "bucket-000 ok 3 6 10", "more, all ok")

	a.Buckets[120+117]["status"], a.Buckets[120+117]["error"] = "unreachable", "connection refused"
	a.Buckets[240+90]["waiting"], a.Buckets[240+90]["oldest_wait_ms"] = "41", "7000"
	for range 41 {
		a.Queue = append(a.Queue, row{"node": "node-3", "bucket": "bucket-090", "user": "app", "app": "\x1b[2J", "waited_ms": "7000", "why": "all 10 connections are in use"})
	}
	a.Backends = []row{{"state": "idle"}, {"state": "in use", "bucket": "bucket-090", "node": "node-2", "spid": "60", "held_ms": "61000", "phase": "idle", "in_transaction": "true"}}
	s := summarize(a, time.Time{})
	expect(t, s.Text(terminal.Screen{Width: 80}, 23), "DEGRADED", "bucket-117 on node-2: unreachable: connection refused", "bucket-090: 41 clients waiting for up to 7s",
		`bucket-090 on node-3: 41 of app (\x1b[2J), up to 7s: all 10 connections are in use`, "spid 60 on node-2", "1m01s, idle in a transaction", "node-3", "bucket-117 unreachable", "bucket-090 ok")

	for _, r := range a.Buckets {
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
	if all := s.Text(terminal.Screen{}, 0); strings.Count(all, " ok ") != 1+119 || strings.Count(all, " degraded ") != 2 {
		t.Errorf("without a limit:\n%s", all)
	}
}

func TestWhatIsAProblem(t *testing.T) {
	t.Parallel()
	for want, change := range map[string]func(*answers){
		"OK at": func(a *answers) { // a short queue, an older node, and a node that is being upgraded
			a.Buckets[0]["waiting"], a.Buckets[0]["oldest_wait_ms"] = "3", "200"
			a.Buckets[0]["active_keys"], a.Buckets[120]["active_keys"] = "5", "5"
			a.Buckets = append(a.Buckets, a.Buckets[120])
			a.Health[2] = row{"node": "node-3", "node_error": "unknown command SHOW HEALTH"}
			a.Versions = append(a.Versions, row{"node": "node-2", "uptime_s": "9000", "draining": "true"})
			a.Health = append(a.Health, row{"node": "node-2", "uptime_s": "9000", "status": "draining", "problems": "draining"})
		},
		"node-4: no status: unreachable NODE STATUS VERSION UPTIME CLIENTS IN USE WAITING node-4 unknown": func(a *answers) {
			a.Versions, a.Buckets = append(a.Versions, row{"node": "node-4", "node_error": "unreachable"}), append(a.Buckets, row{"node": "node-4", "node_error": "timed out"})
		},
		"node-4: the node has failed or cannot be reached, and did not shut down gracefully NODE": func(a *answers) {
			a.Health[0]["failed_nodes"], a.Health[1]["failed_nodes"] = "node-4", status.JoinList([]string{"node-3", "node-4"})
		},
		"bucket-000: max_connections is 10, but the pool keys on 2 nodes need at least 11": func(a *answers) {
			a.Buckets[0]["active_keys"], a.Buckets[120]["active_keys"] = "5", "6"
		},
		"node-2: not part of the fleet: the ledger is unreachable. Restore Redis": func(a *answers) {
			a.Health[1]["status"], a.Health[1]["problems"] = "outside", "not part of the fleet: the ledger is unreachable"
		},
		"node-2: the ledger is recovering. Redis is new or has lost data.": func(a *answers) {
			a.Health[1]["status"], a.Health[1]["problems"] = "degraded", "the ledger is recovering"
		},
		"node-2: the node is draining": func(a *answers) { a.Versions[1]["draining"] = "true" },
		"all nodes: the ledger is unreachable. Restore Redis, or correct the redis settings and reload. Do not restart nodes until then. Unless a majority of limits.witnesses is up, nodes disconnect their clients after limits.hold_time. all nodes: no route": func(a *answers) {
			for _, r := range a.Health {
				r["status"], r["problems"] = "degraded", status.JoinList([]string{"the ledger is unreachable", "no route"})
			}
		},
		"database acme is paused, with 5 clients waiting. Unless a move or other maintenance is in progress, run RESUME DATABASE 'acme' NODE": func(a *answers) {
			a.Pauses = []row{{"node": "node-1", "kind": "database", "name": "acme", "waiting": "2"}, {"node": "node-2", "kind": "database", "name": "acme", "waiting": "3"}}
		},
	} {
		a := healthy()
		change(&a)
		s := summarize(a, time.Time{})
		expect(t, s.Text(terminal.Screen{}, 30), want)
		if s.OK() != (want == "OK at") {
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
		err := StatusOutput{Writer: &out, JSON: asJSON}.Watch(ctx, 0, func() (Snapshot, error) {
			if calls++; calls == 1 {
				return Snapshot{}, errors.New("refused")
			} else if calls > 2 {
				cancel()
			}
			return summarize(healthy(), time.Time{}), nil
		})
		cancel()
		expect(t, out.String(), want...)
		if err != nil || strings.Contains(out.String(), "\x1b") {
			t.Errorf("%v: %q", err, out.String())
		}
	}
}

func TestErrorsAndHeldConnectionsAreExplained(t *testing.T) {
	t.Parallel()
	a := healthy()
	for _, node := range []string{"node-1", "node-1", "node-2"} {
		a.Errors = append(a.Errors, row{"node": node, "cause": "no_route", "cause_last_minute": "2", "user": "app", "database": "acme", "message": "no bucket matches"})
	}
	a.Errors = append(a.Errors, row{"node": "node-1", "cause": "killed", "cause_last_minute": "0"}, row{"node": "node-3", "node_error": "unknown command"})
	diagnoses := map[string]string{"pinned: temp_table": "pinned", "idle in a transaction": "idle_in_transaction"}
	for why, ms := range map[string]string{"pinned: temp_table": "3000", "idle in a transaction": "4", "running a request": "9000"} {
		a.Pooling = append(a.Pooling, row{"node": "node-1", "bucket": "bucket-000", "diagnosis": diagnoses[why], "why": why, "backends": "2", "longest_ms": ms, "apps": "cart"})
	}
	a.Pooling = append(a.Pooling, row{"node": "node-2", "bucket": "bucket-000", "diagnosis": "stalled", "why": "stalled: 1 clients have stopped reading"})
	a.Buckets[0]["waiting"] = "1"
	a.Backends = []row{{"state": "in use", "bucket": "bucket-000", "phase": "busy", "held_ms": "4000", "unread_ms": "3000"}}
	s := summarize(a, time.Time{})
	expect(t, s.Text(terminal.Screen{}, 0), "OK at", "4 no_route, such as app@acme: no bucket matches HELD LONGEST", "4s, not reading its result",
		"node-2: stalled", "2 connections (cart), up to 3s, pinned: temp_table. NODE")
	if text := s.Text(terminal.Screen{Width: 80}, 12); strings.Count(text, "\n") > 12 || !strings.Contains(text, "stalled") {
		t.Errorf("on a small screen:\n%s", text)
	}
}

func TestFailureOutranksAPause(t *testing.T) {
	t.Parallel()
	a := healthy()
	a.Buckets[0]["status"], a.Buckets[120]["status"], a.Buckets[240]["status"] = "paused", "unreachable", "disabled"
	if b := summarize(a, time.Time{}).Buckets[0]; b.Status != "unreachable" || fmt.Sprint(b.Nodes) != "[node-2]" {
		t.Errorf("%+v", b)
	}
}

func TestBlockerAndAdviceFollowTheProblems(t *testing.T) {
	t.Parallel()
	a := healthy()
	a.Health[1]["failed_upgrade"] = "2026-01-02T03:04:05Z: " + strings.Repeat("a long reason ", 50)
	a.Pooling = []row{{"node": "node-3", "bucket": "bucket-007", "diagnosis": "slow_responses", "why": "slow responses: 9 of 9", "what_helps": "See SHOW STATEMENTS."}}
	expect(t, summarize(a, time.Time{}).Text(terminal.Screen{Width: 80}, 23),
		"OK at", "ADVICE node-2: the upgrade failed at 2026", "run sluice upgrade", "bucket-007 on node-3: slow responses: 9 of 9 See FLEET SHOW STATEMENTS.")

	a.Buckets[0]["waiting"], a.Buckets[0]["oldest_wait_ms"] = "3", "6000"
	a.Backends = []row{
		{"state": "in use", "bucket": "bucket-000", "node": "node-1", "spid": "51", "database": "shop", "phase": "busy", "held_ms": "90000"},
		{
			"state": "in use", "bucket": "bucket-000", "node": "node-2", "spid": "60", "database": "shop", "phase": "idle", "held_ms": "9000", "idle_ms": "8000",
			"in_transaction": "true", "client": "7", "address": "10.0.0.1:5000",
		},
	}
	expect(t, summarize(a, time.Time{}).Text(terminal.Screen{Width: 80}, 23), "PROBLEMS", "LIKELY BLOCKER bucket-000: spid 60 on node-2", "8s, idle in a transaction",
		"This is a guess", "ADVICE")

	a.Backends = append(a.Backends, row{
		"state": "in use", "bucket": "bucket-000", "node": "node-1", "spid": "61", "database": "shop", "phase": "idle", "idle_ms": "7000",
		"in_transaction": "true", "may_have_written": "true", "client": "8",
	})
	expect(t, summarize(a, time.Time{}).Text(terminal.Screen{Width: 80}, 23), "LIKELY BLOCKER bucket-000: spid 61 on node-1", "that may have written Or spid 60 on node-2",
		"2 clients may be the blocker", "sys.dm_os_waiting_tasks")
}

func TestClientsModesAndHostNames(t *testing.T) {
	t.Parallel()
	a := healthy()
	for i, mode := range map[int]string{0: "transaction", 120: "transaction", 1: "session", 121: "observe", 241: "session"} {
		a.Buckets[i]["clients"], a.Buckets[i]["pooling"] = "7", mode
	}
	a.Buckets[0]["waiting"] = "1"
	a.Backends = []row{
		{"state": "in use", "bucket": "bucket-000", "spid": "51", "database": "shop", "phase": "busy", "held_ms": "9000"},
		{"state": "in use", "bucket": "bucket-000", "user": "app", "database": "shop", "phase": "idle", "idle_ms": "9000", "in_transaction": "true", "host": "TILL-7"},
	}
	expect(t, summarize(a, time.Time{}).Text(terminal.Screen{Width: 80}, 0), "LIKELY BLOCKER", "app@shop from TILL-7, 9s", "CLIENTS POOLING",
		"bucket-000 ok 3 6 10 1 - 14 transaction", "bucket-001 ok 3 6 10 0 - 21 mixed", "bucket-002 ok 3 6 10 0 - - -")
}

func summarize(a answers, now time.Time) Snapshot { return Snapshot{fleetsummary.Summarize(a, now)} }
