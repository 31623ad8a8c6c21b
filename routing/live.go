package routing

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/register"
	"sluice.internal/sluice.git/internal/sleep"
	"sluice.internal/sluice.git/routing/directory"
	"sluice.internal/sluice.git/routing/rules"
	"sluice.internal/sluice.git/tds"
)

// Options are the dependencies that Live gets from its node.
type Options struct {
	Sessions *session.Server
	Clients  Clients
	Log      *slog.Logger
	Names    register.Value // shares the directory's names with the fleet; nil without a fleet
	Unlisted register.Value // likewise, for the names that have used a fallback
	// LookupHost resolves the buckets' hosts. If it is nil, addresses are compared only by their spelling.
	LookupHost func(ctx context.Context, host string) ([]string, error)
	// NoStateDir is why the node has no state directory. If it is nil, a node without one saves nothing by design.
	NoStateDir error
	// Replaced reports whether an upgrade has replaced this process. It may be nil.
	Replaced func() bool
	// WithCredential adds the node's Kerberos credential, if any, for a query of the directory. It is
	// called with the lock held.
	WithCredential func(context.Context) context.Context
}

// Live holds the current routing table, and rereads the directory. It is safe for
// concurrent use.
type Live struct {
	o             Options
	table         atomic.Pointer[Table]
	guard         atomic.Pointer[guardState] // written only with updating locked
	startupRouter *rules.Router              // router for the configuration at startup
	joining       atomic.Bool                // the directory awaits Join
	startErr      error                      // why Open found no mapping

	// updating is locked from the start of a directory read until its result is in effect, so that
	// a slow read never replaces the result of a later one.
	updating *updateLock
	reloaded chan struct{} // wakes the refresh loop
	rereader *directory.Rereader
	unlisted directory.Unlisted

	refusal    atomic.Pointer[refusalRecord] // the last one that was loaded or saved
	refusalErr error                         // why the saved one cannot be read; set only by Open
	lastGood   *directory.State              // the saved copy, if Settle may need it
	settled    atomic.Bool

	refusalFailure, keptFailure saveFailure // written only with updating locked
}

// Open reads the directory at startup. The caller must also call Join, and then Settle or SettleUpgrade.
func Open(ctx context.Context, c *configs.Config, o Options) (*Live, error) {
	state, err := (*directory.State)(nil).Next(ctx, c)
	joining := o.Names != nil && (err != nil || state.IsNew())
	if !joining && err != nil {
		return nil, err
	}
	kept, keptErr := loadKept(c)
	if keptErr != nil {
		o.Log.Warn("saved removals cannot be used; databases that were removed from buckets[].databases may go to another server", "file", keptLocation(c).Newest(), "err", keptErr)
	}
	t := NewTable(c, state).keeping(maps.Clone(kept))
	l := &Live{
		o: o, startupRouter: t.Router, startErr: err,
		updating: newUpdateLock(), reloaded: make(chan struct{}, 1), rereader: directory.NewRereader(),
	}
	l.refusal.Store(new(refusalRecord))
	l.loadRefusal(c)
	if !joining && l.lastGood == nil {
		state.Commit(nil, o.Log)
	}
	l.table.Store(t)
	l.guard.Store(new(guardState))
	l.joining.Store(joining)
	l.commitKept(kept, t)
	_ = l.mergeUnlisted(ctx, l.unlistedFile()) // Run tries again, and logs an error
	if keptErr == nil && keptLocation(c).Mirror != "" {
		_ = saveKept(t) // this replaces any mirror, which stays valid after a failure
	}
	return l, nil
}

// Table returns the current routing table.
func (l *Live) Table() *Table { return l.table.Load() }

// Lock excludes other updates, for an operator's command. It cancels a periodic read of the directory, or one that
// logins have caused. That read is repeated afterwards.
func (l *Live) Lock() { l.updating.lockForOperator() }

