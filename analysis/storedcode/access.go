package storedcode

import (
	"context"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/analysis/statement"
)

// access records whether a view's login sees every definition in its database. Its clients can then run
// any lookup in their own sessions, so the pool need not reserve a connection for their lookups.
type access struct {
	answer atomic.Pointer[accessAnswer] // nil until the server has been asked
	task   *task                        // nil until first needed; guarded by the library's lock
}

type accessAnswer struct {
	seesAll bool
	readAt  moment // the last event before the query, and the time of its result
}

// currentAccess returns the last answer, or nil if a permission may have changed since.
func (k *Client) currentAccess() *accessAnswer {
	a := k.view.access.answer.Load()
	if a == nil || !k.view.current.Load().isFresh(a.readAt, moment{k.event, time.Now()}, uncheckedLifetime) {
		return nil
	}
	return a
}

// readsAlone reports whether the client is known to need no other login to read its code.
func (k *Client) readsAlone() bool {
	if !k.view.lib.HasLogin() { // no other login could read more
		return true
	}
	a := k.currentAccess()
	return a != nil && a.seesAll
}

// CheckAccess starts a query for whether the client's login sees every definition. If so, the client's
// lookups do not need the bucket's login, which lowers its Risk. It returns a channel that is closed
// when the attempt ends, or nil if there is nothing to wait for.
func (k *Client) CheckAccess() <-chan struct{} {
	v := k.view
	if !v.lib.HasLogin() || k.currentAccess() != nil {
		return nil
	}
	defer v.lib.lock()()
	if v.access.task == nil {
		v.access.task = &task{job: v.readAccess}
	}
	if v.access.task.done != nil {
		return v.access.task.done
	}
	return v.lib.submit(v.access.task, blocking).done
}

// readAccess asks whether the view's login sees every definition.
func (v *View) readAccess(ctx context.Context, w *worker) error {
	event := v.lib.events.Load()
	rows, err := v.ask(ctx, w, fullVisibilityQuery(v.place.Database))
	if err == nil || !transient(err) {
		answer, _ := findTaggedRow(rows, rowLogin)
		v.access.answer.Store(&accessAnswer{answer == "1", moment{event, time.Now()}})
		return nil
	}
	return err
}

// lacksBucketLogin reports whether the view sees less code because the server has rejected the
// bucket's login.
func (v *View) lacksBucketLogin() bool {
	b := v.lib.login.Load()
	return b != nil && v.current.Load().key.private() && b.rejected()
}

// lastAnalysis returns the summary that the bucket's login read before it was rejected, or nil. Without
// that summary, every caller would be pinned, until no connection is left for the lookup that could
// release them. The summary applies until DDL in the database passes through a node.
func (v *View) lastAnalysis(triggers bool, name statement.ObjectName) *statement.Module {
	if !v.lacksBucketLogin() {
		return nil
	}
	unlock := v.lib.lock()
	c := v.lib.catalogs[catalogKey{Database: v.place.Database}]
	byBucket := c != nil && c.readers.byBucket
	unlock()
	if !byBucket {
		return nil
	}
	return v.storedSummary(c, triggers, name)
}

// storedSummary returns a complete summary from c, however old the last check is, unless a change has been
// announced since.
func (v *View) storedSummary(c *catalog, triggers bool, name statement.ObjectName) *statement.Module {
	unlock := v.lib.lock()
	n, unchanged := c.names.Load(), c.unchanged()
	unlock()
	if n == nil || n.gone || !unchanged {
		return nil
	}
	schema, ok := v.defaultSchema(n)
	if !ok && len(name.Schema) == 0 {
		return nil
	}
	m, provisional := c.get(appendKeyOf(nil, triggers, name, schema))
	if m == nil || provisional || m.CallsMissing() {
		return nil
	}
	return m
}
