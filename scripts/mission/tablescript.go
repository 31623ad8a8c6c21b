package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"sluice.internal/sluice.git/sandbox/tsql"
	"sluice.internal/sluice.git/tds"
)

// This file runs the statements about stored tables: those of the programs, and those of package savedtables. Both put
// each statement on a line. An unknown one goes to the embedded engine, where it fails if it needs such a table.

var tableName = regexp.MustCompile(`#\w+`)

// The positions of the columns in a program's table, which has those of dbo.stock and an amount.
const idColumn, nameColumn, amountColumn = 0, 1, 2

const (
	declareDescription = "DECLARE @describe"
	callDescription    = "EXEC sys.sp_executesql @describe"
	listObjects        = "SELECT TOP (200) object_id"
)

func (s *tableSession) runScript(ctx context.Context, sql string, sink tsql.Sink) error {
	// The declaration and the list span several lines.
	var declaration string
	if from, to := strings.Index(sql, declareDescription), strings.Index(sql, callDescription); from >= 0 && to > from {
		declaration, sql = sql[from:to], sql[:from]+sql[to:]
	}
	for line := range strings.SplitSeq(strings.ReplaceAll(sql, "\nWHERE ", " WHERE "), "\n") {
		var err error
		switch name := tableName.FindString(line); {
		case line == "":
		case strings.HasPrefix(line, listObjects):
			err = s.list(sink)
		case name == "":
			err = s.legacySession.Run(ctx, line, sink)
		case strings.HasPrefix(line, callDescription) && s.tables[name] != nil:
			err = s.describe(ctx, s.tables[name], declaration+strings.Replace(line, name, modelName, 1), sink)
		default:
			s.owed += tableStatementTime
			err = s.runStatement(ctx, line, name, sink)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (s *tableSession) runStatement(ctx context.Context, line, name string, sink tsql.Sink) error {
	begins := func(prefix string) bool { return strings.HasPrefix(line, prefix) }
	switch t := s.tables[name]; {
	case begins("SELECT 0, OBJECT_ID("):
		return s.lookUpIDs(line, sink)
	case begins("CREATE TABLE"):
		if strings.HasPrefix(name, tablePrefix) {
			s.catalog.restored.Add(1)
		}
		return s.create(name, strings.Replace(line, name, modelName, 1), nil)
	case begins("SELECT id, name,"):
		return s.fill(ctx, line, sink)
	case t == nil:
	case begins("CREATE UNIQUE"):
		t.ddl += "\n" + strings.Replace(line, name, modelName, 1)
		s.charge(t, rowWriteTime)
		return nil
	case begins("IF OBJECT_ID(") && strings.Contains(line, "DROP TABLE"):
		delete(s.tables, name)
		return nil
	case begins("UPDATE "):
		return s.edit(ctx, t, sink)
	case begins("SELECT COUNT(*)"):
		return s.countAmounts(t, line, sink)
	case begins("SELECT COUNT_BIG(*), SUM("):
		return s.measure(t, line, sink)
	case begins("SELECT COUNT_BIG(*) FROM (SELECT 1 AS d"):
		return s.compare(t, s.tables[tableName.FindAllString(line, 2)[1]], sink)
	case begins("SELECT * "), begins("SELECT TOP ("):
		return s.export(ctx, t, line, sink)
	}
	return s.legacySession.Run(ctx, line, sink)
}

func (s *tableSession) charge(t *storedTable, perRow time.Duration) {
	s.owed += time.Duration(len(t.rows)) * perRow
}

// sendNumbers sends a result of bigint columns.
func sendNumbers(sink tsql.Sink, width int, rows ...[]tsql.Value) error {
	return resultSet{slices.Repeat([]tsql.Column{bigintColumn()}, width), rows}.send(sink)
}

func bigintColumn() tsql.Column {
	return tsql.Column{Nullable: true, Type: tds.TypeInfo{ID: tds.TypeIntN, Size: 8}}
}

func (s *tableSession) list(sink tsql.Sink) error {
	s.owed += tableStatementTime
	text := tsql.Column{Type: tds.TypeInfo{ID: tds.TypeNVarChar, Size: 256, Collation: [5]byte(tds.DefaultCollation())}}
	set := resultSet{columns: []tsql.Column{bigintColumn(), text, bigintColumn()}}
	for _, name := range slices.Sorted(maps.Keys(s.tables)) {
		const padded = 116
		id := s.tables[name].id
		set.rows = append(set.rows, []tsql.Value{id, fmt.Sprintf("%s%s%012X", name, strings.Repeat("_", padded-len(name)), id), int64(1)})
	}
	return set.send(sink)
}

func (s *tableSession) lookUpIDs(line string, sink tsql.Sink) error {
	row := []tsql.Value{int64(0)}
	for _, name := range tableName.FindAllString(line, -1) {
		var id tsql.Value
		if t := s.tables[name]; t != nil {
			id = t.id
		}
		row = append(row, id)
	}
	return sendNumbers(sink, len(row), row)
}

// describe sends the embedded engine's description of the model, with the table's own ID.
func (s *tableSession) describe(ctx context.Context, t *storedTable, query string, sink tsql.Sink) error {
	s.owed += 2 * tableStatementTime
	sets, err := s.catalog.query(ctx, t.ddl, query)
	for i := 0; i < len(sets) && err == nil; i++ {
		set := sets[i]
		if i == 0 {
			set.rows = [][]tsql.Value{slices.Concat([]tsql.Value{t.id}, set.rows[0][1:])}
		}
		err = set.send(sink)
	}
	return err
}

// firstRows returns the rows that a statement with an optional TOP clause reads.
func (s *tableSession) firstRows(t *storedTable, line string) [][]tsql.Value {
	n := len(t.rows)
	if _, rest, ok := strings.Cut(line, "TOP ("); ok {
		_, _ = fmt.Sscanf(rest, "%d)", &n) // without a number, all rows are read
	}
	n = min(n, len(t.rows))
	s.owed += time.Duration(n) * rowReadTime
	return t.rows[:n]
}

func (s *tableSession) measure(t *storedTable, line string, sink tsql.Sink) error {
	rows, size := s.firstRows(t, line), 0
	for _, row := range rows {
		name, _ := row[nameColumn].(string)
		size += 2 * len(name)
	}
	return sendNumbers(sink, 2, []tsql.Value{int64(len(rows)), int64(size)})
}

func (s *tableSession) export(ctx context.Context, t *storedTable, line string, sink tsql.Sink) error {
	model, err := s.catalog.query(ctx, t.ddl, "SELECT * FROM "+modelName)
	if err != nil {
		return err
	}
	return resultSet{model[0].columns, s.firstRows(t, line)}.send(sink)
}

// compare is stricter than the statement, because it also requires the same order.
func (s *tableSession) compare(a, b *storedTable, sink tsql.Sink) error {
	s.charge(a, 2*rowWriteTime)
	var differences int64
	if b == nil || !slices.EqualFunc(a.rows, b.rows, slices.Equal) {
		differences = 1
	}
	return sendNumbers(sink, 1, []tsql.Value{differences})
}

func (s *tableSession) fill(ctx context.Context, line string, sink tsql.Sink) error {
	var name string
	var offset, count int64
	if _, err := fmt.Sscanf(line, fillTable, &offset, &name, &count); err != nil {
		return err
	}
	stock, err := s.catalog.query(ctx, "", readStock)
	if err = errors.Join(err, s.noteWrite(ctx, sink)); err != nil {
		return err
	}
	rows := make([][]tsql.Value, count)
	for id := range rows {
		rows[id] = slices.Insert(slices.Clone(stock[0].rows[id]), amountColumn, tsql.Value(int64(id)+offset))
	}
	s.owed += time.Duration(count) * rowWriteTime
	const cmdSelectInto = 0xC2
	sink.Done(tsql.Done{CurCmd: cmdSelectInto, Count: uint64(count), HasCount: true})
	return s.create(name, fmt.Sprintf(fillTable, 0, modelName, 0), rows)
}

// noteWrite has the embedded engine write to tempdb, which begins an implicit transaction and shows in an inspection.
func (s *tableSession) noteWrite(ctx context.Context, sink tsql.Sink) error {
	changes := changeSink{to: sink}
	err := s.Session.Run(ctx, "IF OBJECT_ID('tempdb..#written') IS NULL CREATE TABLE #written (n int) INSERT #written VALUES (1)", &changes)
	return errors.Join(err, changes.err)
}

// inspectedTable is a table's ID in the condition that confirms an inspection.
var inspectedTable = regexp.MustCompile(`OBJECT_ID\(N''tempdb\.\.\[#\w+\]''\)`)

// resolveInspectedTables gives stored tables IDs that the embedded engine can compare with its locks. After a write, that
// is the ID of the table that noteWrite has locked.
func (s *tableSession) resolveInspectedTables(sql string) string {
	if !strings.Contains(sql, "(VALUES (OBJECT_ID(") {
		return sql
	}
	return inspectedTable.ReplaceAllStringFunc(sql, func(call string) string {
		switch {
		case s.tables[tableName.FindString(call)] == nil:
			return call
		case len(s.undo) > 0:
			return "OBJECT_ID(N''tempdb..#written'')"
		}
		return "1" // no table of the engine has this ID
	})
}

func (s *tableSession) edit(ctx context.Context, t *storedTable, sink tsql.Sink) error {
	if err := s.noteWrite(ctx, sink); err != nil {
		return err
	}
	s.charge(t, rowReadTime)
	var count uint64
	for _, row := range t.rows {
		if amount, ok := row[amountColumn].(int64); ok && row[idColumn] == int64(0) {
			row[amountColumn] = amount + 1
			s.onRollback(func() { row[amountColumn] = amount })
			count++
		}
	}
	const cmdUpdate = 0xC5
	sink.Done(tsql.Done{CurCmd: cmdUpdate, Count: count, HasCount: true})
	return nil
}

func (s *tableSession) countAmounts(t *storedTable, line string, sink tsql.Sink) error {
	var name string
	var offset, edits, right int64
	if _, err := fmt.Sscanf(line, countAmounts, &offset, &edits, &name); err != nil {
		return err
	}
	s.charge(t, rowReadTime)
	for _, row := range t.rows {
		if id, ok := row[idColumn].(int64); ok && row[amountColumn] == expectedAmount(id, offset, edits) {
			right++
		}
	}
	return sendNumbers(sink, 2, []tsql.Value{int64(len(t.rows)), right})
}
