package routing

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"reflect"
	"slices"
	"sync"

	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/platform/statedir"
	"sluice.internal/sluice.git/routing/directory"
)

// This file keeps a restart from applying a change that a reload has refused. A node saves its refusal, and a starting
// node also asks the others for theirs, because it may have a new disk.

// RefusalTopic is the topic of those calls. It includes the version of their format.
const RefusalTopic = "routing.refusal.v1"

// Fleet is how a starting node reaches the others.
type Fleet struct {
	// Ask returns the replies of the nodes that respond to RefusalTopic. It fails if the node must not start without more.
	Ask func(ctx context.Context, request []byte) ([][]byte, error)
	// Fetch returns another node's mapping, or nil.
	Fetch func(context.Context, directory.Offer) (*directory.Copy, error)
}

func refusalPath(c *configs.Config) string { return statedir.Shared(c, ".refusal").Path }

// loadRefusal reads what the node had refused before it started. It must precede the first Commit of the directory.
func (l *Live) loadRefusal(c *configs.Config) {
	if c.StateDir() == "" {
		return
	}
	var r refusalRecord
	found, err := loadJSON(refusalPath(c), &r)
	if found && r.Version != refusalVersion {
		err = fmt.Errorf("its format version is %d, and the latest known is %d", r.Version, refusalVersion)
	}
	if err != nil {
		if _, absent := os.Lstat(refusalPath(c)); absent != nil { // the directory is unusable, so nothing was saved in it
			l.o.Log.Warn("saved refusal cannot be looked for", "file", refusalPath(c), "err", err)
			return
		}
		l.refusalErr = fmt.Errorf("%s records the changes that a reload has refused, but cannot be read: %w. Repair the file, or "+
			"check that your buckets, routes and directory send every tenant to the right server, and delete it", refusalPath(c), err)
		l.refusalFailure.record(err) // the new process of an upgrade starts nevertheless, and replaces the file
		l.lastGood = directory.Saved(c)
		return
	}
	l.refusal.Store(&r)
	if slices.ContainsFunc(r.changes(), func(r Redirect) bool { return r.Name != "" }) {
		l.lastGood = directory.Saved(c)
	}
}

// saveRefusal brings the saved refusal up to date. The caller must have locked updating.
func (l *Live) saveRefusal() {
	g, c := l.guard.Load(), l.Table().Router.Config()
	r := refusalRecord{Files: g.refusedFiles, Mapping: g.refusedMapping, Fallbacks: g.refusedFallbacks, Applied: inEffectIn(l.Table(), g.applied)}
	if len(r.changes()) > 0 {
		r.Accepted = acceptedRoutingOf(c)
	}
	var content any
	if len(r.changes())+len(r.Applied) > 0 {
		r.Version, content = refusalVersion, &r
	} else {
		r = refusalRecord{}
	}
	unchanged := reflect.DeepEqual(l.refusal.Swap(&r), &r) && !l.refusalFailure.isSet()
	if unchanged || l.isReplaced() {
		return
	}
	var err error
	if c.StateDir() != "" {
		err = saveJSON(refusalPath(c), content)
	} else if content != nil {
		err = l.o.NoStateDir
	}
	if l.refusalFailure.record(err) {
		l.o.Log.Error("failed to save the outcome of a reload in limits.state_dir; a restart could apply a refused change", "err", err)
	}
}

// ServeRefusal handles RefusalTopic. The request lists the changes that the caller has refused.
func (l *Live) ServeRefusal(_ context.Context, _ string, request []byte) ([]byte, error) {
	var theirs []Redirect
	if err := json.Unmarshal(request, &theirs); err != nil {
		return nil, err
	}
	r := *l.refusal.Load()
	if l.settled.Load() { // until then, the table may have refused changes
		r.Applied = append(inEffectIn(l.Table(), theirs), r.Applied...)
	}
	return json.Marshal(r)
}

// Settle completes the start of a node. It takes the changes out of the table that this node or another has refused,
// and fails if that is impossible. If it has changed the table, it calls use, which must Publish. refusedFiles means
// that the running configuration now differs from the files. Call Settle after Join, and before the node serves clients.
func (l *Live) Settle(ctx context.Context, f Fleet, use func(*configs.Config)) (refusedFiles bool, _ error) {
	l.Lock()
	defer l.Unlock()
	t := l.Table()
	r, err := l.findRefusal(ctx, f)
	if err != nil {
		return false, err
	}
	next := t
	if len(r.changes()) > 0 {
		if next, err = r.undo(t, sync.OnceValue(func() *directory.State { return l.lastGoodMapping(ctx, f) })); err != nil {
			return false, err
		}
		for _, line := range DescribeRedirects("", r.changes()) {
			l.o.Log.Error("starting without a change that a reload has refused; correct it or confirm it, and reload", "change", line)
		}
	}
	l.finishStart(r, next)
	if next != t {
		use(next.Router.Config())
	}
	return len(r.Files)+len(r.Fallbacks) > 0, nil
}

// SettleUpgrade replaces Settle in the new process of an upgrade, whose files the old process has accepted.
func (l *Live) SettleUpgrade() {
	l.Lock()
	defer l.Unlock()
	l.finishStart(refusalRecord{}, l.Table())
}

func (l *Live) finishStart(r refusalRecord, t *Table) {
	if l.lastGood != nil || t.Directory != l.Table().Directory { // with lastGood, Open has not committed
		t.Directory.Commit(nil, l.o.Log)
	}
	l.lastGood = nil
	l.table.Store(t)
	g := *l.guard.Load()
	g.refusedFiles = r.Files
	g.refusedMapping = r.Mapping
	g.refusedFallbacks = r.Fallbacks
	g.applied = inEffectIn(t, l.refusal.Load().Applied)
	l.guard.Store(&g)
	l.saveRefusal()
	l.settled.Store(true)
}

// findRefusal returns the refused changes that the table has. Those of a running node come first, because its accepted
// routing is the most recent.
func (l *Live) findRefusal(ctx context.Context, f Fleet) (found refusalRecord, _ error) {
	if l.refusalErr != nil { // other nodes cannot stand in, because a reload may have run on this one only
		return found, l.refusalErr
	}
	own := *l.refusal.Load()
	var all []refusalRecord
	applied := own.Applied
	if f.Ask != nil {
		request, _ := json.Marshal(own.changes()) // this type always marshals
		replies, err := f.Ask(ctx, request)
		if err != nil {
			return found, err
		}
		for _, reply := range replies {
			var r refusalRecord
			if json.Unmarshal(reply, &r) == nil {
				all, applied = append(all, r), slices.Concat(applied, r.Applied)
			}
		}
	}
	for _, r := range append(all, own) {
		r = r.stillRefused(l.Table(), slices.Concat(applied, found.changes()))
		if len(found.changes()) == 0 {
			found.Accepted = r.Accepted
		}
		found.Files, found.Mapping = append(found.Files, r.Files...), append(found.Mapping, r.Mapping...)
		found.Fallbacks = append(found.Fallbacks, r.Fallbacks...)
	}
	return found, nil
}

// lastGoodMapping returns the directory as it was before the refused change, or nil.
func (l *Live) lastGoodMapping(ctx context.Context, f Fleet) *directory.State {
	c := l.Table().Router.Config()
	if l.lastGood != nil || f.Fetch == nil || !c.Directory.Enabled() {
		return l.lastGood
	}
	peer, err := f.Fetch(ctx, l.Table().Directory.Offer())
	if err != nil {
		l.o.Log.Warn("failed to copy the directory from another node", "err", err)
	}
	return directory.Copied(c, peer)
}
