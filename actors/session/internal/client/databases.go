package client

import (
	"cmp"
	"slices"
	"sync"

	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/tds"
)

// BeforeDatabaseChange runs before a request that may create, drop, rename, restore or alter a
// database or login. It closes the idle connections that would block the request, and retires those
// of a changed login, until the request ends. If the request creates a database on the wrong
// server, it only returns an error, and the request must not run. It may block for a bounded time.
//
// The first argument is the client's current database, or "" for the login's database. If whole is
// false, payload is only the start of the request.
func (c *Conn) BeforeDatabaseChange(in string, typ tds.PacketType, payload []byte, whole bool) *refusal.Error {
	exclusive, created, logins := statement.Affected(typ, payload, whole, c.Version())
	why := c.CheckNewDatabases(created)
	if why != nil {
		return why
	}
	if c.host.Vacate != nil && len(exclusive)+len(logins) > 0 {
		if ended := c.host.changes.begin(c, logins); ended != nil {
			lateDatabases, lateLogins := statement.LateChanges(typ, payload, whole, c.Version())
			retireLogins(&c.Profile, logins, lateLogins, ended)
			vacateDatabases(&c.Profile, exclusive, lateDatabases, in, ended)
		}
	}
	return nil
}

// CheckNewDatabases returns an error unless the databases that a request creates belong on the client's server.
func (c *Conn) CheckNewDatabases(created []string) *refusal.Error {
	if len(created) == 0 || c.host.CheckNewDatabases == nil {
		return nil
	}
	why := c.host.CheckNewDatabases(&c.Profile, created)
	if why == nil {
		return nil
	}
	who := c.Client()
	c.host.Log.Warn("refused CREATE DATABASE", "bucket", who.Bucket, "user", who.User, "app", who.App, "err", why)
	return why.At(c.host.Node, who.Bucket)
}

// maxUncommittedLogins limits the changed logins that are remembered until a transaction ends.
const maxUncommittedLogins = 1024

// runningChanges tracks the clients that are changing a database or a login. Few clients do, so this state is
// kept here instead of in every Conn. Each entry is guarded by its client's mu.
type runningChanges struct {
	byClient sync.Map // maps *Conn to *runningChange
}

type runningChange struct {
	ended  chan struct{} // closed at the end of the exchange; nil between exchanges
	logins []string      // changed since the client was last outside a transaction
	// uncommitted means that an exchange has changed a login and left a transaction open.
	uncommitted bool
}

// begin returns a channel that is closed when the client's exchange ends, or nil if the client is gone.
func (r *runningChanges) begin(c *Conn, logins []string) <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.Closed() {
		return nil
	}
	entry, _ := r.byClient.LoadOrStore(c, new(runningChange))
	change := entry.(*runningChange)
	if change.ended == nil {
		change.ended = make(chan struct{})
	}
	for _, login := range logins {
		if len(change.logins) < maxUncommittedLogins && !slices.Contains(change.logins, login) {
			change.logins = append(change.logins, login)
		}
	}
	return change.ended
}

// end is called, with c.mu held, when an exchange or the session ends.
//
// If a login was changed in a transaction, its connections are retired again when the transaction ends,
// because those opened in between have the login's old properties. Until then they are pooled as usual.
func (r *runningChanges) end(c *Conn) {
	entry, ok := r.byClient.Load(c)
	if !ok {
		return
	}
	change := entry.(*runningChange)
	if change.ended != nil {
		close(change.ended)
		change.ended = nil
	}
	if len(change.logins) > 0 && c.tran.open() && !c.Closed() {
		change.uncommitted = true
		return
	}
	r.byClient.Delete(c)
	if change.uncommitted && !c.Closed() {
		ended := make(chan struct{})
		close(ended)
		c.Go(func() { retireLogins(&c.Profile, change.logins, nil, ended) })
	}
}

// EndDatabaseChange ends the effect of BeforeDatabaseChange ahead of EndRequest. A service that allows
// pipelining calls it before the client gets the end of the last response, because the client's next
// request could otherwise prolong the exchange.
func EndDatabaseChange(c *Conn) {
	if _, ok := c.host.changes.byClient.Load(c); ok {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.host.changes.end(c)
	}
}

func containsSorted(sorted []string, name string) bool {
	_, found := slices.BinarySearch(sorted, name)
	return found
}

func retireLogins(c *Profile, logins, late []string, ended <-chan struct{}) {
	for _, login := range logins {
		c.host.Vacate(c.Bucket().ID, "", login, ended, !containsSorted(late, login))
	}
}

// vacateDatabases closes the idle connections that would block exclusive access to databases.
func vacateDatabases(c *Profile, databases, late []string, in string, ended <-chan struct{}) {
	for _, database := range databases {
		reuse := !containsSorted(late, database)
		if database == statement.CurrentDatabase {
			database = cmp.Or(in, c.hello.database)
		}
		if database != "" {
			c.host.Vacate(c.Bucket().ID, database, "", ended, reuse)
		}
	}
}
