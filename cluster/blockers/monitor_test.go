package blockers

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/analysis/inspect"
	"sluice.internal/sluice.git/analysis/inspect/blocking"
	"sluice.internal/sluice.git/cluster/fleet"
	"sluice.internal/sluice.git/internal/testing/testleak"
	"sluice.internal/sluice.git/internal/testing/testwait"
)

func TestMain(m *testing.M) { testleak.Main(m) }

// testFleet has monitors that exchange answers. Only the first node has a queue and a blocked request, and it has no
// inspection connection. The server of a second bucket hangs.
type testFleet struct {
	monitors       []*Monitor
	queries, calls atomic.Int64
	serverFails    atomic.Bool
}

func startFleet(t *testing.T, nodes int) *testFleet {
	f := &testFleet{}
	for i := range nodes {
		gauges := new(bucket.Gauges)
		buckets := []Bucket{
			{ID: "b", Gauges: gauges, Watch: new(Watch), Ask: func(context.Context) (*blocking.Answer, error) { return f.ask(i) }},
			{ID: "hung", Gauges: gauges, Watch: new(Watch), Ask: func(ctx context.Context) (*blocking.Answer, error) {
				<-ctx.Done()
				return nil, ctx.Err()
			}},
		}
		f.monitors = append(f.monitors, &Monitor{
			Buckets: func() []Bucket { return buckets }, Log: slog.New(slog.DiscardHandler),
			CallAll: func(ctx context.Context, topic string, payload []byte) []fleet.Result {
				return f.callAll(ctx, i, topic, payload)
			},
		})
	}
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	for _, m := range f.monitors {
		running.Go(func() { m.Run(t.Context()) })
		testwait.Pause(t.Context(), 37*time.Millisecond)
	}
	return f
}

func (f *testFleet) bucket(node int) Bucket { return f.monitors[node].Buckets()[0] }

func (f *testFleet) ask(node int) (*blocking.Answer, error) {
	if node == 0 || f.serverFails.Load() {
		return nil, inspect.ErrNotAsked
	}
	f.queries.Add(1)
	a := blocking.NewAnswer([]blocking.Wait{{Waiter: 52, Blocker: 51, For: time.Minute}}, map[blocking.SPID]blocking.Session{51: {Host: "dba"}})
	a.AskedAt = time.Now()
	return a, nil
}

func (f *testFleet) callAll(ctx context.Context, from int, topic string, payload []byte) (all []fleet.Result) {
	f.calls.Add(1)
	for i, m := range f.monitors {
		r := fleet.Result{Self: i == from, Reply: []byte(`{"b": {}}`)}
		if topic == AnswersTopic {
			r.Reply, r.Err = fleet.JSONHandler(m.ServeAnswers)(ctx, "", payload)
		} else if f.bucket(i).Gauges.Waiting.Load() > 0 {
			r.Reply = []byte(`{"b": {"waiting": 1, "running": 1, "connections": [{"spid": 52, "in_use": true}]}}`)
		}
		all = append(all, r)
	}
	return append(all, fleet.Result{Err: fleet.ErrOlderVersion})
}

func TestNodesShareTheServersAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startFleet(t, 8)
		countInAMinute := func(counter *atomic.Int64) int64 {
			testwait.Pause(t.Context(), 2*blocking.MaxAge)
			counter.Store(0)
			testwait.Pause(t.Context(), time.Minute)
			return counter.Load()
		}
		queue := f.bucket(0).Gauges
		queue.Waiting.Store(1)
		if queries := countInAMinute(&f.queries); queries < 30 || queries > 61 {
			t.Errorf("the fleet sent %d queries in a minute", queries)
		}
		for i := range f.monitors {
			if head := f.bucket(i).Report().Head(); head == nil || head.Host != "dba" || head.Finding != blocking.Unidentified {
				t.Errorf("node %d, beside an older node: %+v", i, f.bucket(i).Report())
			}
		}

		f.serverFails.Store(true)
		testwait.Pause(t.Context(), 2*blocking.MaxAge)
		if r := f.bucket(0).Report(); r == nil || r.Problem == "" {
			t.Errorf("without new answers: %+v", r)
		}

		queue.Waiting.Store(0)
		if calls := countInAMinute(&f.calls); calls > 0 || f.bucket(1).Report() != nil {
			t.Errorf("%d calls while nobody waits; report: %+v", calls, f.bucket(1).Report())
		}
	})
}
