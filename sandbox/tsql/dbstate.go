package tsql

import (
	"slices"
	"strings"
	"time"
)

// The states of a database, numbered as in sys.databases.
const (
	stateOnline    = 0
	stateRestoring = 1
	stateOffline   = 6
)

var stateNames = map[int64]string{stateOnline: "ONLINE", stateRestoring: "RESTORING", stateOffline: "OFFLINE"}

// checkOnline returns the error for a database that cannot be opened.
func (d *database) checkOnline() error {
	switch d.state.Load() {
	case stateRestoring:
		return abortf(927, "Database '%s' cannot be opened. It is in the middle of a restore.", d.name).class(14).state(2)
	case stateOffline:
		return abortf(942, "Database '%s' cannot be opened because it is offline.", d.name).class(14).state(4)
	}
	return nil
}

// closeDatabase gives d a state that keeps new sessions out, and waits for the other sessions to
// leave. If evict is set, it kills them. It returns false, with the state unchanged, if d is still
// in use or is a system database.
func (r *runner) closeDatabase(d *database, state int64, evict bool) bool {
	e := r.s.eng
	evict = evict && e.opts.Kill != nil
	if d == r.s.db || d.id <= 4 || !evict && !r.waitUntilEmpty(d, disconnectGrace) {
		return false
	}
	old, wait := d.state.Swap(state), disconnectGrace
	if evict {
		e.evict(d, r.s)
		wait = time.Minute
	}
	if !r.waitUntilEmpty(d, wait) {
		d.state.Store(old)
		return false
	}
	return true
}

// alterDatabaseStmt is ALTER DATABASE with SET ONLINE, SET OFFLINE or MODIFY NAME.
type alterDatabaseStmt struct {
	stmtPos
	name, newName  string
	offline, evict bool
}

func (r *runner) alterDatabase(x *alterDatabaseStmt) error {
	d := r.s.database(x.name)
	switch {
	case d == nil:
		return errCannotAlter(x.name)
	case d.state.Load() == stateRestoring:
		return errf(5052, "ALTER DATABASE is not permitted while a database is in the Restoring state.")
	case x.newName != "":
		return r.renameDatabase(d, x.newName)
	case !x.offline:
		d.state.Store(stateOnline)
	case !r.closeDatabase(d, stateOffline, x.evict):
		return errDatabaseLocked(d)
	}
	return nil
}

func errCannotAlter(name string) error {
	return errf(5011, "User does not have permission to alter database '%s', the database does not exist, or the database is not in a state that allows access checks.", name).class(14).state(9)
}

func errDatabaseLocked(d *database) error {
	return errf(5061, "ALTER DATABASE failed because a lock could not be placed on database '%s'. Try again later.", d.name)
}

func errDatabaseExists(name string) error {
	return errf(1801, "Database '%s' already exists. Choose a different database name.", name).state(3)
}

// renameDatabase renames d. Sessions read a database's name without a lock, so the name cannot
// change in place. Instead, d is replaced by a copy with the new name and the same rows.
func (r *runner) renameDatabase(d *database, name string) error {
	c := r.s.eng.cat
	if err := d.checkOnline(); err != nil {
		return err
	}
	if other := c.db(name); other != nil && other != d {
		return errDatabaseExists(name)
	}
	if !r.closeDatabase(d, stateOffline, false) {
		return errf(5030, "The database could not be exclusively locked to perform the operation.").state(2)
	}
	next := c.copyDefinitions(d, name)
	next.created = time.Now().UTC()
	if !c.replaceDB(d, next) {
		d.state.Store(stateOnline)
		return errDatabaseExists(name)
	}
	r.message(errf(5021, "The database name '%s' has been set.", name).class(0))
	return nil
}

// replaceDB replaces a database with a new one that gets the same ID and position. It fails if
// another session has dropped the old database or taken the new name.
func (c *catalog) replaceDB(old, next *database) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	at, key := slices.Index(c.order, old), strings.ToLower(next.name)
	if other := c.dbs[key]; at < 0 || other != nil && other != old {
		return false
	}
	delete(c.dbs, strings.ToLower(old.name))
	next.id = old.id
	c.dbs[key], c.order[at] = next, next
	return true
}
