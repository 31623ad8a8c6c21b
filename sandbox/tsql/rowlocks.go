package tsql

import (
	"context"
	"fmt"
	"slices"
	"time"
)

// tableAccess is a statement's use of a shared table, which Options.RowLocks turns into locks.
type tableAccess struct {
	source *source
	hints  []string
	key    *boundExpr // the value that WHERE requires of the primary key's first column; nil for a scan
	writes bool
}

// noteAccess records the source that has just been added to sc.
func (c *compiler) noteAccess(sc *scope, hints []string) {
	if src := sc.sources[len(sc.sources)-1]; c.s.eng.opts.RowLocks && !src.table.session {
		c.accesses = append(c.accesses, tableAccess{source: src, hints: hints})
	}
}

// noteSeeks narrows the accesses to the keys that a WHERE clause requires.
func (c *compiler) noteSeeks(where expr, sc *scope) {
	if len(c.accesses) == 0 {
		return
	}
	switch x := where.(type) {
	case *logicExpr:
		if x.and {
			c.noteSeeks(x.l, sc)
			c.noteSeeks(x.r, sc)
		}
	case *cmpExpr:
		name, isColumn := x.l.(*colExpr)
		_, isLiteral := x.r.(*litExpr)
		_, isVariable := x.r.(*varExpr)
		if x.op != "=" || !isColumn || !isLiteral && !isVariable {
			return
		}
		col, src, _, err := sc.find(name.parts)
		at := slices.IndexFunc(c.accesses, func(a tableAccess) bool { return a.source == src })
		if err == nil && at >= 0 && src.table.primary() != nil && col == &src.cols[src.table.primary().cols[0]] {
			c.accesses[at].key, _ = c.bindValue(x.r, sc) // binding the whole clause reports any error
		}
	}
}

// mode returns the lock that the access needs, and whether it lasts until the transaction ends.
func (a tableAccess) mode(level string) (mode lockMode, keep bool) {
	hinted := func(hints ...string) bool {
		return slices.ContainsFunc(a.hints, func(h string) bool { return slices.Contains(hints, h) })
	}
	switch {
	case a.writes || hinted("XLOCK", "TABLOCKX"):
		return modeExclusive, true
	case hinted("UPDLOCK"):
		return modeUpdate, true
	case hinted("NOLOCK", "READUNCOMMITTED", "READPAST"):
		return modeStability, false
	case hinted(lastingHints...) || level == "repeatable read" || level == "serializable":
		return modeShared, true
	case level == "read committed":
		return modeShared, false
	}
	return modeStability, false
}

// lockAccesses takes a statement's locks, once.
func (s *Session) lockAccesses(ctx context.Context, c *compiler) error {
	accesses := c.accesses
	c.accesses = nil
	for _, a := range accesses {
		t, key := a.source.table, ""
		if a.key != nil && !slices.Contains(a.hints, "TABLOCKX") {
			v, err := a.key.eval(s.newECtx(ctx, c.f))
			if err != nil {
				return err
			}
			key = fmt.Sprint("=", v)
		}
		mode, keep := a.mode(isolationNames[s.opts.isolation])
		if err := s.lock(ctx, t, "", modeStability, keep); err != nil {
			return err
		}
		if keep { // the intent lock stays if the wait fails
			s.activity.hold(heldLock{database: t.db.id, resource: "OBJECT", entity: t.id, mode: "IX"})
		}
		if err := s.lock(ctx, t, key, mode, keep); err != nil {
			return err
		}
	}
	return nil
}

// lockTarget takes the locks of an UPDATE or DELETE. It precedes the engine's write lock, so that the statement blocks
// no other writer while it waits.
func (r *runner) lockTarget(c *compiler, sc *scope, target *source, where expr) error {
	for i := range c.accesses {
		c.accesses[i].writes = c.accesses[i].source == target
	}
	c.noteSeeks(where, sc)
	return r.s.lockAccesses(r.ctx, c)
}

// awaitDefinitions waits for schema changes of the tables that a prepared text names, as compiling it would.
func (r *runner) awaitDefinitions(p *prepared) error {
	if !r.s.eng.opts.RowLocks {
		return nil
	}
	tokens, err := tokenize(p.sql, true)
	if err != nil {
		return err
	}
	for _, token := range tokens {
		if t, _, _ := r.s.lookup(r.f, tableName{name: token.text}); t != nil {
			if err := r.s.lock(r.ctx, t, "", modeStability, false); err != nil {
				return err
			}
		}
	}
	return nil
}

// lock waits for a lock, up to LOCK_TIMEOUT. Without Options.RowLocks it does nothing.
func (s *Session) lock(ctx context.Context, t *table, key string, mode lockMode, keep bool) error {
	if !s.eng.opts.RowLocks || t.session {
		return nil
	}
	locks := &s.eng.rowLocks
	s.hasRowLocks = s.hasRowLocks || keep
	r := locks.request(rowLock{s, lockedObject{t.db, t.id}, key, mode}, keep)
	if r == nil {
		return nil
	}
	defer locks.withdraw(r)
	var timeout <-chan time.Time
	if ms := s.opts.lockTimeout; ms >= 0 {
		timeout = time.After(time.Duration(ms) * time.Millisecond)
	}
	resource := fmt.Sprintf("dbid=%d objid=%d key%s", t.db.id, t.id, key)
	defer s.beginWait("LCK_M_"+string(mode), resource, func() *Session { return locks.blocker(r) })()
	select {
	case <-r.granted:
		return nil
	case <-timeout:
		return errLockTimeout()
	case <-ctx.Done():
		return ctx.Err()
	}
}

// releaseRowLocks releases the session's locks, unless it has a transaction.
func (s *Session) releaseRowLocks() {
	if s.hasRowLocks && s.tran.count == 0 {
		s.hasRowLocks = false
		s.eng.rowLocks.release(s, 0)
	}
}
