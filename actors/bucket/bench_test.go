package bucket

import (
	"context"
	"io"
	"log/slog"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/tds"
)

// BenchmarkGrantLocalSlot measures the time from a request to its grant when a slot is free, with a
// warm connection and with an instant login. ns/op includes the release; p50-ns and p99-ns do not.
func BenchmarkGrantLocalSlot(b *testing.B) {
	b.Run("warm", func(b *testing.B) { benchmarkGrant(b, Unused) })
	b.Run("slot", func(b *testing.B) { benchmarkGrant(b, Broken) })
}

// BenchmarkGrantContended measures a request and its release with far more clients than connections,
// so that nearly all requests are queued.
func BenchmarkGrantContended(b *testing.B) {
	const limit, clients = 8, 64
	sys, gov, end := benchmarkBucket(b, limit)
	defer end()
	b.ReportAllocs()
	b.ResetTimer()
	var wg sync.WaitGroup
	var left atomic.Int64
	left.Store(int64(b.N))
	for range clients {
		s := actor.Spawn(sys, "session", func() actor.Actor[sessionMsg] { return &session{} }, actor.With())
		ask, grants := askFor(s)
		wg.Go(func() {
			for left.Add(-1) >= 0 {
				ask.Request = request(s.ID(), "ann", "db", "p")
				if err := gov.TellHere(ask); err != nil {
					b.Error(err)
					return
				}
				g := <-grants
				if g.Err != nil {
					b.Error(g.Err)
					return
				}
				runtime.Gosched() // let other clients arrive
				if err := gov.TellHere(Release{Session: s.ID(), Lease: g.Lease, How: Unused}); err != nil {
					b.Error(err)
				}
			}
		})
	}
	wg.Wait()
	b.StopTimer()
}

func askFor(s actor.Ref[sessionMsg]) (Acquire, chan Grant) {
	grants := make(chan Grant, 1)
	return Acquire{
		Watch: func(c *actor.Context[Msg], wrap func(actor.Down) Msg) func() { return actor.Watch(c, s, wrap) },
		Reply: func(g Grant) error { grants <- g; return nil },
		Died:  DiedFunc(func(*Lease) {}),
	}, grants
}

// slots is large enough that opening a connection never waits for a close.
const slots = 1 << 20

// benchmarkBucket returns a bucket whose server responds instantly.
func benchmarkBucket(b *testing.B, slots int) (sys *actor.System, gov Ref, end func()) {
	var workers sync.WaitGroup
	sys = actor.NewSystem()
	c := &counter{}
	set := Settings{Limit: slots, MaxParallelLogins: 8, ReverifyAfter: time.Hour}
	_, gov = spawn(sys, Config{
		ID: "bucket-001", Node: "n1", Settings: set, Target: &backend.Target{}, Log: slog.New(slog.NewTextHandler(io.Discard, nil)),
		Metrics: &Metrics{
			Acquired: c, AcquiredAfterWait: c, Released: c, QueueTimeout: c, QueueFull: c, Cancelled: c,
			DialFailed: c, CleanFailed: c, QueueWait: c, AcquireSeconds: c, LoginSeconds: c,
		},
		dial: func(_ context.Context, _ *backend.Target, _ *tds.Login7, k backend.Key) (*backend.Conn, error) {
			return newConn(k, time.Now()), nil
		},
		clean:    func(context.Context, *backend.Conn) error { return nil },
		close:    func(*backend.Conn) {},
		Queue:    QueueSettings{Timeout: time.Minute},
		Governed: true, Report: func(Usage) {}, Admit: func() bool { return true },
	}, &workers, nil)
	if err := gov.Tell(Entitle{Version: 1, Slots: slots}); err != nil {
		b.Fatal(err)
	}
	return sys, gov, func() {
		if err := sys.Shutdown(context.Background(), nil); err != nil {
			b.Fatal(err)
		}
		workers.Wait()
	}
}

func benchmarkGrant(b *testing.B, how GiveBack) {
	sys, gov, end := benchmarkBucket(b, slots)
	defer end()
	s := actor.Spawn(sys, "session", func() actor.Actor[sessionMsg] { return &session{} }, actor.With())
	ask, grants := askFor(s)
	took := make([]time.Duration, 0, b.N)
	b.ReportAllocs()
	for b.Loop() {
		ask.Request = request(s.ID(), "ann", "db", "p")
		start := time.Now()
		if err := gov.TellHere(ask); err != nil {
			b.Fatal(err)
		}
		g := <-grants
		took = append(took, time.Since(start))
		if g.Err != nil {
			b.Fatal(g.Err)
		}
		if err := gov.TellHere(Release{Session: s.ID(), Lease: g.Lease, How: how}); err != nil {
			b.Fatal(err)
		}
	}
	slices.Sort(took)
	b.ReportMetric(float64(took[len(took)/2]), "p50-ns")
	b.ReportMetric(float64(took[len(took)*99/100]), "p99-ns")
}
