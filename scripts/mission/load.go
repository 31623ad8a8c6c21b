package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"

	"sluice.internal/sluice.git/scripts/internal/loop"
	"sluice.internal/sluice.git/scripts/rig"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// Identifiers of the independent random sequences that are derived from --seed.
const (
	scheduleStream = iota
	balancerStream
	migrationStream
	firstWorkerStream
)

// A call is one unit of a tenant's work: a request, or a transaction.
type call struct {
	due       time.Duration // scheduled time, relative to the start of the load
	choice    int           // in [0, procedures); selects the call's operation
	procedure int           // the procedure to run, if any, in the realistic workload
}

// schedule plans all calls of a load. The result is indexed by tenant, and each tenant's calls are
// in time order.
//
// There are exactly rate × duration calls, at random times (a Poisson process). The times do not
// depend on how fast responses arrive. If the warm-up has at least as many calls as there are
// tenants, every tenant makes a call during the warm-up.
func schedule(o options) [][]call {
	r := rand.New(rand.NewPCG(o.seed, scheduleStream))
	due := make([]time.Duration, o.calls())
	for i := range due {
		due[i] = time.Duration(r.Int64N(int64(o.duration)))
	}
	slices.Sort(due)
	calls := make([][]call, o.tenants)
	warmUpCalls, _ := slices.BinarySearch(due, o.warmUp)
	stride := warmUpCalls / o.tenants
	for i, d := range due {
		id := r.IntN(o.tenants)
		if i < stride*o.tenants && i%stride == 0 {
			id = i / stride
		}
		calls[id] = append(calls[id], call{d, r.IntN(procedures), skewedProcedure(r)})
	}
	return calls
}

// outcomes collects how calls ended.
type outcomes struct {
	mu      sync.Mutex
	samples []sample
	errors  map[string]int // error counts, by kind

	hang          *hang
	hangingTenant *outcomes // outcomes of the hanging tenant, whose calls may fail
}

// forTenant returns where a tenant's outcomes are recorded.
func (out *outcomes) forTenant(t *tenant) *outcomes {
	if out.hang.affects(t.database) {
		return out.hangingTenant
	}
	return out
}

func (out *outcomes) notServed() int {
	return len(out.latencies(func(s sample) bool { return !s.served }))
}

// sample records when a call was due and when it ended, relative to the start of the load. A call
// that was not served is recorded as lasting until the end of the grace period. A quick failure
// therefore cannot improve the latencies.
type sample struct {
	due, end time.Duration
	served   bool
}

// latencies returns the sorted latencies of the selected calls, from the time they were due.
func (out *outcomes) latencies(include func(sample) bool) (all []time.Duration) {
	for _, s := range out.samples {
		if include(s) {
			all = append(all, s.end-s.due)
		}
	}
	slices.Sort(all)
	return all
}

// lastServed returns when the last call was served.
func (out *outcomes) lastServed() (last time.Duration) {
	for _, s := range out.samples {
		if s.served {
			last = max(last, s.end)
		}
	}
	return last
}

func (out *outcomes) add(s sample) {
	out.mu.Lock()
	defer out.mu.Unlock()
	out.samples = append(out.samples, s)
}

func (out *outcomes) recordFailure(stage string, err error) {
	kind := "connection error"
	if e, ok := errors.AsType[*tds.ServerError](err); ok {
		kind = fmt.Sprint("error ", e.Number)
	} else if errors.Is(err, errWrongAnswer) {
		kind = errWrongAnswer.Error()
	} else if errors.Is(err, syscall.EMFILE) {
		kind = "the benchmark is out of file descriptors"
	}
	out.mu.Lock()
	defer out.mu.Unlock()
	if out.errors == nil {
		out.errors = map[string]int{}
	}
	out.errors[stage+kind]++
}

const connectTimeout = time.Minute

// connectAll creates the tenants, gives each a random one of the addresses, and logs them in. At
// most atOnce logins run at a time.
//
// If a login fails, the error is recorded and the tenant is left out of the result. Tenants that
// log in on demand are returned without a connection.
func connectAll(ctx context.Context, o options, w workload, addresses []string, atOnce int, out *outcomes) []*tenant {
	all := make([]*tenant, o.tenants)
	balancer := rand.New(rand.NewPCG(o.seed, balancerStream))
	for id := range all {
		all[id] = &tenant{id: id, account: w.layout.account(id), address: addresses[balancer.IntN(len(addresses))]}
	}
	_ = loop.Each(ctx, len(all), atOnce, func(id int) error {
		if o.reconnect || !o.staysConnected(id) {
			return nil
		}
		if err := all[id].connect(w.manualCommit, time.Now().Add(connectTimeout)); err != nil {
			out.forTenant(all[id]).recordFailure("login: ", err)
			all[id].close()
			all[id] = nil
		}
		return nil
	})
	return slices.DeleteFunc(all, func(t *tenant) bool { return t == nil })
}

