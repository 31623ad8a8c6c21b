package blocked

import (
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"sluice.internal/sluice.git/tds"
)

var schema = []string{
	"CREATE TABLE accounts (id int IDENTITY PRIMARY KEY, n int) INSERT accounts (n) VALUES (100)",
	"CREATE TABLE goods (id int PRIMARY KEY, n int) INSERT goods VALUES (1, 7)",
	"CREATE TABLE journal (id int IDENTITY PRIMARY KEY, n int)",
	"CREATE PROCEDURE post AS " + add,
	"CREATE PROCEDURE report AS CREATE TABLE #r (n int) INSERT #r " + read + " SELECT n FROM #r",
}

const (
	add  = "UPDATE accounts SET n = n + 1 WHERE id = 1"
	read = "SELECT n FROM accounts WHERE id = 1"
	lock = "SELECT n FROM accounts WITH (UPDLOCK) WHERE id = 1"
	// The options of a static, read-only cursor, which reads its rows when it is opened.
	staticCursor, readOnly = output(8), output(1)
)

// A form sends a request, and returns a function that completes it and describes the result.
type form func(p *program) (result func() string)

func answer(p *program) func() string { return func() string { return p.describe(p.response()) } }

func batch(text string) form {
	return func(p *program) func() string {
		p.send(text)
		return answer(p)
	}
}

func call(proc tds.ProcID, args ...any) form {
	return func(p *program) func() string {
		p.call(proc, args...)
		return answer(p)
	}
}

// prepared waits in sp_prepare or in sp_execute, depending on the lock.
func prepared(text string, waitsToPrepare bool) form {
	return func(p *program) func() string {
		p.call(tds.ProcPrepare, output(0), "", text, 1)
		execute := func() { p.call(tds.ProcExecute, p.handleIn(p.response())) }
		if !waitsToPrepare {
			execute()
			return answer(p)
		}
		return func() string {
			execute()
			return answer(p)()
		}
	}
}

func cursor(p *program) func() string {
	p.call(tds.ProcCursorOpen, output(0), read, staticCursor, readOnly, output(0))
	return func() string {
		const next = 2
		handle := p.handleIn(p.response())
		p.call(tds.ProcCursorFetch, handle, next, 0, 5)
		rows := p.response().Rows
		p.call(tds.ProcCursorClose, handle)
		return strconv.Itoa(rows) + " row" + answer(p)()
	}
}

// A waiter is a request, and its result on a direct connection.
type waiter struct {
	form form
	want string
}

// fillPool repeats the waiters, so that any form that is not set aside takes every connection.
func fillPool(waiters []waiter) []waiter { return slices.Repeat(waiters, poolSize) }

func readers(n string, waitsToPrepare bool) []waiter {
	return fillPool([]waiter{
		{batch(read), n},
		{batch(lock), n},
		{batch("EXEC report"), n},
		{call(tds.ProcExecuteSQL, read), n},
		{call(tds.ProcPrepExec, output(0), "", read), n},
		{prepared(read, waitsToPrepare), n},
		{cursor, "1 row"},
	})
}

func TestLockDelaysOnlyItsWaiters(t *testing.T) {
	for name, scenario := range map[string]func(*site){
		"writers":       writersBehindAnEdit,
		"readers":       readersBehindAnEdit,
		"schema change": readersBehindASchemaChange,
		"identity":      identityIsNotSpentTwice,
		"snapshot":      snapshotIsKept,
		"released lock": blockerReleasesOneLock,
	} {
		for version, v := range map[string]tds.Version{"7.1": tds.V71, "7.4": tds.V74} {
			t.Run(name+", TDS "+version, func(t *testing.T) { scenario(startSite(t, v)) })
		}
	}
}

// stall makes the waiters wait, and has another program served before it calls unblock. keep is how many requests
// already have connections that they must keep.
func (s *site) stall(waiters []waiter, programs []*program, keep int, unblock func()) {
	other := s.program()
	var results []func() string
	for i, w := range waiters {
		results = append(results, w.form(programs[i]))
	}
	s.awaitSetAside(len(waiters) + keep - poolSize)
	if got := other.run("SELECT n FROM goods WHERE id = 1"); got != "7" {
		s.t.Errorf("the unrelated read returned %q", got)
	}
	other.run("IF @@TRANCOUNT > 0 COMMIT")
	unblock()
	var all sync.WaitGroup
	for i, result := range results {
		all.Go(func() { // each waiter can block the next until it commits
			if got := result(); got != waiters[i].want {
				s.t.Errorf("waiter %d got %q, want %q", i, got, waiters[i].want)
			}
			programs[i].run("IF @@TRANCOUNT > 0 COMMIT")
		})
	}
	all.Wait()
}

func (s *site) programs(n int) (all []*program) {
	for range n {
		all = append(all, s.program())
	}
	return all
}

// edit runs a statement in a transaction of a direct connection.
func (s *site) edit(text string) (commit func()) {
	editor := s.direct()
	editor.run("BEGIN TRAN " + text)
	return func() { editor.run("COMMIT") }
}