// Unlock undoes Lock.
func (l *Live) Unlock() { l.updating.unlock() }

// prepare reads the directory, and returns the table for a reload to c.
func (l *Live) prepare(ctx context.Context, c *configs.Config) (*Table, error) {
	if l.joining.Load() {
		return nil, errStarting
	}
	state, err := l.Table().Directory.Next(ctx, c)
	if err != nil {
		return nil, err
	}
	return l.tableFor(c, state)
}

// tableFor returns the table for a reload to c, given the result of reading the directory.
//
// If the directory is unreadable, the table uses the last good mapping, so that an urgent change
// such as a failed server's new address still applies. tableFor fails instead if c may need a newer
// mapping: c removes a bucket that the mapping uses, or changes a bucket's list of databases.
func (l *Live) tableFor(c *configs.Config, state *directory.State) (*Table, error) {
	switch {
	case state == nil || state.Err == nil:
	case l.Table().Directory == nil:
		return nil, state.Err // a saved copy from an earlier run may be used only at startup
	case state.MissingBucket(c) != "":
		return nil, fmt.Errorf("%w; the last good mapping still uses bucket %s", state.Err, state.MissingBucket(c))
	case slices.ContainsFunc(configs.Compare(l.Table().Router.Config(), c).Changed, func(c configs.BucketChange) bool { return c.Databases }):
		// A name that has moved from a bucket's list into the directory would be refused.
		return nil, fmt.Errorf("%w; buckets[].databases cannot change until the directory can be read", state.Err)
	}
	return NewTable(c, state), nil
}

// commit makes a prepared table the current one. The caller must Publish before it releases
// the lock.
func (l *Live) commit(t *Table) {
	if old := l.Table().Directory; t.Directory != old {
		t.Directory.Commit(old, l.o.Log)
	}
	l.commitKept(l.Table().kept, t)
	l.table.Store(t)
	sleep.Wake(l.reloaded)
}

// commitKept saves and logs the databases that t keeps, if they are not the previous ones.
func (l *Live) commitKept(previous map[string]string, t *Table) {
	if maps.Equal(previous, t.kept) {
		return
	}
	if err := l.saveRemovals(t); l.keptFailure.record(err) {
		l.o.Log.Error("failed to save unconfirmed removals in limits.state_dir; a restart would lose the change", "err", err)
	}
	if len(t.kept) > 0 {
		l.o.Log.Error("names are missing from buckets[].databases; keeping their last bucket until CONFIRM REMOVALS", "missing", len(t.kept), "examples", directory.QuoteExamples(maps.Keys(t.kept)))
	}
}

// Publish fills in r from the current table, and passes r to the sessions as a new generation.
func (l *Live) Publish(r session.Routing) {
	r.Generation = 1
	if before := l.o.Sessions.Routing.Load(); before != nil {
		r.Generation = before.Generation + 1
	}
	l.publish(r)
}

func (l *Live) publish(r session.Routing) {
	t := l.Table()
	r.Route = func(login *tds.Login7) string { return t.Resolve(Login(login)).Bucket }
	r.Placed = func(login *tds.Login7) bool {
		now := t.Resolve(Login(login))
		if now.By == rules.ByDirectory {
			return true
		}
		was := l.startupRouter.Route(Login(login), nil).Bucket
		return was != "" && was != now.Bucket
	}
	if t.Directory != nil {
		r.Directory = sessionDirectory{directory.Logins{Router: t.Router, Mapping: t.Directory.Mapping, Rereader: l.rereader, Unlisted: &l.unlisted}}
	}
	l.o.Sessions.Routing.Store(&r)
	l.rereader.Update(t.Mapping(), t.loginWait)
	l.rereader.RecordRead(t.directoryErr())
}

