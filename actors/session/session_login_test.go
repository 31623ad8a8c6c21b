package session

import (
	"bytes"
	"slices"
	"testing"
	"time"

	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// sspiStep sends one SSPI message of a multi-step login.
func sspiStep(blob string) tdstest.Step {
	return func(c *tdstest.ServerConn) error { return c.Reply(tds.AppendSSPI(nil, []byte(blob))) }
}

func integrated() tds.Login7 {
	return tds.Login7{
		Version: tds.V74, OptionFlags2: tds.LoginIntegratedSecurity, SSPI: []byte("negotiate"), Database: "db",
		Features: []tds.Feature{{ID: tds.FeatureSessionRecovery}, {ID: tds.FeatureUTF8Support, Data: []byte{1}}},
	}
}

// sendPreLogin sends a PRELOGIN.
func sendPreLogin(t *testing.T, c *tdstest.Client, options ...tds.PreLoginOption) {
	t.Helper()
	p := tds.PreLogin{Encryption: tds.EncryptNotSupported, FedAuthRequired: 1}
	p.Set(append(options, tds.OptVersion, tds.OptEncryption)...)
	if _, err := c.PreLogin(p); err != nil {
		t.Fatal(err)
	}
}

// sspi returns the SSPI data of one response in a multi-step login.
func sspi(t *testing.T, r tdstest.Response, err error) string {
	t.Helper()
	if err != nil || len(r.Tokens) != 1 || r.Tokens[0].Kind != tds.TokenSSPI {
		t.Fatalf("got %+v, %v", r, err)
	}
	return string(r.Tokens[0].Body)
}

func TestRelayedLogin(t *testing.T) {
	t.Parallel()
	s := newServer(t, tdstest.Script{
		plainBegin(), sspiStep("challenge"), tdstest.Expect(tds.PacketSSPI, nil), sspiStep("more"),
		tdstest.Expect(tds.PacketSSPI, nil), tdstest.LoginOK(), loop(interruptible(cancelInTwoMessages)),
	})
	n := startNode(t, s.Addr(), nil)
	for round := 1; round <= 2; round++ {
		c := n.dial()
		sendPreLogin(t, c)
		r, err := c.SendLogin(integrated())
		if got := sspi(t, r, err); got != "challenge" {
			t.Errorf("got %q", got)
		}
		if err := c.Send(tds.PacketSSPI, 0, []byte("response")); err != nil {
			t.Fatal(err)
		}
		r, err = c.Read()
		if got := sspi(t, r, err); got != "more" {
			t.Errorf("got %q", got)
		}
		// Send an SSPI message that spans several packets.
		if err := c.Send(tds.PacketSSPI, 0, bytes.Repeat([]byte{7}, 9000)); err != nil {
			t.Fatal(err)
		}
		r, err = c.Read()
		if _, ok := r.LoginAck(); err != nil || !ok {
			t.Fatalf("got %+v, %v", r, err)
		}
		for range 2 {
			query(t, c, "SELECT n")
		}
		startSlow(t, s, c)
		if err := c.Attention(); err != nil {
			t.Fatal(err)
		}
		readDoneStatuses(t, c, 2)
		n.awaitGauges(1, 0, 1)
		l, err := tds.DecodeLogin7(received(s, tds.PacketLogin7)[round-1].Message.Payload)
		if err != nil || string(l.SSPI) != "negotiate" || len(l.Features) != 1 {
			t.Errorf("the server got %v, %v", l, err)
		}
		if legs := received(s, tds.PacketSSPI); len(legs) != 2*round || string(legs[2*round-2].Message.Payload) != "response" || len(legs[2*round-1].Message.Payload) != 9000 {
			t.Errorf("the server got %d legs", len(legs))
		}
		_ = c.Close()
		n.awaitGauges(0, 0, 0) // the connection is never pooled
		eventually(t, "the server's connection ends", func() bool { return s.Open() == 0 })
	}
}

func TestRelayedLoginRefused(t *testing.T) {
	t.Parallel()
	words := tds.ServerError{Number: 18452, State: 1, Class: 14, Text: "Login failed. The login is from an untrusted domain.", Server: "sql1"}
	s := newServer(t, tdstest.Script{plainBegin(), sspiStep("challenge"), tdstest.Expect(tds.PacketSSPI, nil), tdstest.LoginFail(words)})
	n := startNode(t, s.Addr(), nil)
	c := n.dial()
	sendPreLogin(t, c)
	r, err := c.SendLogin(integrated())
	sspi(t, r, err)
	if err := c.Send(tds.PacketSSPI, 0, []byte("response")); err != nil {
		t.Fatal(err)
	}
	r, err = c.Read()
	if err != nil || len(r.Errors()) != 1 || r.Errors()[0].Text != words.Text || r.Errors()[0].Server != "sql1" {
		t.Errorf("got %v, %v", r.Errors(), err)
	}
	expectClosed(t, c)
	n.awaitGauges(0, 0, 0)
}

func TestRelayedLoginFails(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		name   string
		script tdstest.Script
		number int32
	}{
		{"nobody answers", tdstest.Script{tdstest.Hangup}, 50003},
		{"hangs up after the login", tdstest.Script{plainBegin(), tdstest.Hangup}, 50003},
		{"noise", tdstest.Script{plainBegin(), tdstest.Send([]byte{1, 2, 3})}, 50003},
	} {
		t.Run(tc.name, func(t *testing.T) {
			s := newServer(t, tc.script)
			n := startNode(t, s.Addr(), nil)
			c := n.dial()
			sendPreLogin(t, c)
			r, err := c.SendLogin(integrated())
			if err != nil || !slices.Equal(errorNumbers(r), []int32{tc.number}) {
				t.Fatalf("got %v, %v", errorNumbers(r), err)
			}
			expectClosed(t, c)
			n.awaitGauges(0, 0, 0)
		})
	}
}

