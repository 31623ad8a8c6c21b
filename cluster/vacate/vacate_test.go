package vacate

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"sluice.internal/sluice.git/cluster/fleet"
	"sluice.internal/sluice.git/limits"
)

var app1 = Target{Bucket: "b1", Address: "db:1433", Database: "app1"}

// process is a Relay with a fake pool and a fake network.
type process struct {
	*Relay
	id      limits.Process
	knows   []*process
	closing func() // waits for the pool's connections to close

	mu          sync.Mutex
	refuses     error // the result of calls to this process
	full        bool  // its pool accepts no request
	vacated     []<-chan struct{}
	calls, peak int
}

func start(t *testing.T, id limits.Process) *process {
	p := &process{id: id, closing: func() {}}
	p.Relay = New(p, func(_ Target, ended <-chan struct{}) func() bool {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.vacated = append(p.vacated, ended)
		full := p.full
		return func() bool {
			p.closing()
			return !full
		}
	}, slog.New(slog.DiscardHandler))
	t.Cleanup(p.Close)
	return p
}

func link(a, b *process) { a.knows, b.knows = append(a.knows, b), append(b.knows, a) }

func pair(t *testing.T) (a, b *process) {
	a, b = start(t, "a#1"), start(t, "b#1")
	link(a, b)
	return a, b
}

func (p *process) refuse(err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.refuses = err
}

func (p *process) Recipients() (all []fleet.Recipient) {
	for _, o := range p.knows {
		all = append(all, fleet.Recipient{Process: o.id, Sibling: o.id.Name() == p.id.Name()})
	}
	return all
}

func (p *process) Call(ctx context.Context, to limits.Process, _ string, payload []byte) ([]byte, error) {
	o := p.knows[slices.IndexFunc(p.knows, func(o *process) bool { return o.id == to })]
	o.mu.Lock()
	err := o.refuses
	o.calls++
	o.peak = max(o.peak, o.calls)
	o.mu.Unlock()
	defer func() {
		o.mu.Lock()
		defer o.mu.Unlock()
		o.calls--
	}()
	if err != nil {
		return nil, err
	}
	return fleet.JSONHandler(o.Receive)(ctx, p.id.Name(), payload)
}

func (*process) Unreachable(context.Context) []string { return nil }

// want checks how often the pool was vacated, and how many of those vacancies have not ended.
func (p *process) want(t *testing.T, when string, vacated, open int) {
	t.Helper()
	synctest.Wait()
	p.mu.Lock()
	defer p.mu.Unlock()
	n := 0
	for _, ended := range p.vacated {
		select {
		case <-ended:
		default:
			n++
		}
	}
	if len(p.vacated) != vacated || n != open {
		t.Errorf("%s, %s: %d vacancies with %d open, want %d with %d", p.id, when, len(p.vacated), n, vacated, open)
	}
}

func (p *process) begin(t *testing.T, target Target) chan struct{} {
	t.Helper()
	ended := make(chan struct{})
	if err := p.Vacate(target, ended); err != nil {
		t.Error(err)
	}
	return ended
}

func TestVacancyEndsWithItsRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := pair(t)
		first, second := a.begin(t, app1), a.begin(t, app1)
		<-time.After(time.Minute)
		b.want(t, "during long requests", 2, 2)
		close(first)
		b.want(t, "after the first", 2, 1)
		close(second)
		b.want(t, "after both", 2, 0)
		if n := len(a.outbox.lanes) + len(b.leases.byID); n > 0 {
			t.Errorf("%d entries remain", n)
		}
	})
}

func TestVacancyEndsWhenItsAnnouncerDies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := pair(t)
		a.begin(t, app1)
		a.Close()
		b.want(t, "at first", 1, 1)
		<-time.After(leaseTime)
		b.want(t, "after the lease", 1, 0)
	})
}

