package storedcode

import (
	"context"
	"sync/atomic"
	"testing"

	"sluice.internal/sluice.git/sandbox/tsql"
	"sluice.internal/sluice.git/tds"
)

// emulator is an embedded server with the databases db and other.
type emulator struct {
	t      *testing.T
	engine *tsql.Engine
	spid   atomic.Int32
	admin  func(sql string) ([]string, error)
}

func newEmulator(t *testing.T, batches ...string) *emulator {
	engine, err := tsql.New(tsql.Options{Databases: []string{"db", "other"}, SchemaLocks: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = engine.Close() })
	e := &emulator{t: t, engine: engine}
	e.admin = e.login(false)
	e.exec(batches...)
	return e
}

func (e *emulator) exec(batches ...string) {
	e.t.Helper()
	for _, sql := range batches {
		if _, err := e.admin(sql); err != nil {
			e.t.Fatalf("%s: %v", sql, err)
		}
	}
}

// login returns a function that runs a batch in a new session, and returns its first column.
func (e *emulator) login(executeOnly bool) func(sql string) ([]string, error) {
	s, err := e.engine.NewSession(50+int(e.spid.Add(1)), tsql.LoginOptions{User: "app", Database: "db", ANSIDefaults: true, ExecuteOnly: executeOnly})
	if err != nil {
		return func(string) ([]string, error) { return nil, err }
	}
	e.t.Cleanup(s.Close)
	return func(sql string) ([]string, error) {
		var r textSink
		if err := s.Run(context.Background(), sql, &r); err != nil {
			return nil, err
		}
		return r.rows, r.err
	}
}

type textSink struct {
	rows []string
	err  error
}

func (r *textSink) Row(values []tsql.Value) error {
	text, _ := values[0].(string)
	r.rows = append(r.rows, text)
	return nil
}

func (r *textSink) Message(m tsql.Message) {
	if m.Class > 10 && r.err == nil {
		r.err = &tds.ServerError{Number: m.Number, Class: m.Class, Text: m.Text}
	}
}

func (*textSink) Columns([]tsql.Column) error { return nil }
func (*textSink) Done(tsql.Done)              {}
func (*textSink) EnvChange(tsql.EnvChange)    {}
func (*textSink) ReturnStatus(int32)          {}
func (*textSink) ReturnValue(int, tsql.Param) {}
