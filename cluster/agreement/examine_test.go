package agreement

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/cluster/fleet"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/limits"
	"sluice.internal/sluice.git/routing"
)

// testNode has three buckets and a directory.
type testNode struct {
	Monitor
	table  *routing.Table
	source func() string // what a read of the directory finds
	older  bool
}

func newNode(t *testing.T, source func() string, change func(*configs.Config)) *testNode {
	c := table(func(c *configs.Config) {
		c.Buckets, c.DefaultBucket = append(c.Buckets, configs.Bucket{ID: "other", Host: "h3"}), "other"
		c.Limits.StateDir = t.TempDir()
		if c.Directory.File = filepath.Join(c.Limits.StateDir, "tenants.csv"); change != nil {
			change(c)
		}
	}).Router.Config()
	n, past := &testNode{table: routing.NewTable(c, nil), source: source}, time.Now().Add(-time.Hour)
	n.Table, n.Log = func() *routing.Table { return n.table }, slog.New(slog.DiscardHandler)
	n.Reread = func() {
		written := errors.Join(os.WriteFile(c.Directory.File, []byte(n.source()), 0o600), os.Chtimes(c.Directory.File, past, past))
		s, err := n.table.Directory.Next(t.Context(), c)
		if err != nil || written != nil || s.Err != nil {
			t.Fatal(s, err, written)
		}
		n.table = routing.NewTable(c, s)
	}
	n.Reread()
	return n
}

// connect lets the first node call all nodes.
func connect(nodes ...*testNode) *testNode {
	m := nodes[0]
	m.CallAll = func(ctx context.Context, topic string, payload []byte) (all []fleet.Result) {
		for i, n := range nodes {
			r := fleet.Result{Node: fmt.Sprint("n", i), Process: limits.Process(fmt.Sprint(i)), Err: fleet.ErrOlderVersion}
			if topic == Topic {
				r.Reply, r.Err = n.ServeDigest(ctx, "", payload)
			} else if !n.older {
				r.Reply, r.Err = fleet.JSONHandler(n.ServeDetail)(ctx, "", payload)
			}
			all = append(all, r)
		}
		return append(all, fleet.Result{Node: "down", Process: "down", Err: fleet.ErrUnreachable})
	}
	m.CallEach = func(ctx context.Context, topic string, payload []byte) iter.Seq[fleet.Result] {
		return slices.Values(m.CallAll(ctx, topic, payload))
	}
	return m
}

func text(s string) func() string { return func() string { return s } }

func TestWhichBucketsADifferenceConcerns(t *testing.T) {
	const rows = "x,sql1\ny,sql2\n"
	for name, tc := range map[string]struct {
		rows   string
		change func(*configs.Config)
		want   string
	}{
		"nothing":             {rows, nil, ""},
		"extra name":          {rows + "z,sql2\n", nil, "sql2 other"},
		"missed move":         {"x,sql2\ny,sql2\n", nil, "sql1 sql2 other"},
		"overridden database": {rows + "a,sql2\n", nil, "sql1 sql2 other"},
		"extra database":      {rows, func(c *configs.Config) { c.Buckets[1].Databases = []string{"c", "d"} }, "sql2 other"},
		"default":             {rows, func(c *configs.Config) { c.DefaultBucket = "sql2" }, "sql2 other"},
		"address":             {rows, func(c *configs.Config) { c.Buckets[1].Host = "h4" }, "sql2"},
		"route":               {rows, func(c *configs.Config) { c.Routes = nil }, "sql1 sql2 other"},
		"missing bucket":      {rows, func(c *configs.Config) { c.Buckets, c.DefaultBucket = c.Buckets[:2], "" }, "other"},
	} {
		a, b := newNode(t, text(rows), nil), newNode(t, text(tc.rows), tc.change)
		for i, n := range []*testNode{a, b} {
			n.Servers.Track(n.table.Router.Config().EffectiveBuckets()[1])(fmt.Sprint(i), fmt.Sprint(i))
		}
		connect(a, b)
		got := slices.DeleteFunc([]string{"sql1", "sql2", "other"}, func(id string) bool { return len(a.Differences(t.Context(), id)) == 0 })
		if all := a.Differences(t.Context()); strings.Join(got, " ") != tc.want || (len(all) == 0) != (tc.want == "") {
			t.Errorf("%s: concerns %v, want %q; all: %v", name, got, tc.want, all)
		}
	}
}

