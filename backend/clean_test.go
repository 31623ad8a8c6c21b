package backend

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/internal/testing/testnet"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// dialScripted returns a connection to a server that runs steps after the login.
func dialScripted(t *testing.T, steps ...tdstest.Step) (*Conn, *tdstest.Server) {
	t.Helper()
	s := tdstest.NewServerOn(t, testnet.Listen(t), append(tdstest.Script{plain(), tdstest.LoginOK()}, steps...))
	tg := target(s)
	tg.DialContext = testnet.DialHook(t)
	c, err := Dial(context.Background(), tg, login(), Key{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Abort)
	return c, s
}

func TestClean(t *testing.T) {
	t.Parallel()
	done := func(s tds.DoneStatus) []byte { return tds.Done{Status: s}.Append(nil, tds.V74) }
	reset := tds.EnvChange{Type: tds.EnvResetConnection}.Append(nil)
	answer := func(b ...[]byte) tdstest.Step {
		var all []byte
		for _, part := range b {
			all = append(all, part...)
		}
		return func(c *tdstest.ServerConn) error {
			if _, err := c.Expect(tds.PacketSQLBatch); err != nil {
				return err
			}
			return c.Reply(all)
		}
	}
	failed := (&tds.ServerError{Number: 3902, Class: 16, Text: "no"}).Append(nil, tds.V74)
	info := (&tds.ServerError{Number: 5701, Text: "Changed database context"}).Append(nil, tds.V74)
	half := tds.AppendMessage(nil, tds.PacketReply, 0, 51, 4096, append(reset, done(0)...))
	wait := tdstest.WaitFor(never)
	expect := tdstest.Expect(tds.PacketSQLBatch, nil)
	for _, tc := range []struct {
		name  string
		steps tdstest.Script
		is    error // nil if success is expected
		text  string
		ok    bool
	}{
		{"acknowledged", tdstest.Script{answer(reset, done(0)), wait}, nil, "", true},
		{"acknowledged with an info", tdstest.Script{answer(info, reset, done(tds.DoneMore), done(0)), wait}, nil, "", true},
		{"not acknowledged", tdstest.Script{answer(done(0)), wait}, errNotReset, "", false},
		{"error", tdstest.Script{answer(reset, failed, done(tds.DoneError)), wait}, nil, "3902", false},
		{"error without a token", tdstest.Script{answer(reset, done(tds.DoneError)), wait}, ErrUnsynced, "", false},
		{"the end of an attention", tdstest.Script{answer(reset, done(tds.DoneAttention)), wait}, ErrUnsynced, "", false},
		{"noise", tdstest.Script{answer([]byte{1, 2, 3}), wait}, tds.ErrUnknownToken, "", false},
		{"another packet type", tdstest.Script{expect, tdstest.SendRaw(tds.AppendMessage(nil, tds.PacketSQLBatch, 0, 0, 4096, done(0))), wait}, ErrUnsynced, "", false},
		{"cut in the answer", tdstest.Script{expect, tdstest.SendRaw(half[:12]), tdstest.Hangup}, nil, "unexpected EOF", false},
		{"hung up", tdstest.Script{expect, tdstest.Hangup}, nil, "EOF", false},
		{"too long", tdstest.Script{answer(reset, make([]byte, maxCleanResponse)), wait}, tds.ErrMessageTooLong, "", false},
		// Both responses are sent in one write, so that both have arrived when the first is read.
		{"says more than was asked", tdstest.Script{expect, tdstest.SendRaw(append(half[:len(half):len(half)], half...)), wait}, ErrUnsynced, "", false},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			c, s := dialScripted(t, tc.steps...)
			err := c.Clean(context.Background())
			switch {
			case tc.ok != (err == nil), tc.is != nil && !errors.Is(err, tc.is):
				t.Errorf("got %v, want %v", err, tc.is)
			case err != nil && !strings.Contains(err.Error(), tc.text):
				t.Errorf("got %v, want %q", err, tc.text)
			}
			batch := received(s, tds.PacketSQLBatch)[0]
			if batch.Status != tds.StatusReset|tds.StatusEOM {
				t.Errorf("sent with status %#x", batch.Status)
			}
			b, derr := tds.DecodeSQLBatch(batch.Payload, tds.V74)
			if derr != nil || !strings.Contains(b.Text, "ISOLATION LEVEL READ COMMITTED") || b.Headers.Transaction != 0 {
				t.Errorf("sent %+v, %v", b, derr)
			}
		})
	}
}

func TestCleanTimesOut(t *testing.T) {
	t.Parallel()
	c, _ := dialScripted(t, tdstest.Expect(tds.PacketSQLBatch, nil), tdstest.WaitFor(never))
	c.cleanTimeout = 50 * time.Millisecond
	if err := c.Clean(context.Background()); err == nil || !strings.Contains(err.Error(), "timeout") {
		t.Errorf("got %v", err)
	}
}

func TestCleanCancelled(t *testing.T) {
	t.Parallel()
	c, s := dialScripted(t, tdstest.Expect(tds.PacketSQLBatch, nil), tdstest.WaitFor(never))
	ctx, cancel := context.WithCancel(context.Background())
	failed := make(chan error, 1)
	go func() { failed <- c.Clean(ctx) }()
	s.WaitReceived(tds.PacketSQLBatch, 1)
	cancel()
	if err := <-failed; err == nil {
		t.Error("cleaned")
	}
}

// The deadline that Clean sets must not affect the next user of the connection.
func TestCleanLeavesNoDeadline(t *testing.T) { testnet.Virtual(t, testCleanLeavesNoDeadline) }

