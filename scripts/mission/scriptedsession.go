package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"sluice.internal/sluice.git/sandbox/tsql"
	"sluice.internal/sluice.git/scripts/rig"
	"sluice.internal/sluice.git/tds"
)

// scriptedSession is one server connection of the realistic workload.
type scriptedSession struct {
	*tsql.Session
	engine *scriptedEngine
	login  tsql.LoginOptions
	sessionState
	uncommitted []write
}

// sessionState is the state that a reset clears.
type sessionState struct {
	database                string
	tenant                  int      // tenant that sent the last statement
	prepared                []string // statement texts, indexed by handle - 1
	identity, scopeIdentity string   // "" is NULL
}

func newSessionState(login tsql.LoginOptions) sessionState {
	return sessionState{database: login.Database, tenant: noTenant}
}

func (s *scriptedSession) Reset(keepTransaction bool) {
	s.Session.Reset(keepTransaction)
	if s.sessionState = newSessionState(s.login); !keepTransaction {
		s.uncommitted = nil
	}
}

// receive simulates the processing time of a message, and returns the sink for its response.
func (s *scriptedSession) receive(ctx context.Context, sink tsql.Sink) tsql.Sink {
	s.engine.delay(ctx)
	return stateTrackingSink{sink, s}
}

// stateTrackingSink applies the embedded engine's changes of database and transaction to a session.
type stateTrackingSink struct {
	tsql.Sink
	session *scriptedSession
}

func (k stateTrackingSink) EnvChange(e tsql.EnvChange) {
	switch s := k.session; e.Kind {
	case tsql.EnvDatabase:
		s.database = e.New
	case tsql.EnvCommit:
		s.commit()
	case tsql.EnvRollback:
		s.uncommitted = nil
	}
	k.Sink.EnvChange(e)
}

func (s *scriptedSession) commit() {
	s.engine.journal.commit(s.uncommitted)
	s.uncommitted = nil
}

func (s *scriptedSession) Begin(isolation byte, name string, sink tsql.Sink) error {
	return s.Session.Begin(isolation, name, s.receive(context.Background(), sink))
}

func (s *scriptedSession) Commit(name string, sink tsql.Sink) error {
	return s.Session.Commit(name, s.receive(context.Background(), sink))
}

func (s *scriptedSession) Rollback(name string, sink tsql.Sink) error {
	return s.Session.Rollback(name, s.receive(context.Background(), sink))
}

// Values of CurCmd in a DONE token.
const (
	cmdSelect = 0xC1
	cmdInsert = 0xC3
	cmdAlter  = 0xDE
)

var labeledBatch = regexp.MustCompile(strings.ReplaceAll(regexp.QuoteMeta(batchLabel), "%d", `(\d+)`))

func (s *scriptedSession) Run(ctx context.Context, sql string, sink tsql.Sink) error {
	sink = s.receive(ctx, sink)
	if label := labeledBatch.FindString(sql); label != "" {
		r := request{text: sql}
		if _, err := fmt.Sscanf(label, batchLabel, &r.tenant, &r.call); err != nil {
			return err
		}
		return s.statement(ctx, r, sink)
	}
	switch {
	case strings.HasPrefix(sql, "ALTER PROCEDURE"):
		s.engine.catalog.migrate(s.database)
		sink.Done(tsql.Done{CurCmd: cmdAlter})
		return nil
	case catalogView.MatchString(sql):
		s.engine.catalogQueries.Add(1)
		if err := s.engine.hang.wait(ctx, s.database, sql); err != nil {
			return err
		}
		q, takes := parseCatalogQuery(sql), s.engine.catalogTime
		if s.engine.plans.add(s.database, q.text) {
			takes += s.engine.compileTime
		}
		if !s.engine.loadEnded.Load() {
			rig.Sleep(ctx, takes)
		}
		return s.engine.catalog.run(ctx, s.login, s.database, q.withValues(), sink)
	}
	return s.Session.Run(ctx, ownSessionRow.Replace(s.substituteIdentities(sql)), sink)
}

// ownSessionRow rewrites a query for the session's own row of sys.dm_exec_sessions, so that it
// selects constants. The embedded engine needs milliseconds of CPU time to read that view.
// Constants suffice because no tenant changes these values.
var ownSessionRow = strings.NewReplacer("FROM sys.dm_exec_sessions WHERE session_id = @@SPID", "",
	"authenticating_database_id", "1", "transaction_isolation_level", "2", "date_format", "'mdy'")

// identityInsert matches a statement by which the node sets identity values, either directly or inside EXEC.
var identityInsert = regexp.MustCompile(`(EXEC \(')?DECLARE @i TABLE \(n (?:int|numeric\(38, 0\) IDENTITY\((\d+), 1\))\) INSERT @i (?:DEFAULT VALUES|VALUES \(0\))(?:'\))?`)

