package backend

import (
	"context"
	"io"
	"testing"

	"sluice.internal/sluice.git/internal/panics"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/tds/tdstest"
)

func TestDialThatPanicsClosesItsSocket(t *testing.T) {
	t.Parallel()
	for _, withSpare := range []bool{false, true} {
		closed := make(chan struct{})
		tg := target(tdstest.NewServer(t, tdstest.Script{plain(), tdstest.LoginOK(), func(c *tdstest.ServerConn) error {
			defer close(closed)
			_, err := io.Copy(io.Discard, c.Conn())
			return err
		}}))
		tg.LoggedIn = func(string, string) { panic("bug") }
		if withSpare {
			tg.Spare = NewSpare(t.Context(), tg, Key{}, false)
			if err := tg.Spare.Open(); err != nil {
				t.Fatal(err)
			}
		}
		err := panics.Catch(func() error {
			_, err := Dial(t.Context(), tg, login(), Key{})
			return err
		})
		if panics.In(err) == nil {
			t.Fatalf("got %v", err)
		}
		testwait.Returns(t, "the server sees the close", func() { <-closed })
	}
}

func TestPanicOfAParallelAttemptFailsTheDial(t *testing.T) {
	t.Parallel()
	tg := &Target{
		Address: "db:1433", ConnectTimeout: testwait.Timeout, Connecting: func(int) { panic("bug") },
		LookupHost: func(context.Context, string) ([]string, error) { return []string{"127.0.0.1", "127.0.0.2"}, nil },
	}
	if _, err := Dial(t.Context(), tg, login(), Key{}); panics.In(err) == nil {
		t.Errorf("got %v", err)
	}
}
