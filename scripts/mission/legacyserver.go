package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/sandbox/tsql"
	"sluice.internal/sluice.git/scripts/rig"
)

// legacyEngine adds row locks to the embedded engine, which allows only one writing transaction at
// a time. It keeps the balances of dbo.accounts itself. The embedded engine does everything else:
// reads, transactions, prepared statements, cursors, DDL and catalog queries.
type legacyEngine struct {
	*tsql.Engine
	accounts []accountRow
	requests *requestLog   // nil unless the layout follows the AWS guide
	tables   *tableCatalog // nil unless the programs may keep #tables
	// inspected means that pool.inspect_transactions is on, so a node may query the embedded engine's locks.
	inspected bool
	rowLocks  bool          // the embedded engine has tsql.Options.RowLocks
	workTime  time.Duration // added to each request that returns accounts

	unlocked, autocommitted atomic.Int64 // see updateCheck
	bucketLogins            atomic.Int64 // with the bucket's login; counted only for the AWS guide's variants
}

type accountRow struct {
	lock    chan struct{} // full while a transaction holds the row
	balance atomic.Int64  // committed
}

// legacyObjects returns the batches that create the database's objects, and the accounts from first.
func legacyObjects(first, accounts int) []string {
	batches := []string{"CREATE TABLE dbo.accounts " + accountColumns}
	for id := first; id < first+accounts; id++ {
		batches = append(batches, fmt.Sprintf("INSERT dbo.accounts VALUES (%d, N'%s', 0)", id, accountName(id)))
	}
	for i := range postProcedures {
		batches = append(batches, fmt.Sprintf("CREATE PROCEDURE "+postProcedure+` @id int, @amount int = 1 AS
SET NOCOUNT ON;
IF @amount <> 0 UPDATE dbo.accounts SET balance = balance + @amount WHERE id = @id;
`+selectAccount, i, "@id"))
	}
	return batches
}

func startLegacyServer(ctx context.Context, o options, l layout) (*sandbox.Server, *legacyEngine, error) {
	// With few accounts, programs sometimes compete for a lock.
	const programsPerAccount = 5
	rows := max(2*pageRows, o.tenants/programsPerAccount) + l.editedAccounts
	accounts := make([]accountRow, rows+l.contendedAccounts())
	for id := range accounts {
		accounts[id].lock = make(chan struct{}, 1)
	}
	e := &legacyEngine{accounts: accounts, inspected: l.inspect, rowLocks: l.lockQueues, workTime: o.workTime}
	config := serverOptions(o, l)
	inner, err := newDatabases(ctx, tsql.Options{Databases: config.Databases, RowLocks: e.rowLocks}, map[string][]string{database: legacyObjects(0, rows)})
	if err != nil {
		return nil, nil, err
	}
	e.Engine = inner
	if l.tables {
		e.tables = &tableCatalog{engine: inner}
	}
	config.Engine = e
	// The emulated network delays each direction by half of the round-trip time. A delay in the engine would apply
	// twice to a message with two calls, or with a commit and a begin.
	config.Link = new(sandbox.Link)
	delay, jitter := o.linkDelay()
	config.Link.Set(sandbox.Shape{Delay: delay, Jitter: jitter, Streams: l.tables || l.lockQueues})
	if l.serverTLS { // the nodes encrypt; if the server forced that, they would reject the programs, which do not
		config.Encryption = sandbox.EncryptionOn
	}
	if l.guide {
		e.requests = &requestLog{linkDelay: delay, bySPID: map[int][]serverRequest{}, canceled: map[string]int{}, long: map[string]int{}}
		config.OnLogin7 = func(user string, _ time.Time) {
			if user == catalogUser {
				e.bucketLogins.Add(1)
			}
		}
	}
	s, err := sandbox.Start(config)
	return s, e, err
}

// NewSession implements sandbox.Engine.
func (e *legacyEngine) NewSession(spid int, o tsql.LoginOptions) (sandbox.EngineSession, error) {
	s, err := e.Engine.NewSession(spid, o)
	if err != nil {
		return nil, err
	}
	session := &legacySession{Session: s, engine: e, locked: map[int64]int64{}}
	switch {
	case e.tables != nil:
		return &tableSession{loggedSession: loggedSession{session, spid}, catalog: e.tables, tables: map[string]*storedTable{}}, nil
	case e.requests != nil:
		return loggedSession{session, spid}, nil
	}
	return session, nil
}

// legacySession is one server connection of the legacy workload.
type legacySession struct {
	*tsql.Session
	engine *legacyEngine
	locked map[int64]int64 // the transaction's accounts, with their uncommitted balances

	accountRows int // returned so far
}

// work delays the end of a request that has returned accounts. rowsBefore is accountRows at its beginning.
func (s *legacySession) work(ctx context.Context, rowsBefore int) {
	if s.accountRows > rowsBefore && s.engine.workTime > 0 {
		rig.Sleep(ctx, s.engine.workTime)
	}
}

// matches reports whether text has the given format, and stores its numbers.
func (s *legacySession) matches(text, format string, numbers ...any) bool {
	_, err := fmt.Sscanf(text, format, numbers...)
	return err == nil
}

func (s *legacySession) Run(ctx context.Context, sql string, sink tsql.Sink) error {
	sink = s.wrap(sink)
	defer s.work(ctx, s.accountRows)
	var id, balance int64
	switch table, plain := cutCopyPrefix(sql); {
	case s.matches(plain, lockAccount, &id):
		return s.withLock(ctx, table, id, sink, func() error { return s.Session.Run(ctx, sql, sink) })
	case s.matches(plain, updateAccount, &balance, &id):
		return s.update(ctx, table, id, balance, sink)
	default:
		return s.Session.Run(ctx, sql, sink)
	}
}

