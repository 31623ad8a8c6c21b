package storedcode

import (
	"sync"

	"sluice.internal/sluice.git/internal/panics"
)

// Every node reads the same definitions, so a worker must survive a panic. A panic in the analyzer makes
// that definition unreadable. Any other panic fails the task, which backs off as after a failed query.

// lockOnce is like lock, but further calls of its result do nothing. A job that unlocks early also
// defers that call, so that a panic leaves no lock behind.
func (l *Library) lockOnce() (unlock func()) { return sync.OnceFunc(l.lock()) }

func (c *Cache) withLock(f func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f()
}

// guard runs a part of a task, and returns its panic as an error.
func (w *worker) guard(f func() error) error {
	err := w.lib.Panics.Guard(panics.StoredCode, f)
	if panics.In(err) != nil {
		w.release() // a Conn counts as broken until its query has returned
	}
	return err
}

// guardAnalyzer runs the analyzer on a definition, and reports whether it finished without a panic.
func (g *graphRead) guardAnalyzer(n *node, analyze func()) bool {
	run := func() error {
		analyze()
		return nil
	}
	return g.source.catalog.lib.Panics.Guard(panics.StoredCode, run, "database", g.databaseName(n), "name", n.name) == nil
}