// requireWait skips the test unless the statement would now wait for a lock.
func (s *site) requireWait(text string) {
	p := s.direct()
	if got := batch("SET LOCK_TIMEOUT 0 BEGIN TRAN " + text)(p)(); got != "error 1222" {
		s.t.Skipf("on this server, %q does not wait for the lock", text)
	}
	p.run("IF @@TRANCOUNT > 0 ROLLBACK")
}

func (s *site) expect(query, want string) {
	s.t.Helper()
	if got := s.dba.run(query); got != want {
		s.t.Errorf("%s: %q, want %q", query, got, want)
	}
}

func writers() []waiter {
	return fillPool([]waiter{
		{batch(add), ""},
		{batch(add + " SELECT @@ROWCOUNT"), "1"},
		{batch("EXEC post"), ""},
		{call(tds.ProcExecuteSQL, add), ""},
		{call(tds.ProcPrepExec, output(0), "", add), ""},
		{prepared(add, false), ""},
	})
}

func writersBehindAnEdit(s *site) {
	waiters := writers()
	programs := s.programs(len(waiters))
	s.stall(waiters, programs, 0, s.edit(add))
	s.expect(read, strconv.Itoa(101+len(waiters)))
}

func readersBehindAnEdit(s *site) {
	waiters := readers("101", false)
	programs := s.programs(len(waiters))
	commit := s.edit(add)
	s.requireWait(read)
	s.stall(waiters, programs, 0, commit)
}

func readersBehindASchemaChange(s *site) {
	const alter = "ALTER TABLE accounts ADD fax int"
	waiters := readers("100", true)
	programs := s.programs(len(waiters))
	commit := s.edit(lock)
	s.requireWait(alter)
	altered := batch(alter)(s.direct())
	s.awaitServerWaits(1)
	s.stall(waiters, programs, 0, func() {
		commit()
		if got := altered(); got != "" {
			s.t.Errorf("%s: %s", alter, got)
		}
	})
}

// besideStall sends a request that must keep its connection, although it is not the oldest waiter for its lock. It
// returns the request's result.
func (s *site) besideStall(p *program, text string, unblock func()) (result string) {
	const waiting = 4
	var waiters []waiter
	for range waiting {
		waiters = append(waiters, waiter{batch("IF EXISTS (" + lock + ") SELECT 1"), "1"})
	}
	programs := s.programs(waiting)
	oldest := waiters[0].form(programs[0])
	waiters[0].form = func(*program) func() string { return oldest }
	s.awaitServerWaits(1)
	pending := batch(text)(p)
	s.awaitServerWaits(2)
	var done sync.WaitGroup
	s.stall(waiters, programs, 1, func() {
		unblock()
		done.Go(func() {
			result = pending()
			p.run("IF @@TRANCOUNT > 0 COMMIT")
		})
	})
	done.Wait()
	return result
}

func identityIsNotSpentTwice(s *site) {
	p, commit := s.program(), s.edit(lock)
	s.requireWait(lock)
	if got := s.besideStall(p, "INSERT journal (n) VALUES (1) "+add, commit); got != "" {
		s.t.Errorf("the insert returned %q", got)
	}
	s.expect("SELECT id FROM journal", "1")
	s.expect(read, "101")
}

func snapshotIsKept(s *site) {
	p := s.program()
	p.run("SET TRANSACTION ISOLATION LEVEL SNAPSHOT")
	p.run(read)
	commit := s.edit("UPDATE accounts SET n = n + 50 WHERE id = 1")
	s.requireWait(lock)
	if got := s.besideStall(p, "UPDATE accounts SET n = 101 WHERE id = 1", commit); got != "error 3960" {
		s.t.Errorf("the update of an outdated snapshot returned %q", got)
	}
	s.expect(read, "150")
}

// The oldest waiter keeps waiting, while a rollback to a savepoint frees the row of the others.
func blockerReleasesOneLock(s *site) {
	const (
		lockOther    = "SELECT n FROM goods WITH (UPDLOCK) WHERE id = 2"
		routineTrial = time.Minute // would let each waiter return anyway
	)
	s.dba.run("INSERT goods VALUES (2, 8)")
	waiters := slices.Repeat([]waiter{{batch(lockOther), "8"}}, 2*poolSize)
	programs, oldest, editor := s.programs(len(waiters)), s.program(), s.direct()
	editor.run("BEGIN TRAN " + lock + " SAVE TRAN s " + lockOther)
	s.requireWait(lockOther)
	result := batch(lock)(oldest)
	s.awaitServerWaits(1)
	began := time.Now()
	s.stall(waiters, programs, 1, func() {
		s.awaitSetAside(len(waiters))
		editor.run("ROLLBACK TRAN s")
	})
	if time.Since(began) >= routineTrial {
		s.t.Error("the waiters have not returned after the blocker's request")
	}
	editor.run("COMMIT")
	if got := result(); got != "100" {
		s.t.Errorf("the oldest waiter got %q", got)
	}
}