// A login that exceeds the limit on round trips is terminated.
func TestRelayedLoginIsBounded(t *testing.T) {
	t.Parallel()
	s := newServer(t, tdstest.Script{plainBegin(), func(c *tdstest.ServerConn) error {
		for {
			if err := sspiStep("again")(c); err != nil {
				return ignoreDisconnect(err)
			}
			if _, err := c.Expect(tds.PacketSSPI); err != nil {
				return ignoreDisconnect(err)
			}
		}
	}})
	n := startNode(t, s.Addr(), nil)
	c := n.dial()
	sendPreLogin(t, c)
	r, err := c.SendLogin(integrated())
	for legs := 1; ; legs++ {
		if err != nil || legs > maxLoginLegs+1 {
			t.Fatalf("leg %d: %v", legs, err)
		}
		if len(r.Errors()) > 0 {
			if r.Errors()[0].Number != 50015 {
				t.Errorf("got %v", r.Errors()[0])
			}
			break
		}
		if err := c.Send(tds.PacketSSPI, 0, []byte("response")); err != nil {
			t.Fatal(err)
		}
		r, err = c.Read()
	}
	_ = s.Wait(1)
	n.awaitGauges(0, 0, 0)
}

// The client disconnects at each stage of the login. The slot is freed once the connection closes.
func TestRelayedLoginClientVanishes(t *testing.T) {
	t.Parallel()
	stall := tdstest.WaitFor(nil)
	for _, tc := range []struct {
		name   string
		script tdstest.Script
		wait   tds.PacketType // the last message that the server has received when the client disconnects
	}{
		{"while dialling", tdstest.Script{tdstest.Expect(tds.PacketPreLogin, nil), stall}, tds.PacketPreLogin},
		{"while the server thinks", tdstest.Script{plainBegin(), stall}, tds.PacketLogin7},
	} {
		t.Run(tc.name, virtual(func(t *testing.T) {
			const timeout = 300 * time.Millisecond
			s := newServer(t, tc.script)
			n := startNode(t, s.Addr(), func(o *setup) {
				abortsSilentServers(o)
				o.target.ConnectTimeout = timeout
			})
			c := n.dial()
			sendPreLogin(t, c)
			l := integrated()
			if err := c.Send(tds.PacketLogin7, 0, l.Append(nil)); err != nil {
				t.Fatal(err)
			}
			eventually(t, "the stage is reached", func() bool { return len(received(s, tc.wait)) > 0 })
			_ = c.Close()
			n.awaitGauges(0, 0, 0)
			n.awaitNoClients()
		}))
	}
}

func TestRelayedLoginKilled(t *testing.T) {
	t.Parallel()
	s := newServer(t, tdstest.Script{plainBegin(), sspiStep("challenge"), loop(answerAll)})
	n := startNode(t, s.Addr(), nil)
	c := n.dial()
	sendPreLogin(t, c)
	r, err := c.SendLogin(integrated())
	sspi(t, r, err)
	n.srv.KillAll(refusal.Killed)
	expectClosed(t, c)
	n.awaitGauges(0, 0, 0)
}

// A drain during a login takes effect after the login.
func TestRelayedLoginDrained(t *testing.T) {
	t.Parallel()
	s := newServer(t, tdstest.Script{plainBegin(), sspiStep("challenge"), tdstest.Expect(tds.PacketSSPI, nil), tdstest.LoginOK(), loop(answerAll)})
	n := startNode(t, s.Addr(), nil)
	c := n.dial()
	sendPreLogin(t, c)
	r, err := c.SendLogin(integrated())
	sspi(t, r, err)
	n.srv.Drain()
	if err := c.Send(tds.PacketSSPI, 0, []byte("response")); err != nil {
		t.Fatal(err)
	}
	r, err = c.Read()
	if _, ok := r.LoginAck(); err != nil || !ok {
		t.Fatalf("got %+v, %v", r, err)
	}
	expectClosed(t, c)
	n.awaitGauges(0, 0, 0)
}

// The FEDAUTH echo bit must reflect the server's PRELOGIN response, not the node's.
func TestFederatedLogin(t *testing.T) {
	t.Parallel()
	s := newServer(t, tdstest.Script{plainBegin(), tdstest.LoginOK(), loop(answerAll)})
	n := startNode(t, s.Addr(), nil)
	c := n.dial()
	sendPreLogin(t, c, tds.OptFedAuthRequired)
	l := tds.Login7{Version: tds.V74, Features: []tds.Feature{{ID: tds.FeatureFedAuth, Data: []byte{0x03, 1, 2, 3}}}}
	if r, err := c.SendLogin(l); err != nil || r.Err() != nil {
		t.Fatalf("%v, %v", r.Err(), err)
	}
	got, err := tds.DecodeLogin7(received(s, tds.PacketLogin7)[0].Message.Payload)
	data, _ := got.Feature(tds.FeatureFedAuth)
	if err != nil || !bytes.Equal(data, []byte{0x02, 1, 2, 3}) {
		t.Errorf("the server got %v, %v", data, err)
	}
	query(t, c, "SELECT n")
}
