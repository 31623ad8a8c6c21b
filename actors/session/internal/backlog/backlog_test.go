package backlog

import (
	"bytes"
	"errors"
	"io"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"sluice.internal/sluice.git/internal/testing/testwait"
)

// rig is the Client, Sender and Budget of a Queue.
type rig struct {
	accept      chan error // each value ends one write
	got         []byte
	demand      atomic.Int32
	limit, used atomic.Int64
}

func (r *rig) Write(b []byte) error {
	err := <-r.accept
	r.got = append(r.got, b...)
	return err
}

func (r *rig) Go(f func()) { go f() }
func (*rig) Stalled()      {}

func (r *rig) Demand() Demand { return Demand(r.demand.Load()) }
func (r *rig) Release(n int)  { r.used.Add(int64(-n)) }

func (r *rig) Reserve(_, n int) bool {
	fits := r.used.Load()+int64(n) <= r.limit.Load()
	if fits {
		r.used.Add(int64(n))
	}
	return fits
}

func newRig(d Demand, limit int64) (*rig, *Queue) {
	r := &rig{accept: make(chan error)}
	r.demand.Store(int32(d))
	r.limit.Store(limit)
	return r, New(r, r, r)
}

func TestSendWaitsForDemandAndMemory(t *testing.T) {
	for name, lacks := range map[string]struct {
		demand Demand
		limit  int64
	}{"demand": {Quiet, 1 << 20}, "memory": {Needed, requestOverhead}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r, q := newRig(lacks.demand, lacks.limit)
				sent := make(chan error, 1)
				go func() { sent <- q.Send([]byte("a")) }()
				testwait.Pause(t.Context(), time.Minute)
				if len(sent) > 0 || r.used.Load() != 0 {
					t.Error("the part was buffered")
				}
				r.demand.Store(int32(Needed))
				r.limit.Store(1 << 20)
				if err := <-sent; err != nil || !q.Pending() || r.used.Load() == 0 {
					t.Errorf("%v, pending %t, %d bytes", err, q.Pending(), r.used.Load())
				}
				r.accept <- nil
			})
		})
	}
}

func TestPartsAreCopiedAndWrittenInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, q := newRig(Needed, 1<<20)
		part := make([]byte, 1)
		for _, part[0] = range []byte("abc") {
			if err := q.Send(part); err != nil {
				t.Fatal(err)
			}
			r.demand.Store(int32(Quiet)) // a started backlog is completed
		}
		close(r.accept)
		if err := q.Wait(); err != nil || !bytes.Equal(r.got, []byte("abc")) || q.Pending() || r.used.Load() != 0 {
			t.Errorf("%v, got %q, pending %t, %d bytes", err, r.got, q.Pending(), r.used.Load())
		}
	})
}

func TestNothingFollowsAFailedWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, q := newRig(Needed, 1<<20)
		if err := errors.Join(q.Send([]byte("a")), q.Send([]byte("b"))); err != nil {
			t.Fatal(err)
		}
		r.accept <- io.ErrClosedPipe
		if err := q.Wait(); !errors.Is(err, io.ErrClosedPipe) || r.used.Load() != 0 {
			t.Errorf("%v, %d bytes", err, r.used.Load())
		}
		if err := q.Send([]byte("c")); !errors.Is(err, io.ErrClosedPipe) || string(r.got) != "a" || !q.Pending() {
			t.Errorf("%v, got %q, pending %t", err, r.got, q.Pending())
		}
	})
}