// Run rereads the directory, periodically and for logins with unknown names, until ctx ends.
func (l *Live) Run(ctx context.Context) {
	var loops sync.WaitGroup
	defer loops.Wait()
	loops.Go(func() { l.rereadForLogins(ctx) })
	loops.Go(func() { l.keepUnlisted(ctx) })
	loops.Go(func() { l.retrySaves(ctx) })
	if l.o.Names != nil {
		loops.Go(func() { l.shareNames(ctx) })
	}
	for {
		var due <-chan time.Time
		if d := l.Table().Router.Config().Directory; d.Enabled() && d.RefreshInterval > 0 {
			due = time.After(d.RefreshInterval)
		}
		select {
		case <-due:
			l.refreshUntilComplete(ctx)
		case <-l.reloaded: // the interval may have changed
		case <-ctx.Done():
			return
		}
	}
}

func (l *Live) rereadForLogins(ctx context.Context) {
	outdated := func() bool {
		l.updating.lockInBackground(ctx) // wait for any update, during which the sessions do not have the new table yet
		t := l.Table()
		l.updating.unlock()
		return t.Directory.Outdated(ctx, t.Router.Config().Directory)
	}
	l.rereader.Run(ctx, outdated, func() error { return l.refresh(ctx) })
}

// refreshUntilComplete repeats a read that an operator's command has canceled, because the command may fail or only check
// the directory. The table records any other error.
func (l *Live) refreshUntilComplete(ctx context.Context) {
	for ctx.Err() == nil {
		if !errors.Is(l.refresh(ctx), directory.ErrInterrupted) {
			return
		}
	}
}

// refresh reads the directory in the background. During the pause after a refused login, it repeats that error.
func (l *Live) refresh(ctx context.Context) error {
	ctx = l.updating.lockInBackground(ctx)
	defer l.updating.unlock()
	if !l.Table().Directory.Paused(time.Now()) {
		l.readDirectory(ctx)
	}
	if ctx.Err() != nil {
		return directory.ErrInterrupted
	}
	return l.Table().directoryErr()
}

// ConfirmRemovals allows names that are missing from the directory or a database list to be routed to
// another server, and returns their number. It reads the source first, because this node may not have
// seen the removal yet.
func (l *Live) ConfirmRemovals(ctx context.Context, c directory.Confirmation) (int, error) {
	l.Lock()
	defer l.Unlock()
	if l.joining.Load() {
		return 0, errStarting
	}
	l.readDirectory(ctx)
	old := l.Table()
	t, err := old.confirm(c)
	if err != nil || t.Unconfirmed() == old.Unconfirmed() {
		return 0, err
	}
	l.commit(t)
	l.publish(*l.o.Sessions.Routing.Load())
	return old.Unconfirmed() - t.Unconfirmed(), nil
}

// Reread waits for a new read of the directory, for an operator's command.
func (l *Live) Reread() {
	if d := l.Table().Router.Config().Directory; !d.Enabled() || d.RefreshInterval == 0 {
		return
	}
	if wait := l.rereader.Request(false, func(*directory.Mapping) bool { return false }); wait != nil {
		l.rereader.Expedite()
		wait()
	}
}

func (l *Live) readDirectory(ctx context.Context) {
	t := l.Table()
	state, err := t.Directory.Next(l.o.WithCredential(ctx), t.Router.Config())
	if err != nil { // a relative path, or a file in the connection string, no longer resolves
		failed := *t.Directory
		failed.Err, state = err, &failed
	}
	if state == nil || ctx.Err() != nil {
		return
	}
	p := l.planRefresh(ctx, t.withDirectory(state))
	if ctx.Err() != nil { // the census of clients may be incomplete
		return
	}
	l.guard.Store(new(l.guardAfter(p)))
	p.Table.Directory.Commit(t.Directory, l.o.Log)
	l.table.Store(p.Table)
	l.saveRefusal()
	if p.Table.Mapping() != t.Mapping() {
		l.publish(*l.o.Sessions.Routing.Load())
	}
	l.rereader.RecordRead(p.Table.directoryErr())
}