func TestUnreachableNodeIsReportedAndCatchesUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := pair(t)
		c, ended := start(t, "c#1"), make(chan struct{})
		link(a, c)
		b.refuse(fleet.ErrUnreachable)
		if err := a.Vacate(app1, ended); fmt.Sprint(err) != "no confirmation from b" {
			t.Errorf("result: %v", err)
		}
		close(ended)
		c.want(t, "beside an unreachable node", 1, 0)
		<-time.After(retryTime / 2)
		b.refuse(nil)
		<-time.After(2 * maxBackoff)
		b.want(t, "after its return", 1, 0)

		b.refuse(fleet.ErrUnreachable)
		_ = a.Vacate(app1, nil)
		<-time.After(2 * retryTime)
		synctest.Wait()
		if len(a.outbox.lanes) > 0 {
			t.Error("the delivery is retried without a limit")
		}
	})
}

func TestRefusedRequestIsNoSuccess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := pair(t)
		b.full = true
		if err := a.Vacate(app1, nil); fmt.Sprint(err) != "no confirmation from b" {
			t.Errorf("result: %v", err)
		}
	})
}

func TestManyRequestsShareFewCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const n = 2000
		a, b := pair(t)
		b.closing = func() { <-time.After(10 * time.Millisecond) }
		var all sync.WaitGroup
		for i := range n {
			all.Go(func() { close(a.begin(t, Target{Bucket: fmt.Sprint("b", i%120), Database: fmt.Sprint(i)})) })
		}
		all.Wait()
		<-time.After(time.Second)
		b.want(t, "afterwards", n, 0)
		if b.peak > lanesPerProcess {
			t.Errorf("%d concurrent calls", b.peak)
		}
	})
}

func TestSiblingsTakePart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := pair(t)
		draining, preparing := start(t, "a#0"), start(t, "b#2")
		link(a, draining)
		link(b, preparing)
		ended := draining.begin(t, app1)
		<-time.After(time.Minute)
		for _, p := range []*process{draining, a, b, preparing} {
			p.want(t, "during the request", 1, 1)
		}
		close(ended)
		preparing.want(t, "after the request", 1, 0)

		preparing.refuse(fleet.ErrOlderVersion)
		if err := a.Vacate(app1, nil); fmt.Sprint(err) != "no confirmation from b" {
			t.Errorf("with a process that cannot close connections: %v", err)
		}
	})
}

const version1 = `{"items":[{"id":7,"state":"running","bucket":"b1","address":"db:1433","database":"app1"},` +
	`{"id":8,"state":"ended","bucket":"b1","address":"db:1433","login":"shop"}]}`

func TestVersion1(t *testing.T) {
	var got []Target
	r := New(&process{}, func(target Target, _ <-chan struct{}) func() bool {
		got = append(got, target)
		return func() bool { return target.Login == "" }
	}, slog.New(slog.DiscardHandler))
	defer r.Close()
	reply, err := fleet.JSONHandler(r.Receive)(t.Context(), "a", []byte(version1))
	if want := []Target{app1, {Bucket: "b1", Address: "db:1433", Login: "shop"}}; err != nil || string(reply) != `{"unfinished":[8]}` || !slices.Equal(got, want) {
		t.Errorf("vacated %+v, replied %s, %v", got, reply, err)
	}
}

// No message crashes a node, or leaves a vacancy that outlasts its lease.
func FuzzReceive(f *testing.F) {
	f.Add([]byte(version1))
	f.Add([]byte(`{"items":[{"state":"running"},{"state":"ended"},{"state":"ended"},{}],"sibling":true}`))
	f.Fuzz(func(t *testing.T, payload []byte) {
		synctest.Test(t, func(t *testing.T) {
			p := start(t, "a#1")
			_, _ = fleet.JSONHandler(p.Receive)(t.Context(), "b", payload)
			<-time.After(leaseTime)
			synctest.Wait()
			if len(p.leases.byID) > 0 {
				t.Errorf("%d leases remain", len(p.leases.byID))
			}
		})
	})
}