func (s *legacySession) update(ctx context.Context, table copyPrefix, id, balance int64, sink tsql.Sink) error {
	if _, held := s.locked[id]; !held {
		s.engine.unlocked.Add(1)
	}
	return s.withLock(ctx, table, id, sink, func() error {
		s.locked[id] = balance
		// Like the UPDATE, this read begins an implicit transaction and sets @@ROWCOUNT to 1.
		err := s.runHidden(ctx, table.updateLock(id), sink)
		const cmdUpdate = 0xC5
		sink.Done(tsql.Done{CurCmd: cmdUpdate, Count: 1, HasCount: true})
		return err
	})
}

func (s *legacySession) Execute(ctx context.Context, proc string, params []tsql.Param, sink tsql.Sink) error {
	sink = s.wrap(sink)
	defer s.work(ctx, s.accountRows)
	table, plain := cutCopyPrefix(proc)
	if !s.matches(plain, postProcedure, new(int)) || len(params) != 1 {
		return s.Session.Execute(ctx, proc, params, sink)
	}
	id, _ := params[0].Value.(int64)
	return s.withLock(ctx, table, id, sink, func() error {
		s.locked[id]++
		if err := s.showLock(ctx, table, id, sink); err != nil {
			return err
		}
		noAmount := params[0] // makes the embedded engine skip the procedure's UPDATE
		noAmount.Value = int64(0)
		return s.Session.Execute(ctx, proc, []tsql.Param{params[0], noAmount}, sink)
	})
}

// showLock makes the embedded engine list the lock of a procedure's UPDATE, which it does not run.
func (s *legacySession) showLock(ctx context.Context, table copyPrefix, id int64, sink tsql.Sink) error {
	if !s.engine.inspected {
		return nil
	}
	return s.runHidden(ctx, table.updateLock(id), sink)
}

// runHidden runs a read in the embedded engine. The client sees only what it does to the transaction.
func (s *legacySession) runHidden(ctx context.Context, sql string, sink tsql.Sink) error {
	changes := changeSink{to: sink}
	if err := s.Session.Run(ctx, sql, &changes); err != nil {
		return err
	}
	return changes.err
}

// withLock locks an account until the end of the transaction, and runs a statement.
func (s *legacySession) withLock(ctx context.Context, table copyPrefix, id int64, sink tsql.Sink, statement func() error) error {
	if id < 0 || id >= int64(len(s.engine.accounts)) {
		return fmt.Errorf("no account %d", id)
	}
	row := &s.engine.accounts[id]
	if _, held := s.locked[id]; !held {
		if s.engine.rowLocks { // waits in the embedded engine, which reports the wait and its blocker
			if err := s.runHidden(ctx, table.sql(fmt.Sprintf(lockAccount, id)), sink); err != nil {
				return err
			}
		}
		select {
		case row.lock <- struct{}{}:
			s.locked[id] = row.balance.Load()
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	err := statement()
	if s.Transaction() == 0 {
		if s.balance(id) != row.balance.Load() {
			s.engine.autocommitted.Add(1)
		}
		s.commit()
	}
	return err
}

// balance returns a balance as this session sees it.
func (s *legacySession) balance(id int64) int64 {
	if own, held := s.locked[id]; held {
		return own
	}
	return s.engine.accounts[id].balance.Load()
}

func (s *legacySession) commit() {
	for id, balance := range s.locked {
		s.engine.accounts[id].balance.Store(balance)
	}
	s.unlock()
}

func (s *legacySession) unlock() {
	for id := range s.locked {
		<-s.engine.accounts[id].lock
	}
	clear(s.locked)
}

func (s *legacySession) Commit(name string, sink tsql.Sink) error {
	return s.Session.Commit(name, s.wrap(sink))
}

func (s *legacySession) Rollback(name string, sink tsql.Sink) error {
	return s.Session.Rollback(name, s.wrap(sink))
}

func (s *legacySession) Reset(keepTransaction bool) {
	s.Session.Reset(keepTransaction)
	if !keepTransaction {
		s.unlock()
	}
}

func (s *legacySession) Close() {
	s.Session.Close()
	s.unlock()
}

func (s *legacySession) wrap(sink tsql.Sink) tsql.Sink { return &balanceSink{Sink: sink, session: s} }

// balanceSink puts the session's balances into the embedded engine's rows, and applies the end of
// a transaction to them.
type balanceSink struct {
	tsql.Sink
	session *legacySession
	column  int // index of the balance in the current result, or -1
}

func (k *balanceSink) Columns(columns []tsql.Column) error {
	k.column = slices.IndexFunc(columns, func(c tsql.Column) bool { return strings.EqualFold(c.Name, "balance") })
	return k.Sink.Columns(columns)
}

func (k *balanceSink) Row(row []tsql.Value) error {
	if id, ok := row[0].(int64); ok && k.column > 0 {
		row = slices.Clone(row)
		row[k.column] = k.session.balance(id)
		k.session.accountRows++
	}
	return k.Sink.Row(row)
}

func (k *balanceSink) EnvChange(e tsql.EnvChange) {
	switch e.Kind {
	case tsql.EnvCommit:
		k.session.commit()
	case tsql.EnvRollback:
		k.session.unlock()
	}
	k.Sink.EnvChange(e)
}
