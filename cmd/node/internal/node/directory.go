package node

import (
	"context"
	"fmt"
	"slices"
	"time"

	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/cmd/node/internal/directory"
	"sluice.internal/sluice.git/cmd/node/internal/status"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/credential"
	"sluice.internal/sluice.git/tds"
)

// The directory is read and published with n.reloading held, so a slow read never replaces the
// result of a later one.

// openDirectory reads the directory at startup.
func (n *Node) openDirectory() error {
	state, err := n.directory.Next(n.operators, n.cfg)
	if err != nil {
		return err
	}
	state.Commit(nil, n.log.Logger)
	n.directory = state
	return nil
}

// directoryFor reads the directory for a reload to cfg. An unreadable source does not hold up
// other changes, such as the new address of a failed server, unless they may depend on it.
func (n *Node) directoryFor(cfg *configs.Config) (*directory.State, error) {
	state, err := n.directory.Next(n.operators, cfg.Running(n.cfg))
	if state == nil || state.Err == nil {
		return state, err
	}
	if n.directory == nil {
		return nil, state.Err // a copy from an earlier run is for startup only
	}
	if id := state.MissingBucket(cfg); id != "" {
		return nil, fmt.Errorf("%w; the last good mapping still uses bucket %s", state.Err, id)
	}
	if slices.ContainsFunc(configs.Compare(n.cfg, cfg).Changed, func(c configs.BucketChange) bool { return c.Databases }) {
		return nil, fmt.Errorf("%w; buckets[].databases cannot change until the directory can be read", state.Err)
	}
	return state, nil
}

// refreshDirectoryPeriodically runs until the node closes.
func (n *Node) refreshDirectoryPeriodically() {
	for {
		var due <-chan time.Time
		if d := n.config().Directory; d.Enabled() && d.RefreshInterval > 0 {
			due = time.After(d.RefreshInterval)
		}
		select {
		case <-due:
			n.refreshDirectory(n.operators)
		case <-n.reloaded: // the interval may have changed
		case <-n.operators.Done():
			return
		}
	}
}

// rereadDirectoryForLogins runs until the node closes.
func (n *Node) rereadDirectoryForLogins() {
	outdated := func() bool { return n.routes().Directory.Outdated(n.operators, n.config().Directory) }
	n.rereader.Run(n.operators, outdated, func() error {
		ctx, cancel := context.WithCancel(n.operators)
		defer cancel()
		n.cancelReread.Store(&cancel)
		n.refreshDirectory(ctx)
		if s := n.routes().Directory; s != nil {
			return s.Err
		}
		return nil
	})
}

// lockForOperator locks n.reloading for a command that reads the directory itself. A read for
// logins gives way, so that clients cannot make an operator wait for a hung query.
func (n *Node) lockForOperator() {
	if cancel := n.cancelReread.Load(); cancel != nil {
		(*cancel)()
	}
	n.reloading.Lock()
}

func (n *Node) refreshDirectory(ctx context.Context) {
	n.reloading.Lock()
	defer n.reloading.Unlock()
	n.readDirectory(ctx)
}

// ConfirmRemovals lets names that the directory lacks go to another server, and returns how many
// there were. It reads the source first, because this node may not have seen the removal yet.
func (n *Node) ConfirmRemovals(c directory.Confirmation) (int, error) {
	n.lockForOperator()
	defer n.reloading.Unlock()
	n.readDirectory(n.operators)
	old := n.directory
	state, err := old.Confirm(c)
	if err != nil || state == old {
		return 0, err
	}
	n.publishDirectory(state)
	return old.Mapping.Missing() - state.Mapping.Missing(), nil
}

func (n *Node) readDirectory(ctx context.Context) {
	if a := n.keytabs.Node(); a != nil { // its cache keeps an outdated keytab from locking the account
		ctx = credential.NewContext(ctx, a.Credential())
	}
	old := n.directory
	state, err := old.Next(ctx, n.cfg)
	if err != nil { // a relative path, or a file in the connection string, no longer resolves
		failed := *old
		failed.Err, state = err, &failed
	}
	if state != nil && ctx.Err() == nil {
		n.publishDirectory(state)
	}
}

func (n *Node) publishDirectory(state *directory.State) {
	old := n.directory
	state.Commit(old, n.log.Logger)
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.directory = state; state.Mapping != old.Mapping {
		r := *n.sessions.Routing.Load()
		r.Route = routeLogin(n.router, state.Lookup())
		r.Directory = n.sessionDirectory()
		r.Placed = n.placed(state.Lookup())
		r.Generation++
		n.sessions.Routing.Store(&r)
	}
}

// routes returns the routing that is in force.
func (n *Node) routes() status.Routes {
	n.mu.Lock()
	defer n.mu.Unlock()
	return status.Routes{Router: n.router, Directory: n.directory}
}

// sessionDirectory returns the directory for the Routing that is being published. It needs n.mu.
func (n *Node) sessionDirectory() session.Directory {
	if n.directory == nil {
		return nil
	}
	return sessionDirectory{directory.Logins{Router: n.router, Mapping: n.directory.Mapping, Rereader: n.rereader, Unlisted: &n.unlisted}}
}

// sessionDirectory implements session.Directory.
type sessionDirectory struct{ directory.Logins }

func (d sessionDirectory) Reread(l *tds.Login7) func() { return d.Logins.Reread(asLogin(l)) }

func (d sessionDirectory) Accepted(l *tds.Login7) { d.Logins.Accepted(asLogin(l)) }
