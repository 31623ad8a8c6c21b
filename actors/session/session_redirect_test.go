package session

import (
	"bytes"
	"cmp"
	"net/netip"
	"slices"
	"testing"
	"time"

	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

func redirectTo(s *tdstest.Server) tdstest.Step {
	to := netip.MustParseAddrPort(s.Addr())
	return tdstest.LoginOK(tds.EnvChange{Type: tds.EnvRouting, Routing: tds.Routing{Server: to.Addr().String(), Port: to.Port()}}.Append(nil))
}

// A login with a Kerberos ticket of the default MaxTokenSize follows a redirect in the same slot.
func TestRelayedLoginFollowsRedirects(t *testing.T) {
	t.Parallel()
	last := newServer(t, tdstest.Script{plainBegin(), tdstest.LoginOK(), loop(answerAll)})
	first := newServer(t, tdstest.Script{plainBegin(), redirectTo(last), loop(answerAll)})
	n := startNode(t, first.Addr(), func(o *setup) { o.limit = 1 })
	c, l := n.dial(), integrated()
	l.SSPI = bytes.Repeat([]byte{7}, 48000)
	sendPreLogin(t, c)
	if r, err := c.SendLogin(l); err != nil || r.Err() != nil {
		t.Fatal(err, r.Err())
	}
	query(t, c, "SELECT n")
	got, err := tds.DecodeLogin7(received(last, tds.PacketLogin7)[0].Message.Payload)
	if err != nil || !bytes.Equal(got.SSPI, l.SSPI) || len(received(last, tds.PacketSQLBatch)) != 1 {
		t.Errorf("the second server got a ticket of %d bytes, %v", len(got.SSPI), err)
	}
	_ = c.Close()
	n.awaitGauges(0, 0, 0)
	eventually(t, "both connections end", func() bool { return first.Open()+last.Open() == 0 })
}

// A client may take longer than the login timeout for its token, and is asked for it only once.
func TestSlowTokenFollowsRedirects(t *testing.T) { inVirtualTime(t, testSlowTokenFollowsRedirects) }

func testSlowTokenFollowsRedirects(t *testing.T) {
	ask := func(c *tdstest.ServerConn) error {
		return c.Reply([]byte{byte(tds.TokenFedAuthInfo), 4, 0, 0, 0, 0, 0, 0, 0})
	}
	token := tdstest.Expect(tds.PacketFedAuthToken, nil)
	last := newServer(t, tdstest.Script{plainBegin(), ask, token, tdstest.LoginOK(), loop(answerAll)})
	first := newServer(t, tdstest.Script{plainBegin(), ask, token, redirectTo(last)})
	const timeout = 500 * time.Millisecond
	c := startNode(t, first.Addr(), func(o *setup) { o.loginTimeout = timeout }).dial()
	p := tds.PreLogin{Encryption: tds.EncryptNotSupported}
	p.Set(tds.OptVersion, tds.OptEncryption, tds.OptFedAuthRequired)
	if _, err := c.PreLogin(p); err != nil {
		t.Fatal(err)
	}
	r, err := c.SendLogin(tds.Login7{Version: tds.V74, Features: []tds.Feature{{ID: tds.FeatureFedAuth, Data: []byte{4, 3}}}})
	if err := cmp.Or(err, r.Err()); err != nil {
		t.Fatal(err)
	}
	pause(timeout * 5 / 4)
	sent := bytes.Repeat([]byte{9}, 6000)
	if err := c.Send(tds.PacketFedAuthToken, 0, sent); err != nil {
		t.Fatal(err)
	}
	r, err = c.Read()
	if _, ok := r.LoginAck(); err != nil || !ok {
		t.Fatalf("got %+v, %v", r, err)
	}
	query(t, c, "SELECT n")
	if got := received(last, tds.PacketFedAuthToken); len(got) != 1 || !bytes.Equal(got[0].Message.Payload, sent) {
		t.Errorf("the second server got %d tokens", len(got))
	}
}

// ntlmLogin answers a challenge, and returns the client and the response that it then gets.
func ntlmLogin(t *testing.T, n *node, serverName string) (*tdstest.Client, tdstest.Response) {
	t.Helper()
	c, l := n.dial(), integrated()
	l.ServerName = serverName
	sendPreLogin(t, c)
	r, err := c.SendLogin(l)
	sspi(t, r, err)
	if err := c.Send(tds.PacketSSPI, 0, []byte("response")); err != nil {
		t.Fatal(err)
	}
	if r, err = c.Read(); err != nil {
		t.Fatal(err)
	}
	return c, r
}

// An NTLM response is valid only for the server that sent the challenge, so the client logs in
// again. It is never given the second server's address.
func TestRedirectedNTLMLoginIsRepeated(t *testing.T) {
	t.Parallel()
	for name, back := range map[string]*tds.Routing{"tcp:sluice.example,14330": {Server: "sluice.example", Port: 14330}, "sluice.example": nil} {
		t.Run(name, func(t *testing.T) {
			response := tdstest.Expect(tds.PacketSSPI, nil)
			last := newServer(t, tdstest.Script{plainBegin(), sspiStep("second"), response, tdstest.LoginOK(), loop(answerAll)})
			first := newServer(t, tdstest.Script{plainBegin(), sspiStep("first"), response, redirectTo(last)})
			n := startNode(t, first.Addr(), func(o *setup) { o.limit = 1 })
			_, r := ntlmLogin(t, n, name)
			e := r.EnvChanges(tds.EnvRouting)
			routed := len(e) > 0
			if routed != (back != nil) || routed && (len(e) > 1 || e[0].Routing != *back || r.Err() != nil) || !routed && !slices.Equal(errorNumbers(r), []int32{50003}) {
				t.Errorf("got routing %+v and errors %v", e, errorNumbers(r))
			}
			n.awaitGauges(0, 0, 0)

			c, r := ntlmLogin(t, n, name)
			if r.Err() != nil {
				t.Fatal(r.Err())
			}
			query(t, c, "SELECT n")
			if a, b := len(received(first, tds.PacketLogin7)), len(received(last, tds.PacketSQLBatch)); a != 1 || b != 1 {
				t.Errorf("%d logins at the first server and %d batches at the second", a, b)
			}
		})
	}
}

func TestRememberedRedirectIsForgottenAfterAFailure(t *testing.T) {
	t.Parallel()
	response := tdstest.Expect(tds.PacketSSPI, nil)
	last := newServer(t, tdstest.Script{plainBegin(), sspiStep("second"), response})
	first := newServer(t, tdstest.Script{plainBegin(), sspiStep("first"), response, redirectTo(last)})
	n := startNode(t, first.Addr(), nil)
	for range 3 {
		ntlmLogin(t, n, "sluice.example,1433")
		n.awaitGauges(0, 0, 0)
	}
	if a, b := len(received(first, tds.PacketLogin7)), len(received(last, tds.PacketLogin7)); a != 2 || b != 1 {
		t.Errorf("%d logins at the first server and %d at the second, want 2 and 1", a, b)
	}
}