// substituteIdentities emulates @@IDENTITY and SCOPE_IDENTITY() for a batch. The embedded engine
// cannot supply these values, because it never executes the tenants' INSERTs.
//
// Statements that match identityInsert update the values stored in s, and are removed from the
// batch. In the returned text, both functions are replaced by the stored values.
func (s *scriptedSession) substituteIdentities(sql string) string {
	if !strings.Contains(sql, "IDENTITY") {
		return sql
	}
	for _, m := range identityInsert.FindAllStringSubmatch(sql, -1) {
		if s.identity = m[2]; m[1] == "" {
			s.scopeIdentity = m[2]
		}
	}
	constant := func(value string) string { return "CAST(" + cmp.Or(value, "NULL") + " AS int)" }
	sql = strings.ReplaceAll(identityInsert.ReplaceAllString(sql, ""), "@@IDENTITY", constant(s.identity))
	return strings.ReplaceAll(sql, "SCOPE_IDENTITY()", constant(s.scopeIdentity))
}

var errUnknownHandle = errors.New("unknown statement handle")

func (s *scriptedSession) Execute(ctx context.Context, proc string, params []tsql.Param, sink tsql.Sink) error {
	sink = s.receive(ctx, sink)
	param := func(i int) (text string, number int) {
		if i < 0 || i >= len(params) {
			return "", 0
		}
		text, _ = params[i].Value.(string)
		n, _ := params[i].Value.(int64)
		return text, int(n)
	}
	r, prepares := request{text: proc, nested: true}, false
	r.tenant, _ = parseTenantRPC(params)
	_, r.call = param(len(params) - 2)
	switch strings.TrimPrefix(proc, "sys.") {
	case "sp_executesql":
		r.text, _ = param(0)
	case "sp_prepare", "sp_prepexec":
		r.text, _ = param(2)
		s.prepared, prepares = append(s.prepared, r.text), true
	case "sp_execute":
		_, handle := param(0)
		if handle < 1 || handle > len(s.prepared) {
			return errUnknownHandle
		}
		r.text = s.prepared[handle-1]
	case "sp_unprepare":
		sink.ReturnStatus(0)
		return nil
	}
	if r.tenant != noTenant {
		if err := s.statement(ctx, r, sink); err != nil {
			return err
		}
	} else if !prepares {
		return s.Session.Execute(ctx, proc, params, sink)
	}
	sink.ReturnStatus(0)
	if prepares {
		handle := params[0]
		handle.Value = int64(len(s.prepared))
		sink.ReturnValue(0, handle)
	}
	return nil
}

// A request is a tenant's operation as the server receives it.
type request struct {
	text         string
	tenant, call int
	nested       bool // the statement runs inside an RPC
}

func (r request) kind() operationKind {
	switch {
	case strings.HasPrefix(r.text, "INSERT"):
		return insert
	case strings.HasPrefix(r.text, "dbo."):
		return procedure
	case strings.Contains(r.text, "dbo.audit"):
		return slowQuery
	default:
		return lookup
	}
}

// statement answers an operation. Writes go to the journal, because the embedded
// engine allows only one writing transaction at a time.
func (s *scriptedSession) statement(ctx context.Context, r request, sink tsql.Sink) error {
	if s.tenant != noTenant && s.tenant != r.tenant {
		s.engine.notReset.Add(1)
	}
	s.tenant = r.tenant
	if err := s.beginImplicitTransaction(ctx, sink); err != nil {
		return err
	}
	kind, answer, work := r.kind(), s.database, s.engine.workTime
	if kind == slowQuery {
		work += slowQueryTime
	}
	if !rig.Sleep(ctx, work) {
		return ctx.Err()
	}
	if kind.writes() {
		if s.uncommitted = append(s.uncommitted, write{r.tenant, r.call, s.database}); s.Transaction() == 0 {
			s.commit()
		}
	}
	if kind == insert {
		answer = strconv.Itoa(r.call)
		if s.identity = answer; !r.nested {
			s.scopeIdentity = answer
		}
		sink.Done(tsql.Done{CurCmd: cmdInsert, Count: 1, HasCount: true, Nested: r.nested})
		if !strings.Contains(r.text, "SELECT") {
			return nil
		}
	}
	return sendTexts(sink, r.nested, answer)
}

// sendTexts sends a result set with one column.
func sendTexts(sink tsql.Sink, nested bool, rows ...string) error {
	column := tsql.Column{Nullable: true, Type: tds.TypeInfo{ID: tds.TypeNVarChar, Size: 8000, Collation: [5]byte(tds.DefaultCollation())}}
	err := sink.Columns([]tsql.Column{column})
	for _, row := range rows {
		err = errors.Join(err, sink.Row([]tsql.Value{row}))
	}
	sink.Done(tsql.Done{CurCmd: cmdSelect, Count: uint64(len(rows)), HasCount: true, Nested: nested})
	return err
}

// beginImplicitTransaction begins a transaction if IMPLICIT_TRANSACTIONS is on, as reading a table would.
func (s *scriptedSession) beginImplicitTransaction(ctx context.Context, sink tsql.Sink) error {
	if s.Transaction() != 0 {
		return nil
	}
	changes := changeSink{to: sink}
	err := s.Session.Run(ctx, "IF @@OPTIONS & 2 <> 0 SELECT id FROM "+templates()[0]+".dbo.lines", &changes)
	return errors.Join(err, changes.err)
}

// changeSink passes on only ENVCHANGE tokens.
type changeSink struct {
	errorSink
	to tsql.Sink
}

func (k *changeSink) EnvChange(e tsql.EnvChange) { k.to.EnvChange(e) }
