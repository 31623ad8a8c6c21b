package storedcode

import (
	"slices"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/internal/coderisk"
)

// A transaction may call any code of its database. While it has a pool's last connection, no lookup can
// run, so the code is read in advance (preloaded).

const (
	// maxPreloaded is the maximum number of procedures and tables with triggers that are preloaded.
	maxPreloaded = 200
	// maxPreloadAttempts allows a second attempt, because a concurrent search can discard the results.
	maxPreloadAttempts = 2
	// settledAfter is how long clients must have called only known code before a partly preloaded
	// catalog counts as known.
	settledAfter = 10 * time.Second
)

// preload records how much of a catalog has been preloaded since its code last changed.
type preload struct {
	complete atomic.Bool
	attempts atomic.Int32
	missedAt atomic.Pointer[time.Time] // when the catalog last needed a lookup; may be nil

	// The rest survives changes of the code, and is guarded by the library's lock.
	attemptEnds *[maxPreloadAttempts]time.Time // end times of the last attempts without a timeout, oldest first; nil: none
	refused     bool                           // the last run of the read task failed, but did not time out
	due         bool                           // the read task's next run preloads
}

// recordPreloadOutcome notes the result of a run of the read task, given whether a preload was due. A pool of
// one has no other connection for its transactions, so there a timeout counts as an attempt too.
func (c *catalog) recordPreloadOutcome(preloads bool, err error) {
	size, _ := c.lib.pool()
	defer c.lib.lock()()
	p := &c.preload
	p.refused = err != nil && !timedOut(err)
	if preloads && (!timedOut(err) || size == 1) {
		if p.attemptEnds == nil {
			p.attemptEnds = new([maxPreloadAttempts]time.Time)
		}
		copy(p.attemptEnds[:], p.attemptEnds[1:])
		p.attemptEnds[len(p.attemptEnds)-1] = time.Now()
	}
}

// RiskAfterWait lowers the risk of a request that has called Preload since the given time, if further
// attempts would not help: the server refuses them, or the code keeps changing. Waiting alone never
// lowers the risk, because a slow lookup still needs the connection that the request would take.
func (k *Client) RiskAfterWait(u coderisk.Use, since time.Time) coderisk.Use {
	if u.Level != coderisk.Unprepared || since.IsZero() || time.Since(since) < MaxWait {
		return u
	}
	defer k.view.lib.lock()()
	if p := &k.view.current.Load().preload; p.refused || p.attemptEnds != nil && !p.attemptEnds[0].Before(since) {
		u.Level = coderisk.Partial
	}
	return u
}

func (p *preload) reset() {
	p.complete.Store(false)
	p.attempts.Store(0)
}

// level returns the risk of a transaction that uses the catalog.
func (p *preload) level() coderisk.Level {
	switch missed := p.missedAt.Load(); {
	case p.complete.Load():
		return coderisk.Known
	case p.attempts.Load() < maxPreloadAttempts:
		return coderisk.Unprepared
	case missed != nil && time.Since(*missed) < settledAfter:
		return coderisk.Partial
	}
	return coderisk.Known
}

// Preload starts reading the code of the client's database before it is called. It returns a channel
// that is closed when the attempt ends, or nil if the catalog is backing off.
func (k *Client) Preload() <-chan struct{} {
	defer k.view.lib.lock()()
	c := k.view.use(nil)
	c.preload.due = true
	return k.view.lib.submit(&c.read, blocking).done
}

// preloadIfDue reads the database's procedures and triggers after Preload, and in a pool of one after
// each change. If the reader is a client that can run lookups on its own connection, there is no need.
func (s source) preloadIfDue(changed bool) error {
	c := s.catalog
	size, _ := c.lib.pool()
	unlock := c.lib.lock()
	view, wanted := c.readers.lastView, c.preload.due || size == 1 && changed
	due := wanted && view != nil && view.login != nil
	c.preload.due = false
	unlock()
	if !due {
		return nil
	}
	if lender, ok := s.reader.login.(interface{ Lends() bool }); s.reader.bucket == nil && (!ok || lender.Lends()) {
		c.preload.complete.Store(true)
		return nil
	}
	err := s.preload(view)
	if !timedOut(err) {
		c.preload.attempts.Add(1)
	}
	return err
}

// preload makes one attempt to read the code in advance.
func (s source) preload(view *View) error {
	c := s.catalog
	event := c.lib.events.Load()
	rows, err := s.ask(inventoryQuery(c.key.Database, maxPreloaded))
	if timedOut(err) {
		return err
	}
	if err != nil {
		return nil //nolint:nilerr // the code is then read on first use
	}
	var wanted []wantedRef
	inventory := parseInventory(rows)
	for _, ref := range inventory {
		wanted = append(wanted, wantedRef{view: view, ref: ref}, wantedRef{view: view, ref: statement.Reference{Triggers: ref.Triggers, Name: ref.Name}})
	}
	if _, err := s.read(c.lookupsFor(wanted)); err != nil {
		return err
	}
	if len(inventory) >= maxPreloaded {
		c.preload.attempts.Store(maxPreloadAttempts)
	} else if !slices.ContainsFunc(wanted, func(w wantedRef) bool { return view.known(w.ref, event) == nil }) {
		c.preload.complete.Store(true)
	}
	return nil
}
