package tsql

import (
	"context"
	"slices"
	"strings"
	"sync"
)

// activity is what other sessions can see of a session's transaction: the log records and locks that
// SQL Server would have for the statements that ran. It has its own mutex, so that reading it never
// waits for the transaction.
type activity struct {
	mu       sync.Mutex
	id       uint64 // 0 without a transaction
	logged   []logCount
	locks    []heldLock
	snapshot bool
}

type logCount struct {
	database int
	records  int64
}

// heldLock is a transaction-owned row of sys.dm_tran_locks.
type heldLock struct {
	database          int
	resource, subtype string
	entity            int64
	mode              string
}

// objectsTableID is the ID of sys.sysschobjs, the system base table that lists a database's objects.
const objectsTableID = 34

// restart clears the records of the last transaction. id is the next transaction's ID, or 0.
func (a *activity) restart(id uint64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.id = id
	a.logged = a.logged[:0]
	a.locks = a.locks[:0]
	a.snapshot = false
}

// log counts one log record in a database.
func (a *activity) log(d *database) {
	a.mu.Lock()
	defer a.mu.Unlock()
	switch at := slices.IndexFunc(a.logged, func(l logCount) bool { return l.database == d.id }); {
	case a.id == 0:
	case at < 0:
		a.logged = append(a.logged, logCount{d.id, 1})
	default:
		a.logged[at].records++
	}
}

func (a *activity) hold(l heldLock) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.id != 0 && !slices.Contains(a.locks, l) {
		a.locks = append(a.locks, l)
	}
}

// holdRows records a lock on rows of an object, and the intent lock on the object.
func (a *activity) holdRows(d *database, object int64, mode string) {
	a.hold(heldLock{database: d.id, resource: "OBJECT", entity: object, mode: "I" + mode})
	a.hold(heldLock{database: d.id, resource: "KEY", entity: 1<<56 + object<<16, mode: mode}) // the entity is a HoBt ID
}

func (a *activity) takeSnapshot() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.snapshot = a.id != 0
}

// writeTable is like Session.write, for a statement that changes one table or its definition.
func (s *Session) writeTable(ctx context.Context, t *table, fn func(st *store) error) error {
	if err := s.lock(ctx, t, "", modeStability, true); err != nil {
		return err
	}
	return s.change(ctx, !t.isPrivate(), func(st *store) error {
		s.tran.lasting = s.tran.lasting || !t.session     // a new ##table is in the session's own store, but outlasts its request
		if !t.session || strings.HasPrefix(t.name, "#") { // table variables are not part of a transaction
			if t.session {
				s.recordTempWrite(t)
			} else {
				s.tran.record(effectWrite)
			}
			s.activity.log(t.db)
			s.activity.holdRows(t.db, t.id, "X")
		}
		return fn(st)
	})
}

// write runs fn as one atomic statement. If shared is set, fn changes the current database's catalog.
// Otherwise it fills one of the engine's own tables.
func (s *Session) write(ctx context.Context, shared bool, fn func(st *store) error) error {
	return s.change(ctx, shared, func(st *store) error {
		if shared {
			s.activity.log(s.db)
			s.activity.hold(heldLock{database: s.db.id, resource: "METADATA", subtype: "SCHEMA", mode: "Sch-M"})
		}
		return fn(st)
	})
}

// recordDefinition records that the transaction has created or altered an object.
func (s *Session) recordDefinition(d *database, object int64) {
	s.activity.log(d)
	s.activity.hold(heldLock{database: d.id, resource: "OBJECT", entity: object, mode: "Sch-M"})
	s.activity.holdRows(d, objectsTableID, "X")
}
