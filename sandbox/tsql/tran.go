package tsql

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"time"
)

// transaction is the state of a session's transaction. SQLite's transaction begins
// later, with the first statement that needs it: until the first write, each read
// sees the latest committed data.
type transaction struct {
	count  int
	id     uint64
	name   string
	doomed bool // can only be rolled back
	begun  bool // SQLite's transaction is open
	writer bool // the transaction holds the engine's write lock
	undo   []func()
	saves  []savepoint
	next   int

	lasting bool // SQLite's transaction must last as long as this one; see endUnneededStoreTransaction

	effects      []string // see effect
	initialTemps []*table // the #tables when the transaction began
	writtenTemps []int64  // the IDs of the #tables that it has changed
	idRead       bool     // a request has called CURRENT_TRANSACTION_ID
}

type savepoint struct {
	name  string
	sql   string // the savepoint's name in SQLite; empty if SQLite's transaction had not begun
	undo  int
	locks int // how many row locks the transaction had
}

// lockWriter waits for the engine's write lock, as long as LOCK_TIMEOUT allows.
func (s *Session) lockWriter(ctx context.Context) error {
	if s.tran.writer {
		return nil
	}
	select {
	case <-s.eng.writer:
		s.tran.writer = true
		s.eng.writerOwner.Store(s)
		return nil
	default:
	}
	var timeout <-chan time.Time
	if ms := s.opts.lockTimeout; ms == 0 {
		return errLockTimeout()
	} else if ms > 0 {
		t := time.NewTimer(time.Duration(ms) * time.Millisecond)
		defer t.Stop()
		timeout = t.C
	}
	defer s.beginWait("LCK_M_X", "", s.eng.writerOwner.Load)()
	select {
	case <-s.eng.writer:
		s.tran.writer = true
		s.eng.writerOwner.Store(s)
		return nil
	case <-timeout:
		return errLockTimeout()
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (s *Session) unlockWriter() {
	if s.tran.writer {
		s.tran.writer = false
		s.eng.writerOwner.Store(nil)
		s.eng.writer <- struct{}{}
	}
}

// beginStore opens SQLite's transaction, unless it is already open. If the shared flag is set,
// beginStore first takes the engine's write lock. A session needs that lock to write tables that
// other sessions can see.
func (s *Session) beginStore(ctx context.Context, shared bool) error {
	st, err := s.open()
	if err != nil {
		return err
	}
	if shared && !s.tran.writer {
		if err := s.lockWriter(ctx); err != nil {
			return err
		}
		if s.tran.begun {
			// A dummy UPDATE makes the open transaction a write transaction. So far, the
			// transaction has used only temporary tables, or has read under SNAPSHOT. In the second
			// case, the UPDATE fails if the snapshot is outdated.
			if _, err := st.exec(ctx, "UPDATE main.writer SET n=n"); err != nil {
				s.unlockWriter()
				return s.storeError(ctx, err)
			}
			return nil
		}
	}
	if s.tran.begun {
		return nil
	}
	verb := "BEGIN"
	if shared {
		verb = "BEGIN IMMEDIATE"
	}
	if err := st.control(verb); err != nil {
		s.unlockWriter()
		return s.storeError(ctx, err)
	}
	s.tran.begun = true
	return nil
}

// endStore ends SQLite's transaction.
func (s *Session) endStore(commit bool) error {
	defer s.unlockWriter()
	if !s.tran.begun {
		return nil
	}
	s.tran.begun = false
	if commit {
		err := s.store.control("COMMIT")
		if err != nil {
			_ = s.store.control("ROLLBACK") // the commit's error is the one to report
		}
		return err
	}
	return s.store.control("ROLLBACK")
}

// endUnneededStoreTransaction ends SQLite's transaction between requests, if it has written only temporary tables
// that it created and that are gone. Otherwise an idle session that has used such tables would keep the
// engine's write lock, whereas it blocks nobody on SQL Server.
func (s *Session) endUnneededStoreTransaction() {
	if s.tran.count > 0 && !s.tran.lasting && s.tempsAreUnchanged() {
		_ = s.endStore(true) // there is nothing to lose
	}
}

// tempsAreUnchanged reports whether the session has only the #tables with which its transaction began, as they were then.
func (s *Session) tempsAreUnchanged() bool {
	written := slices.ContainsFunc(s.tran.initialTemps, func(t *table) bool { return slices.Contains(s.tran.writtenTemps, t.id) })
	return !written && slices.EqualFunc(s.temps, s.tran.initialTemps, func(x tempTable, t *table) bool { return x.t == t })
}

// beforeRead enforces the isolation level before a statement in a transaction reads shared tables.
// REPEATABLE READ (3) and SERIALIZABLE (4) take the engine's write lock. SNAPSHOT (5) only opens
// SQLite's transaction.
func (s *Session) beforeRead(ctx context.Context, tables []*table, virtual bool) error {
	if s.tran.count == 0 {
		return nil
	}
	shared := virtual && s.tran.begun
	for _, t := range tables {
		shared = shared || !t.session
	}
	if !shared {
		return nil
	}
	s.tran.lasting = s.tran.lasting || s.opts.isolation >= 3
	switch {
	case s.tran.writer:
	case s.opts.isolation == 3 || s.opts.isolation == 4:
		return s.beginStore(ctx, true)
	case s.tran.begun && s.opts.isolation != 5:
		// SQLite's transaction is open, but has written only temporary tables. This read starts a
		// snapshot. Take the write lock first, so that no other session can make that snapshot
		// outdated.
		return s.beginStore(ctx, true)
	case s.opts.isolation == 5:
		return s.beginStore(ctx, false)
	}
	return nil
}

// change runs fn, which changes tables, as one atomic statement. Statements call write or writeTable.
func (s *Session) change(ctx context.Context, shared bool, fn func(st *store) error) error {
	if s.tran.doomed {
		return abortf(3930, "The current transaction cannot be committed and cannot support operations that write to the log file. Roll back the transaction.")
	}
	if shared && s.readOnly(s.db) {
		return abortf(3906, "Failed to update database \"%s\" because the database is read-only.", s.db.name)
	}
	st, err := s.open()
	if err != nil {
		return err
	}
	if shared {
		s.tran.record(effectWrite)
	}
	s.tran.lasting = s.tran.lasting || shared
	within := s.tran.begun // an earlier statement, or the one that called this function, began SQLite's transaction
	if err := s.beginStore(ctx, shared); err != nil {
		return err
	}
	if s.tran.count == 0 && !within {
		defer func() { // undoes the changes after an error or a panic; does nothing after a commit
			s.revert(0)
			_ = s.endStore(false)
		}()
		if err := fn(st); err != nil {
			return err
		}
		s.tran.undo = nil
		return s.storeError(ctx, s.endStore(true))
	}
	mark := len(s.tran.undo)
	if err := st.control("SAVEPOINT stmt"); err != nil {
		return err
	}
	if err := fn(st); err != nil {
		s.revert(mark)
		_ = st.control("ROLLBACK TO stmt") // the statement's own error is reported instead
		_ = st.control("RELEASE stmt")
		return err
	}
	return st.control("RELEASE stmt")
}

// revert undoes the catalog changes after position mark in the undo log.
func (s *Session) revert(mark int) {
	for i := len(s.tran.undo) - 1; i >= mark; i-- {
		s.tran.undo[i]()
	}
	s.tran.undo = s.tran.undo[:mark]
}

// onRollback registers a function that undoes a change of the catalogue.
func (s *Session) onRollback(undo func()) { s.tran.undo = append(s.tran.undo, undo) }

// begin is BEGIN TRANSACTION.
func (s *Session) begin(name string, sink Sink) {
	s.tran.count++
	if s.tran.count > 1 {
		return
	}
	s.tran.id = s.eng.nextTx.Add(1)
	s.tran.name = name
	s.tran.initialTemps = s.ownTemps()
	s.tran.lasting = s.tran.begun
	s.activity.restart(s.tran.id)
	sink.EnvChange(EnvChange{Kind: EnvBegin, Transaction: s.tran.id})
}

// commit is COMMIT TRANSACTION.
func (s *Session) commit(sink Sink) error {
	switch {
	case s.tran.count == 0:
		return errf(3902, "The COMMIT TRANSACTION request has no corresponding BEGIN TRANSACTION.")
	case s.tran.doomed:
		return abortf(3930, "The current transaction cannot be committed and cannot support operations that write to the log file. Roll back the transaction.")
	case s.tran.count > 1:
		s.tran.count--
		return nil
	}
	if err := s.publishGlobals(); err != nil {
		return err
	}
	id := s.tran.id
	err := s.endStore(true)
	if err != nil {
		s.revert(0)
	}
	s.tran = transaction{}
	s.activity.restart(0)
	s.eng.locks.releaseTransaction(s)
	s.releaseSchemaLocks()
	s.releaseRowLocks()
	if err != nil {
		sink.EnvChange(EnvChange{Kind: EnvRollback, Transaction: id})
		return s.storeError(context.Background(), err)
	}
	sink.EnvChange(EnvChange{Kind: EnvCommit, Transaction: id})
	return nil
}

// rollback undoes the whole transaction; sink may be nil.
func (s *Session) rollback(sink Sink) {
	if s.tran.count == 0 {
		return
	}
	s.reportRollback()
	id := s.tran.id
	s.revert(0)
	_ = s.endStore(false) // SQLite cannot refuse a ROLLBACK of an open transaction
	s.tran = transaction{}
	s.activity.restart(0)
	s.eng.locks.releaseTransaction(s)
	s.releaseSchemaLocks()
	s.releaseRowLocks()
	if sink != nil {
		sink.EnvChange(EnvChange{Kind: EnvRollback, Transaction: id})
	}
}

func (s *Session) rollbackAll() { s.rollback(nil) }

// Abort ends a request that an attention has interrupted. Under XACT_ABORT, that rolls back the
// transaction.
func (s *Session) Abort(sink Sink) {
	if s.opts.on("XACT_ABORT") {
		s.rollback(sink)
		s.publish(false)
	}
}

// save is SAVE TRANSACTION.
func (s *Session) save(name string) error {
	if s.tran.count == 0 {
		return errf(628, "Cannot issue SAVE TRANSACTION when there is no active transaction.").state(0)
	}
	s.tran.record(effectSavepoint)
	s.tran.lasting = true
	sp := savepoint{name: name, undo: len(s.tran.undo), locks: s.eng.rowLocks.count(s)}
	if s.tran.begun {
		s.tran.next++
		sp.sql = "save" + strconv.Itoa(s.tran.next)
		if err := s.store.control("SAVEPOINT " + sp.sql); err != nil {
			return err
		}
	}
	s.tran.saves = append(s.tran.saves, sp)
	return nil
}

// rollbackTo is ROLLBACK TRANSACTION name: to a savepoint, or the whole transaction.
func (s *Session) rollbackTo(name string, sink Sink) error {
	if s.tran.count == 0 {
		return errf(3903, "The ROLLBACK TRANSACTION request has no corresponding BEGIN TRANSACTION.")
	}
	if name == "" {
		s.rollback(sink)
		return nil
	}
	for i := len(s.tran.saves) - 1; i >= 0; i-- {
		sp := s.tran.saves[i]
		if !strings.EqualFold(sp.name, name) {
			continue
		}
		s.tran.saves = s.tran.saves[:i+1]
		s.revert(sp.undo)
		defer s.eng.rowLocks.release(s, sp.locks)
		if sp.sql != "" {
			return s.store.control("ROLLBACK TO " + sp.sql)
		}
		// Nothing had been written when the savepoint was made. Ending SQLite's transaction
		// also releases the write lock.
		return s.endStore(false)
	}
	if strings.EqualFold(s.tran.name, name) {
		s.rollback(sink)
		return nil
	}
	return errf(6401, "Cannot roll back %s. No transaction or savepoint of that name was found.", name)
}

// Begin starts a transaction; isolation is that of a TM_BEGIN_XACT request, 0
// to keep the level.
func (s *Session) Begin(isolation byte, name string, sink Sink) error {
	return s.request(context.Background(), sink, func(r *runner) error {
		if isolation >= 1 && isolation <= 5 {
			s.opts.isolation = isolation
		}
		s.begin(name, sink)
		s.rowcount, s.lastErr = 0, 0
		r.done(Done{CurCmd: cmdBegin})
		return nil
	})
}

// Commit commits the transaction; errors go to the sink.
func (s *Session) Commit(_ string, sink Sink) error {
	return s.request(context.Background(), sink, func(r *runner) error {
		if err := s.commit(sink); err != nil {
			return r.handleError(err, cmdCommit)
		}
		s.rowcount, s.lastErr = 0, 0
		r.done(Done{CurCmd: cmdCommit})
		return nil
	})
}

// Rollback rolls back to a savepoint of that name, or everything.
func (s *Session) Rollback(name string, sink Sink) error {
	return s.request(context.Background(), sink, func(r *runner) error {
		if err := s.rollbackTo(name, sink); err != nil {
			return r.handleError(err, cmdRollback)
		}
		s.rowcount, s.lastErr = 0, 0
		r.done(Done{CurCmd: cmdRollback})
		return nil
	})
}

// Save makes a savepoint.
func (s *Session) Save(name string, sink Sink) error {
	return s.request(context.Background(), sink, func(r *runner) error {
		if err := s.save(name); err != nil {
			return r.handleError(err, cmdNone)
		}
		r.done(Done{CurCmd: cmdNone})
		return nil
	})
}

// dropTemps drops the session's temporary tables at the given nesting level or deeper.
func (s *Session) dropTemps(level int) {
	keep := s.temps[:0]
	for _, t := range s.temps {
		if t.level < level {
			keep = append(keep, t)
			continue
		}
		if s.store != nil {
			err := s.store.control("DROP TABLE IF EXISTS " + t.t.store) // a rollback may have dropped the table already
			if err != nil && len(s.store.running) > 0 && level > 1 {
				t.level = 1 // a statement is still reading the table, so drop it when the batch ends
				keep = append(keep, t)
			}
		}
	}
	clear(s.temps[len(keep):])
	s.temps = keep
}

// dropGlobals drops the ##tables the session made.
func (s *Session) dropGlobals() {
	list := s.globals
	s.globals = nil
	for _, t := range list {
		if s.eng.cat.get(s.eng.tempdb, "dbo", t.name) != any(t) {
			continue
		}
		timeout := s.opts.lockTimeout
		s.opts.lockTimeout = 5000
		// If another transaction keeps the write lock, SQLite's table stays, but no name refers to it.
		_ = s.writeTable(context.Background(), t, func(st *store) error { return st.control("DROP TABLE IF EXISTS " + t.store) })
		s.opts.lockTimeout = timeout
		s.eng.cat.put(s.eng.tempdb, "dbo", t.name, nil)
	}
}
