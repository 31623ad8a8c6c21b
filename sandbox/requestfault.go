package sandbox

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"sluice.internal/sluice.git/sandbox/tsql"
)

// RequestFault disturbs chosen SQL batches and bulk loads. A bulk load counts as two requests with the text of
// its INSERT BULK statement: the statement and the rows. Without an effect, the fault only counts requests.
type RequestFault struct {
	Match func(text string) bool // selects the requests; nil: all. Sessions call it concurrently.
	Skip  int                    // the number of selected requests that pass before the first is affected
	Times int                    // the number of affected requests; 0: unlimited

	Block      bool                     // wait for Release or an attention, before any other effect
	Error      int32                    // fail with this error of class 16 instead of running
	Disconnect bool                     // close the connection instead of running
	Rewrite    func(text string) string // run another text
	// ChangeRow may change a row of a bulk load, or return false to drop it, though it is still counted. A fault
	// with ChangeRow selects only the rows of bulk loads.
	ChangeRow func(row []tsql.Value) (keep bool)
}

// ActiveRequestFault is a RequestFault that has been set.
type ActiveRequestFault struct {
	fault                      RequestFault
	released                   chan struct{}
	release                    func()
	matched, affected, waiting atomic.Int64
}

// Release ends the fault, and lets the blocked requests continue. It is idempotent.
func (a *ActiveRequestFault) Release() { a.release() }

// Requests is the number of requests that the fault has affected.
func (a *ActiveRequestFault) Requests() int { return int(a.affected.Load()) }

// Waiting is the number of requests that the fault blocks now.
func (a *ActiveRequestFault) Waiting() int { return int(a.waiting.Load()) }

// claim reports whether the fault affects a request, and counts the request.
func (a *ActiveRequestFault) claim(text string, rows bool) bool {
	f := a.fault
	if f.ChangeRow != nil && !rows || f.Match != nil && !f.Match(text) {
		return false
	}
	n := int(a.matched.Add(1)) - f.Skip
	if n <= 0 || f.Times > 0 && n > f.Times {
		return false
	}
	a.affected.Add(1)
	return true
}

func (a *ActiveRequestFault) wait(ctx context.Context) error {
	a.waiting.Add(1)
	defer a.waiting.Add(-1)
	select {
	case <-a.released:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// requestFaults are the active faults of a server. Requests read the list without a lock.
type requestFaults struct {
	mu   sync.Mutex
	list atomic.Pointer[[]*ActiveRequestFault]
}

func (r *requestFaults) active() []*ActiveRequestFault {
	if list := r.list.Load(); list != nil {
		return *list
	}
	return nil
}

// SetRequestFault adds a fault, which lasts until its Release.
func (s *Server) SetRequestFault(f RequestFault) *ActiveRequestFault {
	r := &s.requestFaults
	a := &ActiveRequestFault{fault: f, released: make(chan struct{})}
	a.release = sync.OnceFunc(func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.list.Store(new(slices.DeleteFunc(slices.Clone(r.active()), func(o *ActiveRequestFault) bool { return o == a })))
		close(a.released)
	})
	r.mu.Lock()
	defer r.mu.Unlock()
	r.list.Store(new(append(slices.Clone(r.active()), a)))
	return a
}

// disturbed is a request after the faults have been applied to it.
type disturbed struct {
	text      string
	changeRow func(row []tsql.Value) bool // nil if the rows stay as they are
}

// disturb applies the request faults to a batch, or to the rows of a bulk load.
func (s *session) disturb(ctx context.Context, text string, rows bool) (disturbed, error) {
	d := disturbed{text: text}
	for _, a := range s.conn.srv.requestFaults.active() {
		if !a.claim(text, rows) {
			continue
		}
		f := a.fault
		if f.Block {
			if rows {
				s.in.watch.arm() // a batch has armed it already
			}
			if err := a.wait(ctx); err != nil {
				return d, err
			}
		}
		switch {
		case f.Disconnect:
			s.conn.abort()
			return d, errKilled
		case f.Error != 0:
			return d, &tsql.Error{Message: tsql.Message{Number: f.Error, State: 1, Class: 16, Line: 1, Text: "The request failed because of an injected fault."}}
		case f.Rewrite != nil:
			d.text = f.Rewrite(d.text)
		}
		if f.ChangeRow != nil {
			d.changeRow = f.ChangeRow
		}
	}
	return d, nil
}