func TestSignUpsAreNoDifference(t *testing.T) {
	rows := "x,sql1\n"
	source := func() string { // no two reads are equal
		rows += fmt.Sprintf("t%d,sql1\n", len(rows))
		return rows
	}
	b := newNode(t, source, nil)
	a := connect(newNode(t, source, nil), b)
	for _, buckets := range [][]string{nil, {"sql1"}, {"sql2"}, {"other"}} {
		if got := a.Differences(t.Context(), buckets...); len(got) > 0 {
			t.Errorf("%v: %v", buckets, got)
		}
	}
	b.source = func() string { return strings.Replace(source(), "x,sql1", "x,sql2", 1) }
	b.Reread()
	if got := Describe(a.Differences(t.Context(), "sql1")); got != "nodes differ in directory: n0 vs. n1" {
		t.Errorf("a missed move among sign-ups: %q", got)
	}
	if b.older = true; len(a.Differences(t.Context(), "sql1")) == 0 {
		t.Error("a missed move on an older node is ignored")
	}
}

// Every shard changes sooner than a difference is reported.
func TestLastingDifferenceAmongManySignUps(t *testing.T) {
	rows, bucket := "", "sql2"
	a, b := newNode(t, func() string { return "x,sql1\n" + rows }, nil), newNode(t, func() string { return "x," + bucket + "\n" + rows }, nil)
	connect(a, b)
	now, count := time.Now(), 0
	poll := func() bool {
		for range 5 * directoryShards {
			count++
			rows += fmt.Sprintf("t%d,sql1\n", count)
		}
		for _, n := range []*testNode{a, b} {
			n.Reread()
			now = now.Add(10 * time.Second)
			a.Poll(t.Context(), now)
		}
		return len(a.PersistentDifferences()) > 0
	}
	for i := range 6 {
		if got := poll(); got != (i >= 4) {
			t.Errorf("after %d s, reported: %v", 20*(i+1), got)
		}
	}
	if bucket = "sql1"; poll() {
		t.Error("the report outlasts the difference")
	}
}

func TestDigestFollowsChanges(t *testing.T) {
	var rows string
	for i := range 100 {
		rows += fmt.Sprintf("t%d,sql1\n", i)
	}
	n := newNode(t, func() string { return rows }, nil)
	for _, edit := range [][2]string{{"t1,sql1\n", ""}, {"t2,sql1", "t2,sql2"}, {"t3,", "new,sql2\nt3,"}, {"t4,", "t1,sql2\nt4,"}, {"sql1", "sql2"}} {
		n.current()
		rows = strings.ReplaceAll(rows, edit[0], edit[1])
		n.Reread()
		if n.current().directory != newSnapshot(n.table, nil).directory {
			t.Errorf("the digest differs from a new one after %q", edit)
		}
	}
}

func TestAClosingProcessIsNotCompared(t *testing.T) {
	for _, early := range []bool{true, false} {
		closing := newNode(t, text("x,sql1\n"), nil)
		closing.Reread = closing.Withdraw
		if early {
			closing.Withdraw()
			closing.older = true // the digest alone must suffice
		}
		const rows = "x,sql1\ny,sql2\n"
		if got := connect(newNode(t, text(rows), nil), closing, newNode(t, text(rows), nil)).Differences(t.Context()); len(got) > 0 {
			t.Errorf("withdrawn before the comparison: %v; got %v", early, got)
		}
	}
}
