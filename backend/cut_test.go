package backend

import (
	"context"
	"errors"
	"testing"
	"time"

	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// A server that disconnects at any byte of its login response gives an error, never
// a connection.
func TestLoginAnswerCutAtEveryByte(t *testing.T) {
	t.Parallel()
	tokens := tds.Done{CurCmd: tds.CurCmdNone}.Append(tdstest.LoginTokens(*login()), tds.V74)
	answer := tds.AppendMessage(nil, tds.PacketReply, 0, 0, 4096, tokens)
	var scripts []tdstest.Script
	for cut := range answer {
		scripts = append(scripts, tdstest.Script{plain(), tdstest.SendRaw(answer[:cut]), tdstest.Hangup})
	}
	s := tdstest.NewServer(t, append(scripts, tdstest.Script{plain(), tdstest.SendRaw(answer), serveBatches()})...)
	for cut := range answer {
		if _, err := Dial(context.Background(), target(s), login(), Key{}); !errors.As(err, new(*DialError)) {
			t.Fatalf("cut at byte %d of %d: %v", cut, len(answer), err)
		}
	}
	c, err := Dial(context.Background(), target(s), login(), Key{})
	if err != nil {
		t.Fatal("the whole answer:", err)
	}
	c.Close()
}

// A redirect uses one slot, so the next connection opens only after the server has closed the first.
func TestDialWaitsForTheConnectionBefore(t *testing.T) {
	t.Parallel()
	next := tdstest.NewServer(t, tdstest.Script{plain(), tdstest.LoginOK(), serveBatches()})
	hold := make(chan struct{})
	defer close(hold)
	first := tdstest.NewServer(t, tdstest.Script{plain(), redirect(func() (string, int) { return hostPort(t, next) }, ""), func(*tdstest.ServerConn) error { <-hold; return nil }})
	to, told := target(first), 0
	to.ServerKeepAlive, to.Unanswered = time.Minute, func(e *Ending) { told++; e.GiveUp() }
	c, err := Dial(t.Context(), to, login(), Key{})
	if !errors.Is(err, errNotClosed) {
		t.Errorf("got %v, %v", c, err)
	}
	var attempt interface{ Incomplete() bool }
	if !errors.As(err, &attempt) || !attempt.Incomplete() {
		t.Error("a new node would take the slow close for a misconfigured server, and fail the request")
	}
	if n := len(received(next, tds.PacketLogin7)); told != 1 || n != 0 {
		t.Errorf("told %d times of a connection that stays, and %d logins came after it", told, n)
	}
}
