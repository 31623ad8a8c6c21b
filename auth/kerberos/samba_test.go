package kerberos

import (
	"errors"
	"slices"
	"testing"
	"time"

	"sluice.internal/sluice.git/auth/credential"
	"sluice.internal/sluice.git/internal/testing/realmtest"
	"sluice.internal/sluice.git/tds"
)

// TestProgramSamba has Samba as the KDC, and MIT's GSS-API as the clients and the server.
func TestProgramSamba(t *testing.T) {
	t.Parallel()
	r, ctx := realmtest.Start(t), t.Context()
	r.AddGroup(t, "sales")
	r.AddUser(t, "alice", "sales")
	r.AddUser(t, "admin")
	r.MarkSensitive(t, "admin")
	r.AddService(t, "node", nodeSPN)
	r.AddService(t, "sql1", sql1SPN)
	r.AddService(t, "other", otherSPN)
	r.AllowDelegation(t, "node", sql1SPN)
	k, err := LoadKeytab(r.Keytab(t, "node"), "")
	wantCause(t, err, "")
	options := Options{Keytab: k, KDCs: []string{r.KDC}} // without ReverifyAfter, no ticket is reused
	node, acceptor := NewAccount(options), NewAcceptor()
	server := realmtest.Verifier{Realm: r, Keytab: r.Keytab(t, "sql1"), RequireBinding: true}

	accept := func(c *realmtest.Client, o realmtest.TokenOptions) (*Client, error) {
		token, err := c.Token(nodeSPN, o)
		wantCause(t, err, "")
		user, reply, err := acceptor.Accept(k, token, encrypted, time.Now())
		if err == nil && (reply != nil) != o.Mutual {
			t.Errorf("%+v: the reply is %x", o, reply)
		}
		return user, err
	}
	connect := func(c credential.Credential, host, want string) error {
		x, l, err := begin(ctx, c, host)
		if err != nil {
			return err
		}
		got, reply, err := server.Verify(l.SSPI, encrypted.TLS)
		if err != nil || got != realmtest.LoginName(want) {
			t.Fatalf("the server sees %q (%v), want %s", got, err, want)
		}
		_, err = x.Challenge(tds.TokenSSPI, reply)
		return errors.Join(err, x.Accepted(nil))
	}

	client := r.Login(t, "alice")
	var alice *Client
	for _, o := range []realmtest.TokenOptions{{}, {Mutual: true}, {SPNEGO: true, Mutual: true, Binding: []byte(bound)}} {
		alice, err = accept(client, o)
		wantCause(t, err, "")
		if alice.Name != realmtest.Principal("alice") || alice.SID != r.SID(t, "alice") || !slices.Contains(alice.Groups, r.SID(t, "sales")) {
			t.Errorf("accepted %s %s %v", alice.Name, alice.SID, alice.Groups)
		}
	}
	_, err = accept(client, realmtest.TokenOptions{Binding: []byte(bound + "!")})
	wantCause(t, err, WrongBinding)

	wantCause(t, connect(initiator{node, alice}, "sql1", "alice"), "")
	wantCause(t, connect(node.Credential(), "sql1", "node"), "")
	wantCause(t, connect(initiator{node, alice}, "other", ""), NoDelegation)
	wantCause(t, connect(initiator{node, alice}, "unknown", ""), WrongSPN)

	wantCause(t, errors.Join(node.CheckKeytab(ctx), node.CheckOwnSPN(ctx, ""), node.CheckOwnSPN(ctx, nodeSPN), node.CheckDelegation(ctx, sql1SPN)), "")
	wantCause(t, node.CheckDelegation(ctx, otherSPN), NoDelegation)
	wantCause(t, node.CheckOwnSPN(ctx, sql1SPN), ForeignTicket)

	admin, err := accept(r.Login(t, "admin"), realmtest.TokenOptions{})
	wantCause(t, err, "")
	wantCause(t, admin.delegable(), Sensitive)

	r.RemoveFromGroup(t, "alice", "sales")
	if later, err := accept(r.Login(t, "alice"), realmtest.TokenOptions{}); err != nil || later.Key == alice.Key {
		t.Errorf("after the loss of a group: %v, or the same key", err)
	}
	r.Disable(t, "alice")
	wantCause(t, connect(initiator{node, alice}, "sql1", ""), Disabled)

	r.ChangeKey(t, "node", "An0ther-password!")
	node.Update(options)
	wantCause(t, node.CheckKeytab(ctx), OutdatedKeytab)
	r.StopKDC()
	node.Update(options)
	wantCause(t, node.CheckKeytab(ctx), KDCUnreachable)
}
