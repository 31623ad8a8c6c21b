package inspect

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/analysis/inspect/blocking"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/tds"
)

var lockWaitRows = []string{"w52\t51\t3000\tLCK_M_X\tkeylock id=lock1", "w53\t-2\t10\tLCK_M_S\t", "b51\t0\t1\t90\tdba\tpc 1\t\tshop", "d", ".a"}

func TestParseLockWaits(t *testing.T) {
	a, server, err := parseLockWaits(lockWaitRows)
	want := blocking.Session{User: "dba", Host: "pc 1", Database: "shop", InTransaction: true, Idle: 90 * time.Second}
	if err != nil || server != "a" || !slices.Equal(a.Named(), []blocking.SPID{-2, 51}) || a.Sessions[51] != want || a.Chains[1].Longest != 3*time.Second {
		t.Errorf("%+v on %q: %v", a, server, err)
	}
	if b, _ := a.BlockOf(52); b.Lock != (blocking.Lock{Type: "LCK_M_X", Resource: "keylock id=lock1"}) {
		t.Errorf("session 52 waits for %+v", b.Lock)
	}
	for _, rows := range [][]string{nil, lockWaitRows[:4], {"", ".a"}, {"w52\t51", ".a"}, {"w52\t99999\t1\tLCK_M_X\t", ".a"}, {"x", ".a"}} {
		if _, _, err := parseLockWaits(rows); !errors.Is(err, errMalformed) {
			t.Errorf("%q: %v", rows, err)
		}
	}
}

func FuzzLockWaits(f *testing.F) {
	f.Add(strings.Join(lockWaitRows, "\n"))
	f.Fuzz(func(t *testing.T, text string) {
		if a, _, err := parseLockWaits(strings.Split(text, "\n")); (a == nil) == (err == nil) {
			t.Errorf("%+v, %v", a, err)
		}
	})
}

func (*fakeServer) ServerAddress() string { return "server:1433" }

func TestBlockersNeedTheSelfTest(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fakeServer) {
		f.options.ConnectNow = func(ctx context.Context) (ServerConn, error) {
			_, err := f.connect(ctx)
			return f, err
		}
		passing := f.script.ownRow
		f.script.rows = lockWaitRows
		for _, step := range []struct {
			name   string
			change func()
			want   []error // of consecutive calls
		}{
			{"a failing self-test", func() { f.script.ownRow = "t60 9 0 0 0 0 0 0 0 0 0" }, []error{ErrNotAsked, ErrNotAsked}},
			{"a passing self-test", func() { f.script.ownRow = passing }, []error{ErrNotAsked, nil, nil}},
			{"a timeout", func() { f.script.delay = 2 * queryTimeout }, []error{context.DeadlineExceeded}},
			{"after the timeout", func() { f.script.delay = 0 }, []error{nil}},
			{"a revoked grant", func() { f.script.err = &tds.ServerError{Number: 300} }, []error{ErrPermission, ErrNotAsked}},
			{"a failover", func() { f.script.err, f.script.rows = nil, []string{".b"} }, []error{errOtherServer, ErrNotAsked}},
		} {
			f.with(step.change)
			for i, want := range step.want {
				if a, err := f.AskBlockers(t.Context()); !errors.Is(err, want) || err == nil && a.Scope.Address != f.ServerAddress() {
					t.Errorf("%s, call %d: %+v, %v; want %v", step.name, i, a, err, want)
				}
				testwait.Pause(t.Context(), maxBackoff)
			}
		}
	})
}
