package codeevents

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"sluice.internal/sluice.git/analysis/storedcode"
	"sluice.internal/sluice.git/cluster/fleet"
	"sluice.internal/sluice.git/gossip"
	"sluice.internal/sluice.git/limits"
)

// world connects relays in virtual time.
type world struct {
	t   *testing.T
	mu  sync.Mutex
	all map[limits.Process]*process
	log bytes.Buffer
}

type process struct {
	*Relay
	world   *world
	others  []limits.Process
	sibling limits.Process // several are separated by spaces

	refusal error // returned for every call; ErrNoAnswer makes calls hang
	calls   int
	got     []string
}

func inWorld(t *testing.T, f func(*world)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) { f(&world{t: t, all: map[limits.Process]*process{}}) })
}

func (w *world) start(name, sibling limits.Process, others ...limits.Process) *process {
	p := &process{world: w, others: others, sibling: sibling}
	p.Relay = New(p, func(bucket string, change storedcode.Change) {
		database := change.Database
		w.do(func() { p.got = append(p.got, bucket+"/"+database) })
	}, slog.New(slog.NewTextHandler(&w.log, nil)))
	w.do(func() { w.all[name] = p })
	go p.Run(w.t.Context())
	return p
}

func (w *world) do(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
}

func (w *world) pass(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

func (p *process) Peers() (others, siblings []limits.Process) {
	p.world.do(func() {
		others = p.others
		for name := range strings.FieldsSeq(string(p.sibling)) {
			siblings = append(siblings, limits.Process(name))
		}
	})
	return others, siblings
}

func (p *process) Notify(ctx context.Context, name limits.Process, _ string, payload []byte) (err error) {
	var to *process
	p.world.do(func() {
		to = p.world.all[name]
		to.calls++
		err = to.refusal
	})
	if len(payload) > gossip.MaxRequest/2 {
		p.world.t.Errorf("a message has %d bytes", len(payload))
	}
	if err == nil {
		_, err = to.Receive(ctx, "", payload)
	} else if err == fleet.ErrNoAnswer { //nolint:errorlint // the test's own value
		<-ctx.Done()
	}
	return err
}

func (p *process) want(changes ...string) {
	p.world.t.Helper()
	p.world.do(func() {
		slices.Sort(p.got)
		if !slices.Equal(p.got, changes) {
			p.world.t.Errorf("got %.300q, want %q", p.got, changes)
		}
		p.got = nil
	})
}

func TestFrozenNodeDelaysNoOtherAndCatchesUp(t *testing.T) {
	inWorld(t, func(w *world) {
		frozen, healthy := w.start("b", ""), w.start("c", "")
		w.do(func() { frozen.refusal = fleet.ErrNoAnswer })
		a := w.start("a", "", "b", "c")
		for _, database := range []string{"x", "y", "X"} {
			a.Announce("b1", storedcode.Change{Database: database})
			synctest.Wait()
			healthy.want("b1/" + strings.ToLower(database))
			w.pass(time.Minute)
		}
		w.do(func() { frozen.refusal = nil })
		w.pass(sendTimeout + maxBackoff)
		frozen.want("b1/x", "b1/y")
		if n := strings.Count(w.log.String(), "\n"); n != 1 {
			t.Errorf("%d warnings", n)
		}
	})
}

func TestMigrationIsCoalesced(t *testing.T) {
	inWorld(t, func(w *world) {
		b, a := w.start("b", ""), w.start("a", "", "b")
		const databases = 2500
		for i := range databases {
			for range 20 {
				a.Announce("b1", storedcode.Change{Database: fmt.Sprint(strings.Repeat("<", 120), i)})
			}
		}
		w.pass(time.Minute)
		distinct := len(slices.Compact(slices.Sorted(slices.Values(b.got))))
		if distinct != databases || len(b.got) > 2*databases || b.calls > 10 {
			t.Errorf("%d changes of %d databases in %d calls", len(b.got), distinct, b.calls)
		}
	})
}

func TestNodeThatMissedTooMuchChecksEverything(t *testing.T) {
	inWorld(t, func(w *world) {
		b := w.start("b", "")
		w.do(func() { b.refusal = fleet.ErrUnreachable })
		a := w.start("a", "", "b")
		for i := range maxEntries + 1 {
			a.Announce("b1", storedcode.Change{Database: fmt.Sprint(i)})
		}
		w.pass(time.Minute)
		w.do(func() { b.refusal = nil })
		w.pass(maxBackoff)
		b.want("*/*")
		a.Announce("b1", storedcode.Change{Database: strings.Repeat("x", maxName+1)})
		w.pass(sendInterval)
		b.want("b1/*")
	})
}

func TestRefusedTopicIsNotRetried(t *testing.T) {
	inWorld(t, func(w *world) {
		b := w.start("b", "")
		w.do(func() { b.refusal = fleet.ErrOlderVersion })
		w.start("a", "", "b").Announce("b1", storedcode.Change{Database: "x"})
		w.pass(time.Minute)
		if b.calls != 1 || w.log.Len() > 0 {
			t.Errorf("%d calls, log %q", b.calls, w.log.String())
		}
	})
}

func TestNewPeerGetsRecentChanges(t *testing.T) {
	inWorld(t, func(w *world) {
		a, b := w.start("a", ""), w.start("b", "")
		a.Announce("b1", storedcode.Change{Database: "old"})
		w.pass(2 * maxCatchUpAge)
		a.Announce("b1", storedcode.Change{Database: "recent"})
		w.pass(maxCatchUpAge / 2)
		w.do(func() { a.others = []limits.Process{"b"} })
		w.pass(2 * time.Second)
		b.want("b1/recent")
	})
}

// Both nodes are being upgraded, and only a1 and b1 are connected to each other.
func TestSiblingsPassChangesOn(t *testing.T) {
	inWorld(t, func(w *world) {
		all := []*process{w.start("a1", "a2 a3", "b1"), w.start("a2", "a1 a3"), w.start("a3", "a1 a2"), w.start("b1", "b2", "a1"), w.start("b2", "b1")}
		for _, from := range all {
			from.Announce("b1", storedcode.Change{Database: "x"})
			w.pass(time.Minute)
			for _, p := range all {
				if p == from {
					p.want()
				} else {
					p.want("b1/x")
				}
			}
		}
	})
}

func TestAwaitDelivery(t *testing.T) {
	inWorld(t, func(w *world) {
		b, frozen := w.start("b", ""), w.start("c", "")
		a := w.start("a", "", "b", "c")
		await := func(database string, most time.Duration) {
			t.Helper()
			begun := time.Now()
			a.Announce("b1", storedcode.Change{Database: database})
			a.AwaitDelivery()
			b.want("b1/" + database)
			if time.Since(begun) > most {
				t.Errorf("%s took %v", database, time.Since(begun))
			}
		}
		await("first", 0)
		await("second", sendInterval)
		w.do(func() { frozen.refusal = fleet.ErrNoAnswer })
		await("third", deliveryWait)
		w.pass(deliveryWait)
		await("fourth", 0)
	})
}
