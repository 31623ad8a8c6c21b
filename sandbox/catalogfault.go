package sandbox

import (
	"context"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/sandbox/tsql"
)

// CatalogFault slows down, fails or misleads the statements that read system views. Without an
// effect, it only counts them.
type CatalogFault struct {
	Database string // the database whose views are affected; empty: all
	View     string // such as "sys.sql_modules"; empty: all but the sys.dm_ views

	Delay       time.Duration
	Block       bool // block until Release, regardless of LOCK_TIMEOUT
	LockTimeout bool // fail with error 1222, after Delay
	Denied      bool // fail with error 229, after Delay

	HideColumns []string // these columns read as NULL, or as 0 if they are bits
	HideRows    bool     // the views are empty
}

func (f CatalogFault) affects(r tsql.CatalogRead) bool {
	return (f.Database == "" || strings.EqualFold(f.Database, r.Database)) &&
		(f.View == "" && !strings.HasPrefix(r.View, "sys.dm_") || strings.EqualFold(f.View, r.View))
}

// ActiveCatalogFault is a CatalogFault that has been set.
type ActiveCatalogFault struct {
	fault            CatalogFault
	released         chan struct{}
	release          func()
	queries, waiting atomic.Int64
}

// Release ends the fault, and lets the waiting statements continue. It is idempotent.
func (a *ActiveCatalogFault) Release() { a.release() }

// Queries is the number of statements that the fault has affected.
func (a *ActiveCatalogFault) Queries() int { return int(a.queries.Load()) }

// Waiting is the number of statements that the fault delays or blocks now.
func (a *ActiveCatalogFault) Waiting() int { return int(a.waiting.Load()) }

func (a *ActiveCatalogFault) apply(ctx context.Context) error {
	a.queries.Add(1)
	if a.fault.Block || a.fault.Delay > 0 {
		a.waiting.Add(1)
		defer a.waiting.Add(-1)
		var elapsed <-chan time.Time
		if !a.fault.Block {
			elapsed = time.After(a.fault.Delay)
		}
		select {
		case <-elapsed:
		case <-a.released:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	if a.fault.Denied {
		return tsql.ErrDenied
	}
	if a.fault.LockTimeout {
		return tsql.ErrLockTimeout
	}
	return nil
}

// catalogFaults are the active faults of a server. The list is replaced, never changed.
type catalogFaults struct {
	mu   sync.Mutex
	list []*ActiveCatalogFault
}

func (c *catalogFaults) hook(ctx context.Context, reads []tsql.CatalogRead) error {
	c.mu.Lock()
	list := c.list
	c.mu.Unlock()
	for _, a := range list {
		if slices.ContainsFunc(reads, a.fault.affects) {
			if err := a.apply(ctx); err != nil {
				return err
			}
		}
	}
	return nil
}

func (c *catalogFaults) mask(read tsql.CatalogRead) (columns []string, rows bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, a := range c.list {
		if a.fault.affects(read) {
			columns, rows = append(columns, a.fault.HideColumns...), rows || a.fault.HideRows
		}
	}
	return columns, rows
}

func (c *catalogFaults) add(f CatalogFault) *ActiveCatalogFault {
	a := &ActiveCatalogFault{fault: f, released: make(chan struct{})}
	a.release = sync.OnceFunc(func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.list = slices.DeleteFunc(slices.Clone(c.list), func(o *ActiveCatalogFault) bool { return o == a })
		close(a.released)
	})
	c.mu.Lock()
	defer c.mu.Unlock()
	c.list = append(slices.Clone(c.list), a)
	return a
}

// SetCatalogFault adds a fault, which lasts until its Release. An attention or a closed
// connection ends a statement's wait. Replicas share the faults of their primary. A
// custom Options.Engine is affected only if it has the SetCatalogHook and SetCatalogMask of tsql.Engine.
func (s *Server) SetCatalogFault(f CatalogFault) *ActiveCatalogFault {
	if s.opts.ReplicaOf != nil {
		return s.opts.ReplicaOf.SetCatalogFault(f)
	}
	if e, ok := s.engine.(interface{ SetCatalogHook(tsql.CatalogHook) }); ok {
		e.SetCatalogHook(s.catalogFaults.hook)
	}
	if e, ok := s.engine.(interface{ SetCatalogMask(tsql.CatalogMask) }); ok {
		e.SetCatalogMask(s.catalogFaults.mask)
	}
	return s.catalogFaults.add(f)
}
