package tsql

import (
	"context"
	"fmt"
	"slices"
	"testing"
)

// eventLog records the events of a request.
type eventLog struct {
	discard
	columns  []Column
	rows     [][]Value
	messages []Message
	status   int32
	outputs  []Param
}

func (s *eventLog) Columns(c []Column) error   { s.columns = c; return nil }
func (s *eventLog) Row(v []Value) error        { s.rows = append(s.rows, slices.Clone(v)); return nil }
func (s *eventLog) Message(m Message)          { s.messages = append(s.messages, m) }
func (s *eventLog) ReturnStatus(n int32)       { s.status = n }
func (s *eventLog) ReturnValue(_ int, p Param) { s.outputs = append(s.outputs, p) }

// caller runs procedures as an RPC does, with arguments that may be outputs.
type caller struct {
	t *testing.T
	s *Session
}

func (c caller) call(proc string, args ...any) (*eventLog, []int64) {
	c.t.Helper()
	params := make([]Param, len(args))
	for i, a := range args {
		params[i] = Param{Type: tInt.info(), Value: a}
		switch v := a.(type) {
		case int:
			params[i].Value = int64(v)
		case *int:
			params[i].Value, params[i].Output = int64(*v), true
		case string:
			params[i].Type = tNVarCharMax.info()
		case Param:
			params[i] = v
		}
	}
	r := &eventLog{}
	if err := c.s.Execute(context.Background(), proc, params, r); err != nil {
		c.t.Fatalf("%s: %v", proc, err)
	}
	var out []int64
	for _, p := range r.outputs {
		n, _ := p.Value.(int64)
		out = append(out, n)
	}
	return r, out
}

func newCaller(t *testing.T) caller {
	e, err := New(Options{Databases: []string{"app"}})
	if err != nil {
		t.Fatal(err)
	}
	s, err := e.NewSession(51, LoginOptions{Database: "app", ANSIDefaults: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Close(); e.Close() }) //nolint:errcheck // removes working files
	c := caller{t, s}
	c.run("CREATE TABLE t (id int NOT NULL PRIMARY KEY, s nvarchar(20) NULL)")
	for i := range 10 {
		c.run(fmt.Sprintf("INSERT INTO t VALUES (%d, N'row %d')", i+1, i+1))
	}
	return c
}

func (c caller) run(sql string) *eventLog {
	c.t.Helper()
	r := &eventLog{}
	if err := c.s.Run(context.Background(), sql, r); err != nil {
		c.t.Fatal(err)
	}
	return r
}

func TestCursorFetches(t *testing.T) {
	c := newCaller(t)
	for _, scroll := range []int{scrollKeyset, scrollStatic} {
		r, out := c.call("sp_cursoropen", new(int), "SELECT id FROM t ORDER BY id", &scroll, new(int), new(int))
		if len(r.rows) != 0 || len(out) != 4 || out[3] != 10 {
			t.Fatalf("opening gave %d rows and %v", len(r.rows), out)
		}
		if last := r.columns[len(r.columns)-1]; last.Name != "ROWSTAT" || !last.Base.Hidden {
			t.Errorf("the last column is %+v", last)
		}
		cursor := int(out[0])
		for _, f := range []struct {
			how, at, n int
			want       []int64
			status     int32
		}{
			{fetchNext, 0, 4, []int64{1, 2, 3, 4}, 0},
			{fetchNext, 0, 4, []int64{5, 6, 7, 8}, 0},
			{fetchNext, 0, 4, []int64{9, 10}, 0},
			{fetchNext, 0, 4, nil, 0},
			{fetchPrev, 0, 2, []int64{9, 10}, 0},
			{fetchLast, 0, 3, []int64{8, 9, 10}, 0},
			{fetchAbsolute, 4, 2, []int64{4, 5}, 0},
			{fetchRelative, -2, 2, []int64{2, 3}, 0},
			{fetchPrev, 0, 5, []int64{1, 2, 3, 4, 5}, 2},
			{fetchAbsolute, -1, 5, []int64{10}, 0},
			{fetchFirst, 0, 0, nil, 0},
			{fetchNext, 0, 1, []int64{1}, 0},
			{fetchAbsolute, 99, 1, nil, 0},
		} {
			r, _ := c.call("sp_cursorfetch", cursor, f.how, f.at, f.n)
			var got []int64
			for _, row := range r.rows {
				got = append(got, row[0].(int64))
			}
			if !slices.Equal(got, f.want) || r.status != f.status {
				t.Errorf("scroll %d, fetch %#x from %d, %d rows: %v, status %d; want %v, %d", scroll, f.how, f.at, f.n, got, r.status, f.want, f.status)
			}
		}
		c.call("sp_cursorclose", cursor)
		if r, _ := c.call("sp_cursorfetch", cursor, fetchNext, 0, 1); len(r.messages) != 1 || r.messages[0].Number != 16909 {
			t.Errorf("a closed cursor says %+v", r.messages)
		}
	}
}

