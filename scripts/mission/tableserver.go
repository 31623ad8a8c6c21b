package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/sandbox/tsql"
	"sluice.internal/sluice.git/scripts/rig"
)

// The embedded engine needs milliseconds of CPU time to create, fill or describe a table. So the server keeps the
// programs' #tables itself, and waits for a plausible time instead. tablescript.go has their statements.

// The times that the server takes for work on #tables.
const (
	tableStatementTime = 500 * time.Microsecond // a description counts as two statements
	rowReadTime        = time.Microsecond
	rowWriteTime       = 3 * time.Microsecond // also to index or compare a row
)

// A storedTable is a #table of one server connection.
type storedTable struct {
	id   int64
	ddl  string // creates the table and its index without rows, under modelName
	rows [][]tsql.Value
}

// modelName is the name of a table that the embedded engine creates only to describe it.
const modelName = "#model"

// A tableCatalog has the embedded engine answer each query about a definition once. It is safe for concurrent use.
type tableCatalog struct {
	engine   *tsql.Engine
	answers  sync.Map     // from [2]string{ddl, query} to []resultSet
	restored atomic.Int64 // the programs' tables that Sluice has created again
}

func (c *tableCatalog) query(ctx context.Context, ddl, query string) ([]resultSet, error) {
	key := [2]string{ddl, query}
	if sets, ok := c.answers.Load(key); ok {
		return sets.([]resultSet), nil
	}
	s, err := c.engine.NewSession(1, tsql.LoginOptions{User: catalogUser, Database: database, ANSIDefaults: true})
	if err != nil {
		return nil, err
	}
	defer s.Close()
	var sink recordingSink
	if err := errors.Join(s.Run(ctx, ddl, &sink), s.Run(ctx, query, &sink), sink.err); err != nil {
		return nil, err
	}
	c.answers.Store(key, sink.sets)
	return sink.sets, nil
}

type resultSet struct {
	columns []tsql.Column
	rows    [][]tsql.Value
}

func (r resultSet) send(sink tsql.Sink) error {
	err := sink.Columns(r.columns)
	for i := 0; i < len(r.rows) && err == nil; i++ {
		err = sink.Row(r.rows[i])
	}
	sink.Done(tsql.Done{CurCmd: cmdSelect, Count: uint64(len(r.rows)), HasCount: true})
	return err
}

type recordingSink struct {
	errorSink
	sets []resultSet
}

func (k *recordingSink) Columns(columns []tsql.Column) error {
	k.sets = append(k.sets, resultSet{columns: slices.Clone(columns)})
	return nil
}

func (k *recordingSink) Row(row []tsql.Value) error {
	last := &k.sets[len(k.sets)-1]
	last.rows = append(last.rows, slices.Clone(row))
	return nil
}

// A tableSession is a server connection with the programs' #tables. The embedded engine has all others, such as those
// of Sluice's self-check.
type tableSession struct {
	loggedSession
	catalog *tableCatalog
	tables  map[string]*storedTable
	lastID  int64
	undo    []func()      // reverts the changes of the open transaction
	owed    time.Duration // the time of the current request
}

func (s *tableSession) Run(ctx context.Context, sql string, sink tsql.Sink) error {
	sink = undoSink{sink, s}
	sql = s.resolveInspectedTables(sql)
	if !s.concerns(sql) {
		return s.loggedSession.Run(ctx, sql, sink)
	}
	defer s.takeTime(ctx, time.Now())
	return s.runScript(ctx, sql, sink)
}

// concerns reports whether a batch is about the programs' tables, or about trial copies of them.
func (s *tableSession) concerns(sql string) bool {
	if !strings.Contains(sql, "#") {
		return false
	}
	for name := range s.tables {
		if strings.Contains(sql, name+"]") {
			return true
		}
	}
	return strings.Contains(sql, tablePrefix) || strings.Contains(sql, "[amount] int")
}

// takeTime waits for the rest of a request's time.
func (s *tableSession) takeTime(ctx context.Context, begun time.Time) {
	rig.Sleep(ctx, s.owed-time.Since(begun))
	s.owed = 0
}

func (s *tableSession) BulkInsert(ctx context.Context, stmt string, cols []tsql.Column, next func() ([]tsql.Value, error)) (int64, error) {
	t := s.tables[tableName.FindString(stmt)]
	if t == nil {
		return s.loggedSession.BulkInsert(ctx, stmt, cols, next)
	}
	defer s.takeTime(ctx, time.Now())
	var rows [][]tsql.Value
	for {
		switch row, err := next(); {
		case errors.Is(err, io.EOF):
			t.rows = append(t.rows, rows...)
			s.owed = tableStatementTime + time.Duration(len(rows))*rowWriteTime
			return int64(len(rows)), nil
		case err != nil:
			return 0, err
		default:
			rows = append(rows, slices.Clone(row))
		}
	}
}

func (s *tableSession) create(name, ddl string, rows [][]tsql.Value) error {
	if s.tables[name] != nil {
		return fmt.Errorf("%s exists", name)
	}
	s.lastID++
	s.tables[name] = &storedTable{id: s.lastID, ddl: ddl, rows: rows}
	s.onRollback(func() { delete(s.tables, name) })
	return nil
}

func (s *tableSession) onRollback(undo func()) {
	if s.Transaction() != 0 {
		s.undo = append(s.undo, undo)
	}
}

func (s *tableSession) Reset(keepTransaction bool) {
	s.loggedSession.Reset(keepTransaction)
	clear(s.tables)
	s.undo = nil
}

// undoSink applies the end of a transaction to a session's tables. The programs end theirs with batches.
type undoSink struct {
	tsql.Sink
	session *tableSession
}

func (k undoSink) EnvChange(e tsql.EnvChange) {
	if e.Kind == tsql.EnvRollback {
		for _, undo := range slices.Backward(k.session.undo) {
			undo()
		}
	}
	if e.Kind == tsql.EnvRollback || e.Kind == tsql.EnvCommit {
		k.session.undo = nil
	}
	k.Sink.EnvChange(e)
}
