package modules

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"sluice.internal/sluice.git/actors/statement"
	"sluice.internal/sluice.git/tds"
)

// These tests use the package in the same way as programs written against earlier releases.

const seeds = "SELECT RAND(5)"

func askOf(run func(string) ([]string, error)) Ask {
	return func(sql string) ([]string, bool, error) {
		rows, err := run(Batch(sql))
		return rows, err == nil, nil
	}
}

func judge(s *Shelf, text string) *statement.Verdict {
	v := statement.Judge{Code: s}.Batch(tds.AppendUTF16(nil, text), true, statement.Settings{})
	return &v
}

// expect takes pairs of a SQL text and its expected pin, and checks each. If ask
// is nil, only the Reader fetches code.
func expect(t *testing.T, s *Shelf, ask Ask, pairs ...string) {
	t.Helper()
	for pair := range slices.Chunk(pairs, 2) {
		if ask != nil && s.Due(time.Now()) {
			look(t, s, ask)
		}
		for range 2 {
			refs := judge(s, pair[0]).Unread()
			if ask != nil {
				if err := s.Read(refs, ask); err != nil {
					t.Fatal(err)
				}
			}
			for _, done := range s.Request(refs, false) {
				<-done
			}
		}
		v := judge(s, pair[0])
		got := strings.Trim(fmt.Sprint(v.Reasons()), "[]")
		if len(v.Unread()) > 0 {
			got = "unread"
		}
		if got != pair[1] {
			t.Errorf("%s: pins %q, want %q", pair[0], got, pair[1])
		}
	}
}

func look(t *testing.T, s *Shelf, ask Ask) {
	t.Helper()
	if err := s.Look(ask); err != nil {
		t.Fatal(err)
	}
}

func TestLookAndRead(t *testing.T) {
	t.Parallel()
	srv := newEmulator(t, "CREATE PROC p AS RETURN", "CREATE PROC unused AS "+seeds, "CREATE TABLE t (a int)",
		"CREATE TRIGGER g ON t AFTER DELETE AS "+seeds, "USE other", "CREATE PROC q AS RETURN", "USE db")
	l, ask := new(Library), askOf(srv.login(false))
	defer l.Core().Close()
	s := l.Shelf(Place{"app", "db", "db"})
	if !s.Due(time.Now()) || s.Request(nil, false) != nil {
		t.Error("a new shelf is not due, or has a reader")
	}
	expect(t, s, ask, "EXEC p", "", "DELETE t", "rand_seed", "EXEC no_such", "", "EXEC other..q", "")
	if !s.Due(time.Now().Add(checkInterval)) || s.Outdated(time.Now().Add(checkInterval)) {
		t.Error("a look lasts too long for requests that run code, or not long enough for others")
	}

	// A second login can read from the shared catalog, even though the first login
	// has no Look or Read call in progress.
	expect(t, l.Shelf(Place{"second", "db", "db"}), ask, "EXEC unused", "rand_seed")

	version := s.Version()
	srv.exec("ALTER PROC p AS "+seeds, "USE other", "ALTER PROC q AS "+seeds, "USE db")
	look(t, s, ask)
	if s.Version() == version {
		t.Error("the version has not changed")
	}
	expect(t, s, ask, "EXEC p", "rand_seed", "EXEC other..q", "rand_seed")

	srv.exec("ALTER PROC p AS RETURN")
	l.Changed()
	expect(t, s, ask, "EXEC p", "")
	l.Clear()
	if l.Len() != 0 || s.Known(statement.Reference{Name: "p"}) != nil {
		t.Error("summaries are left after Clear")
	}
}

func TestFailuresAreNotFacts(t *testing.T) {
	t.Parallel()
	srv := newEmulator(t, "CREATE PROC p AS "+seeds, "CREATE PROC q AS RETURN")
	l, ask := new(Library), askOf(srv.login(false))
	defer l.Core().Close()
	s, lost := l.Shelf(Place{"app", "db", "db"}), errors.New("lost")
	if err := s.Look(func(string) ([]string, bool, error) { return nil, false, lost }); !errors.Is(err, lost) {
		t.Errorf("the error is %v", err)
	}
	expect(t, s, ask, "EXEC p", "rand_seed")
	expect(t, s, func(string) ([]string, bool, error) { return nil, false, nil }, "EXEC q", "unread", "EXEC p", "rand_seed")
}

// connector is a fake Connector for a bucket's own login.
type connector struct {
	server *emulator
	refuse error
	open   atomic.Int32
}

type connection struct {
	*connector
	ask Ask
}

func (c *connector) Connect(context.Context, string) (Conn, error) {
	if c.refuse != nil {
		return nil, c.refuse
	}
	if c.open.Add(1) > 1 {
		return nil, errors.New("a second connection")
	}
	return connection{c, askOf(c.server.login(false))}, nil
}

func (*connector) Hold(_, _ time.Duration) bool             { return false }
func (c connection) Ask(sql string) ([]string, bool, error) { return c.ask(sql) }
func (c connection) Release()                               { c.open.Add(-1) }

func TestReader(t *testing.T) {
	t.Parallel()
	srv := newEmulator(t, "CREATE PROC p AS RETURN", "CREATE SCHEMA s", "CREATE PROC s.p AS "+seeds)
	l, c := new(Library), &connector{server: srv}
	defer l.Core().Close()
	r := NewReader(c, "sluice", nil)
	if l.SetReader(r) != nil || !l.HasReader() {
		t.Error("the reader is not the first")
	}
	s := l.Shelf(Place{"app", "db", "db"})
	look(t, s, askOf(srv.login(true)))
	expect(t, s, nil, "EXEC p", "", "EXEC s.p", "rand_seed")
	expect(t, l.ReaderShelf("db"), nil, "EXEC p", "rand_seed")
	expect(t, l.Shelf(Place{"never looked", "db", "db"}), nil, "EXEC p", "rand_seed")
	l.SetReader(nil).Close()
	if c.open.Load() != 0 || l.HasReader() {
		t.Error("the reader is still there")
	}
}

func TestRejectedReader(t *testing.T) {
	t.Parallel()
	srv := newEmulator(t, "CREATE PROC p AS RETURN")
	failed, hidden := make(chan string, 8), make(chan string, 8)
	l := &Library{Hidden: func(_ Place, procedure string) { hidden <- procedure }}
	l.SetReader(NewReader(&connector{refuse: ErrCredentials}, "sluice", func(database string, _ error) { failed <- database }))
	s, ask := l.Shelf(Place{"app", "db", "db"}), askOf(srv.login(true))
	expect(t, s, ask, "EXEC p", "unseen_code")
	l.SetStateless([]string{"p"})
	expect(t, s, ask, "EXEC p", "")
	l.Core().Close()
	if len(failed) != 1 || <-failed != "" || len(hidden) != 1 {
		t.Error("the rejection and the hidden procedure are not reported once each")
	}
}