// A keyset cursor shows current values, and deleted rows as missing.
func TestKeysetCursorSeesChanges(t *testing.T) {
	c := newCaller(t)
	scroll, concur := scrollKeyset, 4
	_, out := c.call("sp_cursorprepexec", new(int), new(int), "@from int", "SELECT id, s FROM t WHERE id >= @from ORDER BY id", &scroll, &concur, new(int), 9)
	cursor := int(out[1])
	c.run("UPDATE t SET s = N'new' WHERE id = 9 DELETE FROM t WHERE id = 10")
	r, _ := c.call("sp_cursorfetch", cursor, fetchNext, 0, 5)
	if len(r.rows) != 2 || r.rows[0][1] != "new" || r.rows[0][2] != int64(rowFetched) || r.rows[1][2] != int64(rowMissing) {
		t.Errorf("the rows are %v", r.rows)
	}
	text := Param{Name: "@s", Type: tNVarCharMax.info(), Value: "through the cursor"}
	c.call("sp_cursor", cursor, cursorUpdate, 1, "t", text)
	if r := c.run("SELECT s FROM t WHERE id = 9"); r.rows[0][0] != "through the cursor" {
		t.Errorf("after the update it is %v", r.rows)
	}
	const position = 0x20 // the driver combines this flag with cursorRefresh to read a value
	if r, _ := c.call("sp_cursor", cursor, cursorRefresh|position, 1); len(r.rows) != 1 || r.rows[0][1] != "through the cursor" {
		t.Errorf("read again, the row is %v", r.rows)
	}
	if r, _ := c.call("sp_cursor", cursor, cursorRefresh, 0); len(r.rows) != 2 {
		t.Errorf("read again, the rows are %v", r.rows)
	}
	if r, _ := c.call("sp_cursor", cursor, cursorDelete, 3, ""); len(r.messages) != 1 || r.messages[0].Number != 16930 {
		t.Errorf("a row that was not fetched: %+v", r.messages)
	}
}

// ODBC's procedure call through sp_prepexecrpc returns a handle that sp_execute accepts.
func TestPrepExecRPC(t *testing.T) {
	c := newCaller(t)
	c.run("CREATE PROCEDURE p @a int, @b int = 5, @c int OUTPUT AS BEGIN SET @c = @a * @b RETURN @a END")
	for _, text := range []string{"{call p(?, 3, ?)}", "{? = call dbo.p (?,3,?)}"} {
		r, out := c.call("sp_prepexecrpc", new(int), text, 7, new(int))
		if r.status != 7 || len(out) != 2 || out[1] != 21 {
			t.Fatalf("%s: status %d, outputs %v, %+v", text, r.status, out, r.messages)
		}
		if r, out = c.call("sp_execute", int(out[0]), 2, new(int)); r.status != 2 || len(out) != 1 || out[0] != 6 {
			t.Errorf("again: status %d, outputs %v, %+v", r.status, out, r.messages)
		}
	}
	r, out := c.call("sp_prepexecrpc", new(int), "dbo.p", 7, 3, new(int))
	if r.status != 7 || len(out) != 2 || out[1] != 21 {
		t.Fatalf("by name alone: status %d, outputs %v, %+v", r.status, out, r.messages)
	}
	if r, out = c.call("sp_execute", int(out[0]), 2, 4, new(int)); r.status != 2 || len(out) != 1 || out[0] != 8 {
		t.Errorf("by name alone, again: status %d, outputs %v, %+v", r.status, out, r.messages)
	}
	if r, out := c.call("sp_prepexecrpc", new(int), "{call nope}"); len(r.messages) != 1 || r.messages[0].Number != 2812 || len(out) != 1 {
		t.Errorf("a missing procedure: %+v, outputs %v", r.messages, out)
	}
}

// A statement other than a query runs without a cursor, if the client allows that.
func TestCursorOnNoQuery(t *testing.T) {
	c := newCaller(t)
	for _, tc := range []struct {
		concur, number, left int
	}{{concurReadOnly, 16938, 10}, {concurReadOnly | concurAllowDirect, 16954, 9}} {
		r, _ := c.call("sp_cursoropen", new(int), "DELETE FROM t WHERE id = 1", new(int), &tc.concur, new(int))
		if len(r.messages) != 1 || int(r.messages[0].Number) != tc.number {
			t.Errorf("concurrency %#x: %+v", tc.concur, r.messages)
		}
		if n := c.run("SELECT COUNT(*) FROM t").rows[0][0]; n != int64(tc.left) {
			t.Errorf("concurrency %#x: %v rows are left", tc.concur, n)
		}
	}
}

// A query that needs all rows at once is not read row by row. A query that is read row by row keeps
// its parameters.
func TestCursorsOfAllKindsOfQueries(t *testing.T) {
	c := newCaller(t)
	for _, tt := range []struct {
		sql  string
		want []int64
	}{
		{"SELECT COUNT(*) FROM t", []int64{10}},
		{"SELECT MAX(id) + 1 FROM t WHERE id < @n", []int64{3}},
		{"SELECT ROW_NUMBER() OVER (ORDER BY id DESC) FROM t WHERE id >= 9 ORDER BY id", []int64{2, 1}},
		{"SELECT id + @n FROM t WHERE id < @n", []int64{4, 5}},
		{"SELECT id FROM t WHERE id IN (SELECT MIN(id) FROM t) ORDER BY @n", []int64{1}},
	} {
		keyset := scrollKeyset
		_, out := c.call("sp_cursoropen", new(int), tt.sql, &keyset, new(int), new(int), "@n int", 3)
		r, _ := c.call("sp_cursorfetch", int(out[0]), fetchNext, 0, 100)
		var got []int64
		for _, row := range r.rows {
			got = append(got, row[0].(int64))
		}
		if !slices.Equal(got, tt.want) {
			t.Errorf("%s: %v instead of %v; it said %+v", tt.sql, got, tt.want, r.messages)
		}
	}
}
