package web_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
)

// Actor lists can be filtered by kind and bucket, sorted and limited. A single actor shows what it
// waits for.
func TestDebugLists(t *testing.T) {
	s := nodetest.Server(t, sandbox.Options{})
	c := nodetest.Config(nodetest.Bucket("bucket-001", s, 2, "app1"), nodetest.Bucket("bucket-002", s, 2, "app2"))
	c.Proxy.Pooling = configs.PoolingTransaction
	n := nodetest.Start(t, c)
	first := n.Conn(t, "app1", "app name", "first")
	nodetest.One[int](t, first, "SELECT 1")
	nodetest.Eventually(t, "the first client is idle, before the second", func() bool {
		_, body := n.Get(t, "health", "/debug/actors?state=1&kind=session")
		active, _ := n.Metric(t, `proxy_connections_active{bucket_id="bucket-001"}`)
		return active == 0 && strings.Contains(body, "client: its next request")
	})
	pinned := n.Conn(t, "app1", "app name", "pinned")
	nodetest.One[int](t, pinned, "CREATE TABLE #t (a int) SELECT 1")
	holder := n.Conn(t, "app1", "app name", "holder")
	nodetest.One[int](t, holder, "SELECT 1")
	waiter := n.Conn(t, "app1", "app name", "waiter")
	nodetest.One[int](t, waiter, "SELECT 1")
	go func() { _, _ = holder.ExecContext(t.Context(), "WAITFOR DELAY '00:02:00'") }()
	nodetest.Eventually(t, "both backends are taken", func() bool {
		v, _ := n.Metric(t, `proxy_connections_active{bucket_id="bucket-001"}`)
		return v == 2
	})
	go func() { _, _ = waiter.ExecContext(t.Context(), "SELECT 2") }()
	nodetest.Eventually(t, "one waits", func() bool {
		v, _ := n.Metric(t, `proxy_queue_length{bucket_id="bucket-001"}`)
		return v == 1
	})
	type actorState struct {
		ID     uint64 `json:"id"`
		Bucket string `json:"bucket"`
		State  struct {
			App     string `json:"app"`
			Waiting int    `json:"waiting"`
			Wait    struct {
				For      string `json:"for"`
				Why      string `json:"why"`
				Position int    `json:"position"`
			} `json:"wait"`
		} `json:"state"`
	}
	list := func(query string) (apps []string, left int, all []actorState) {
		t.Helper()
		code, body := n.Get(t, "health", "/debug/actors?state=1&"+query)
		var rep struct {
			Actors []actorState `json:"actors"`
			Left   int          `json:"actors_left_out"`
		}
		if err := json.Unmarshal([]byte(body), &rep); err != nil || code != http.StatusOK {
			t.Fatalf("%s: %d %v %s", query, code, err, body)
		}
		for _, a := range rep.Actors {
			apps = append(apps, a.State.App)
		}
		return apps, rep.Left, rep.Actors
	}
	for query, want := range map[string]string{
		"kind=session&sort=age":                        "[first pinned holder waiter] 0",
		"kind=session&sort=age&n=2":                    "[first pinned] 2",
		"kind=session&sort=id&n=1&bucket=bucket-001":   "[first] 3",
		"kind=session&sort=wait&n=3":                   "[waiter holder first] 1",
		"kind=session&sort=pinned":                     "[pinned] 0",
		"kind=session&sort=wait&bucket=bucket-002":     "[] 0",
		"kind=session&bucket=bucket-002":               "[] 0",
		"kind=bucket&bucket=bucket-002&sort=queued":    "[] 0",
		"kind=nothing":                                 "[] 0",
		"kind=session&sort=queued&n=4&bucket=bucket-x": "[] 0",
	} {
		apps, left, all := list(query)
		if strings.HasPrefix(query, "kind=bucket") {
			if len(all) != 1 || all[0].Bucket != "bucket-002" {
				t.Errorf("%s: %+v", query, all)
			}
			continue
		}
		if got := fmt.Sprint(apps, left); got != want {
			t.Errorf("%s: %s, want %s", query, got, want)
		}
	}
	for id, want := range map[string]int{"bucket-001": 1, "bucket-002": 0} {
		if _, _, queues := list("kind=queue&bucket=" + id); len(queues) != 1 || queues[0].Bucket != id || queues[0].State.Waiting != want {
			t.Errorf("the queues of %s are %+v, want one with %d waiting", id, queues, want)
		}
	}
	_, _, waiting := list("kind=session&sort=wait&n=1")
	code, body := n.Get(t, "health", "/debug/actors?id="+strconv.FormatUint(waiting[0].ID, 10))
	var a actorState
	if err := json.Unmarshal([]byte(body), &a); err != nil || code != http.StatusOK {
		t.Fatal(code, err, body)
	}
	if a.State.Wait.For != "backend" || a.State.Wait.Position != 1 || a.State.Wait.Why != "all 2 connections are in use" {
		t.Errorf("the waiter: %+v", a)
	}
	for query, want := range map[string]int{
		"kind=session&n=0": 400, "kind=session&n=1001": 400, "kind=session&sort=x": 400, "kind=queue&sort=wait": 400,
		"show=x": 400, "show=queue&format=x": 400, "show=queue&n=x": 400, "id=x": 400, "id=99999": 404, "show=queue&format=csv": 200,
	} {
		if code, _ := n.Get(t, "health", "/debug/actors?"+query); code != want {
			t.Errorf("%s: %d, want %d", query, code, want)
		}
	}
}
