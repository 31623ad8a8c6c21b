package backend

import (
	"context"
	"testing"

	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

func TestDialContinuesOrReplacesASpare(t *testing.T) {
	t.Parallel()
	works := tdstest.Script{plain(), tdstest.LoginOK(), serveBatches()}
	for name, tt := range map[string]struct {
		spare                    tdstest.Script
		federated, used, refused bool
	}{
		"alive":                  {spare: works, used: true},
		"refused login":          {spare: tdstest.Script{plain(), tdstest.LoginFail(tds.ServerError{Number: 18456, Class: 14})}, used: true, refused: true},
		"failed handshake":       {spare: tdstest.Script{tdstest.Hangup}},
		"closed while it waited": {spare: tdstest.Script{preLoginOnly(tds.EncryptNotSupported), tdstest.Hangup}},
		"closed at the login":    {spare: tdstest.Script{plain(), tdstest.Hangup}},
		"another kind of login":  {spare: tdstest.Script{preLoginOnly(tds.EncryptNotSupported), serveBatches()}, federated: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			to := target(tdstest.NewServer(t, tt.spare, works))
			to.SkipResetCheck = true
			to.Census = new(Census)
			to.Connecting = func(int) {
				if n := to.Census.Heaviest(); n > 1 {
					t.Errorf("%d connections share one slot", n)
				}
			}
			to.Spare = NewSpare(t.Context(), to, Key{}, tt.federated)
			_ = to.Spare.Open()
			c, err := Dial(t.Context(), to, login(), Key{})
			if used := to.Spare.Close(true); used != tt.used || (err != nil) != tt.refused {
				t.Errorf("used: %t, error: %v", used, err)
			}
			if c != nil {
				if !c.Alive() {
					t.Error("closing the spare has closed the dial's connection")
				}
				c.Close()
			}
			if n := to.Census.Heaviest(); n != 0 {
				t.Errorf("%d connections are left", n)
			}
		})
	}
}

func TestCanceledDialEndsTheHandshakeOfItsSpare(t *testing.T) {
	t.Parallel()
	accepted := make(chan struct{}, 1)
	to := target(tdstest.NewServer(t, tdstest.Script{tdstest.Signal(accepted), tdstest.WaitFor(never)}))
	spare, opened := NewSpare(t.Context(), to, Key{}, false), make(chan error)
	to.Spare = spare
	go func() { opened <- spare.Open() }()
	<-accepted
	ctx, cancel := context.WithCancelCause(t.Context())
	cancel(ErrCut)
	if _, err := Dial(ctx, to, login(), Key{}); <-opened == nil || err == nil {
		t.Errorf("the dial or the handshake has succeeded: %v", err)
	}
}
