package tsql

import (
	"context"
	"slices"
	"time"
)

// schemaLock is an open transaction's lock on an object that it has defined.
type schemaLock struct {
	owner    *Session
	released chan struct{}
}

type lockedObject struct {
	db *database
	id int64
}

// define runs a change that affects only the catalog. With Options.SchemaLocks, a transaction
// locks just that object, so that other sessions can still write.
func (s *Session) define(ctx context.Context, o lockedObject, change func(*store) error) error {
	if err := s.awaitSchemaAs(ctx, o, "LCK_M_SCH_M"); err != nil {
		return err
	}
	if !s.eng.opts.SchemaLocks || s.tran.count == 0 || s.tran.doomed || s.readOnly(s.db) {
		return s.change(ctx, true, func(st *store) error {
			s.recordDefinition(o.db, o.id)
			return change(st)
		})
	}
	for !slices.Contains(s.schemaLocks, o) {
		if _, taken := s.eng.schemaLocks.LoadOrStore(o, &schemaLock{s, make(chan struct{})}); !taken {
			s.schemaLocks = append(s.schemaLocks, o)
		} else if err := s.awaitSchemaAs(ctx, o, "LCK_M_SCH_M"); err != nil {
			return err
		}
	}
	s.tran.record(effectWrite)
	s.recordDefinition(o.db, o.id)
	return change(nil)
}

func (s *Session) releaseSchemaLocks() {
	for _, o := range s.schemaLocks {
		s.eng.schemaReleases.Add(1)
		l, _ := s.eng.schemaLocks.LoadAndDelete(o)
		close(l.(*schemaLock).released)
	}
	s.schemaLocks = nil
}

// awaitSchema waits for another session's lock on an object, up to LOCK_TIMEOUT.
func (s *Session) awaitSchema(ctx context.Context, o lockedObject) error {
	return s.awaitSchemaAs(ctx, o, "LCK_M_SCH_S")
}

func (s *Session) awaitSchemaAs(ctx context.Context, o lockedObject, waitType string) error {
	found, _ := s.eng.schemaLocks.Load(o)
	l, locked := found.(*schemaLock)
	if !locked || l.owner == s {
		return nil
	}
	var timeout <-chan time.Time
	if ms := s.opts.lockTimeout; ms >= 0 {
		timeout = time.After(time.Duration(ms) * time.Millisecond)
	}
	defer s.beginWait(waitType, "", func() *Session { return l.owner })()
	select {
	case <-l.released:
		return nil
	case <-timeout:
		return errLockTimeout()
	case <-ctx.Done():
		return ctx.Err()
	}
}

var definitionViews = wordSet("SQL_MODULES ALL_SQL_MODULES DEFAULT_CONSTRAINTS")

// definitionSource is a catalog view whose definition column is subject to schema locks.
type definitionSource struct {
	view     sysRows
	db       *database
	releases uint64 // the value of Engine.schemaReleases before the rows were generated
}

// lockedDefinition wraps the definition column of a catalog view. The returned expression waits for
// the object's schema lock before it yields the text. So a query blocks only on the rows for which
// it evaluates that column.
func (c *compiler) lockedDefinition(src *source, definition *boundExpr) *boundExpr {
	column := func(name string) int {
		return slices.IndexFunc(src.cols, func(col sourceColumn) bool { return col.name == name })
	}
	from, idAt, textAt := src.definitions, column("object_id"), column("definition")
	id := c.newLeaf(src.cols[idAt].sql, tBigInt, true)
	lockID := id
	if at := column("parent_object_id"); at >= 0 { // a constraint is covered by its table's lock
		lockID = c.newLeaf(src.cols[at].sql, tBigInt, true)
	}
	e := compose(definition.t, []*boundExpr{id, lockID, definition}, func(x *ectx) (Value, error) {
		object, locked := x.leaf[id.leaves[0].slot], x.leaf[lockID.leaves[0].slot]
		if object == nil {
			return nil, nil
		}
		if err := x.s.awaitSchema(x.ctx, lockedObject{from.db, num(locked)}); err != nil {
			return nil, err
		}
		if x.s.eng.schemaReleases.Load() == from.releases {
			return definition.eval(x)
		}
		// Read the definition again, because the earlier text may have been rolled back.
		current := x.s.db
		x.s.db = from.db
		defer func() { x.s.db = current }()
		for _, row := range from.view.rows(x.s) {
			if row[idAt] == object {
				return row[textAt], nil
			}
		}
		return nil, nil
	})
	e.name = definition.name
	return e
}