func testCleanLeavesNoDeadline(t *testing.T) {
	release := make(chan struct{})
	late := func(c *tdstest.ServerConn, m tds.Message) []byte {
		if m.Status&tds.StatusReset == 0 {
			<-release
		}
		return tds.Done{}.Append(nil, c.Version)
	}
	c, s := dialScripted(t, tdstest.Serve(map[tds.PacketType]tdstest.Answer{tds.PacketSQLBatch: late}))
	if err := c.Clean(context.Background()); err != nil {
		t.Fatal(err)
	}
	// The timer fires after the deadline that Clean had set.
	timer := time.AfterFunc(c.cleanTimeout+100*time.Millisecond, func() { close(release) })
	defer timer.Stop()
	batch := tds.SQLBatch{Text: "x"}.Append(nil, tds.V74)
	if _, err := c.Net.Write(tds.AppendMessage(nil, tds.PacketSQLBatch, 0, 0, 4096, batch)); err != nil {
		t.Fatal(err)
	}
	if _, err := tds.ReadMessage(c.Net, nil, 1<<10); err != nil {
		t.Error(err)
	}
	if n := len(received(s, tds.PacketSQLBatch)); n != 2 {
		t.Errorf("%d batches", n)
	}
}

// The cleanup batch contains exactly the statements that the server needs and accepts.
func TestCleaning(t *testing.T) {
	t.Parallel()
	recovery := []tds.Feature{{ID: tds.FeatureSessionRecovery}}
	const secrets = reseed + " " + closeKeys
	const all = setReadCommitted + " " + secrets + " " + endTransaction // the order matters: Babelfish refuses an isolation level after an expression
	for _, tc := range []struct {
		a    Answer
		want string
	}{
		{Answer{Database: "app1"}, all + " " + zeroContext + " USE [app1]"},
		{Answer{Database: "a]b"}, all + " " + zeroContext + " USE [a]]b]"},
		{Answer{Database: "app1", Features: recovery}, all},
		{Answer{}, all},
		{Answer{Database: "app1", Traits: Traits{Contextless: true}}, all + " USE [app1]"},
		{Answer{Traits: Traits{Uncounted: true}}, setReadCommitted + " " + secrets},
		{Answer{Traits: Traits{OneLevel: true, Keyless: true}}, reseed + " " + endTransaction},
		{Answer{Traits: Traits{Uncounted: true, OneLevel: true, Keyless: true, Seedless: true}}, noOpBatch},
	} {
		if got := tc.a.cleanupBatch(); got != tc.want {
			t.Errorf("%+v: %q, want %q", tc.a, got, tc.want)
		}
	}
}

// On servers whose reset may leave a transaction open, the transaction is ended after the setup
// statements.
func TestAfterReset(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		t    Traits
		want string
	}{
		{Traits{}, setReadCommitted},
		{Traits{Keeps: true}, setReadCommitted + " " + endTransaction},
		{Traits{Lasting: true}, setReadCommitted + " " + endTransaction},
		{Traits{Keeps: true, Uncounted: true}, setReadCommitted},
	} {
		if got := tc.t.AfterReset(setReadCommitted); got != tc.want {
			t.Errorf("%+v: %q, want %q", tc.t, got, tc.want)
		}
	}
}

// A session with state that survives resets is never reused.
func TestCleanRefusesWhatIsKept(t *testing.T) {
	t.Parallel()
	c, s := dialScripted(t, tdstest.WaitFor(never))
	c.Kept = true
	if err := c.Clean(context.Background()); !errors.Is(err, ErrKept) {
		t.Errorf("got %v", err)
	}
	if n := len(received(s, tds.PacketSQLBatch)); n != 0 {
		t.Errorf("%d batches", n)
	}
}

// Clean first reads the outstanding response. It then sends its batch with the transaction
// descriptor from that response.
func TestCleanReadsAnUnreadResponse(t *testing.T) {
	t.Parallel()
	const descriptor = 0x3300000001
	reset := tds.EnvChange{Type: tds.EnvResetConnection}.Append(nil)
	named := make(chan uint64, 1)
	c, _ := dialScripted(t, func(c *tdstest.ServerConn) error {
		begun := tds.EnvChange{Type: tds.EnvBeginTransaction, NewBytes: tds.TransactionBytes(descriptor)}.Append(nil)
		if _, err := c.Expect(tds.PacketSQLBatch); err != nil {
			return err
		}
		if err := c.Reply(tds.Done{}.Append(begun, c.Version)); err != nil {
			return err
		}
		m, err := c.Expect(tds.PacketSQLBatch)
		if err != nil {
			return err
		}
		h, _ := tds.DecodeAllHeaders(m.Payload, c.Version)
		named <- h.Transaction
		return c.Reply(tds.Done{}.Append(reset, c.Version))
	}, tdstest.WaitFor(never))
	begin := tds.SQLBatch{Text: "BEGIN TRANSACTION"}.Append(nil, c.Version)
	if _, err := c.Net.Write(tds.AppendMessage(nil, tds.PacketSQLBatch, 0, 0, 4096, begin)); err != nil {
		t.Fatal(err)
	}
	c.Session.Unread = true
	testwait.Until(t, "the response arrives", c.Readable)
	if !c.Alive() {
		t.Error("the connection counts as dead")
	}
	if err := c.Clean(t.Context()); err != nil {
		t.Fatal(err)
	}
	if got := <-named; got != descriptor || c.Session.Unread || c.Session.Transaction != 0 {
		t.Errorf("the cleaning named transaction %x, and left unread: %v, transaction %x", got, c.Session.Unread, c.Session.Transaction)
	}
}