func closeAll(tenants []*tenant) {
	for _, t := range tenants {
		t.close()
	}
}

// load sends the tenants' calls for the configured duration. Unfinished calls then get a grace
// period (--grace), after which they are abandoned.
type load struct {
	options
	workload workload
	tenants  []*tenant
	out      *outcomes
	start    time.Time
}

// offer makes every call when it is due, or as soon as the tenant's previous call has ended.
func (l load) offer(ctx context.Context) {
	ctx, cancel := l.withDeadline(ctx)
	defer cancel()
	calls := schedule(l.options)
	// Each call waits for its own due time. After ctx ends, the remaining calls are recorded as not served.
	_, _ = loop.Start(context.WithoutCancel(ctx), loop.Config{Clients: len(l.tenants)}, func(i int, _ time.Time) loop.Client {
		t := l.tenants[i]
		left := calls[t.id]
		return loop.Client{
			Wait: func(context.Context) bool { return len(left) > 0 },
			Do: func(context.Context) error {
				l.call(ctx, t, left[0])
				left = left[1:]
				for l.workload.dropsOverdueCalls && len(left) > 0 && left[0].due < time.Since(l.start) {
					left = left[1:]
				}
				return nil
			},
		}
	}).Wait()
}

// saturate keeps n calls in progress for the duration of the load. Whenever a call succeeds, a
// random idle tenant starts the next one.
func (l load) saturate(ctx context.Context, n int) {
	ctx, cancel := l.withDeadline(ctx)
	defer cancel()
	n = min(n, len(l.tenants))
	_, _ = loop.Start(context.WithoutCancel(ctx), loop.Config{Clients: n}, func(worker int, _ time.Time) loop.Client {
		// Each worker has every nth tenant, so no tenant makes two calls at a time.
		r, own := rand.New(rand.NewPCG(l.seed, uint64(worker)+firstWorkerStream)), (len(l.tenants)-worker+n-1)/n
		due, served := time.Duration(0), true // a worker ends after a failure, or a broken connection would fail in a tight loop
		return loop.Client{
			Wait: func(context.Context) bool { due = time.Since(l.start); return served && due < l.duration },
			Do: func(context.Context) error {
				served = l.call(ctx, l.tenants[worker+n*r.IntN(own)], call{due, r.IntN(procedures), skewedProcedure(r)})
				return nil
			},
		}
	}).Wait()
}

func (l load) deadline() time.Time { return l.start.Add(l.duration + l.grace) }

// withDeadline returns a context that expires at the end of the grace period, and a function that
// releases the context. It clears the socket deadlines of the connected tenants. When the context
// expires, it sets those deadlines to the current time, which interrupts the calls in progress.
func (l load) withDeadline(ctx context.Context) (context.Context, func()) {
	var connected []*tdstest.Client // the other tenants set the deadline when they log in
	for _, t := range l.tenants {
		if t.client != nil {
			connected = append(connected, t.client)
		}
	}
	setDeadlines := func(deadline time.Time) {
		for _, client := range connected {
			_ = client.Conn().SetDeadline(deadline) // on a broken connection the next call fails
		}
	}
	setDeadlines(time.Time{})
	ctx, cancel := context.WithDeadline(ctx, l.deadline())
	stop := context.AfterFunc(ctx, func() { setDeadlines(time.Now()) })
	return ctx, func() { stop(); cancel() }
}

// call waits until a call is due, makes it, and reports whether it was served.
func (l load) call(ctx context.Context, t *tenant, c call) bool {
	s := sample{due: c.due, end: l.duration + l.grace}
	if rig.Sleep(ctx, c.due-time.Since(l.start)) {
		switch err := l.run(t, c); {
		case err == nil:
			s.end, s.served = time.Since(l.start), true
		case errors.Is(err, errDisconnected):
			return false
		case !errors.Is(err, os.ErrDeadlineExceeded):
			l.out.forTenant(t).recordFailure("", err)
		}
	}
	l.out.forTenant(t).add(s)
	return s.served
}

// run makes a call, after a login if the tenant has not connected yet.
func (l load) run(t *tenant, c call) error {
	if !l.staysConnected(t.id) {
		defer t.close()
	}
	if t.client == nil {
		if err := t.connect(l.workload.manualCommit, l.deadline()); err != nil {
			return err
		}
	}
	return t.run(l.workload, c)
}
