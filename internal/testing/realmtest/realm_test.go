package realmtest

import (
	"crypto/tls"
	"errors"
	"strings"
	"testing"
)

// Other tests rely on the realm to reject invalid requests, so this test checks
// that it does.
func TestProgramsOfTheRealm(t *testing.T) {
	const spn = "MSSQLSvc/localhost:1433"
	r := Start(t)
	r.AddGroup(t, "staff")
	r.AddUser(t, "alice", "staff")
	r.AddService(t, "sql", spn)
	v := Verifier{Realm: r, Keytab: r.Keytab(t, "sql"), RequireBinding: true}
	alice := r.Login(t, "alice")
	state := &tls.ConnectionState{TLSUnique: []byte("this channel")}
	token := func(c *Client, o TokenOptions) []byte {
		t.Helper()
		b, err := c.Token(spn, o)
		check(t, err)
		return b
	}
	refused := func(what string, err error, reason string) {
		t.Helper()
		if err == nil || !strings.Contains(err.Error(), reason) {
			t.Errorf("%s: got %v, want %q", what, err, reason)
		}
	}

	for _, o := range []TokenOptions{{}, {Mutual: true}, {SPNEGO: true}, {SPNEGO: true, Mutual: true}} {
		o.Binding = Binding(state)
		login, reply, err := v.Verify(token(alice, o), state)
		if err != nil || login != `SLUICE\alice` || (len(reply) > 0) != o.Mutual {
			t.Errorf("%+v: login %q, reply of %d bytes, error %v", o, login, len(reply), err)
		}
	}
	if _, _, err := v.Verify(token(alice, TokenOptions{}), state); !errors.Is(err, ErrNoBinding) {
		t.Errorf("no binding: %v", err)
	}
	_, _, err := v.Verify(token(alice, TokenOptions{Binding: []byte("tls-unique:other")}), state)
	refused("wrong binding", err, "channel bindings")

	v.RequireBinding = false
	once := token(alice, TokenOptions{})
	_, _, err = v.Verify(once, nil)
	check(t, err)
	_, _, err = v.Verify(once, nil)
	refused("replay", err, "replay")

	if user, group := r.SID(t, "alice"), r.SID(t, "staff"); user == group {
		t.Errorf("both SIDs are %s", user)
	}
	fresh := r.Login(t, "alice")
	r.StopKDC()
	_, err = fresh.Token(spn, TokenOptions{})
	refused("stopped KDC", err, "Cannot contact any KDC")
	r.StartKDC(t)
	token(fresh, TokenOptions{})

	r.ChangeKey(t, "sql", "An0ther-password")
	_, _, err = v.Verify(token(r.Login(t, "alice"), TokenOptions{}), nil)
	refused("outdated keytab", err, "keytab")

	fresh = r.Login(t, "alice")
	r.Disable(t, "alice")
	_, err = fresh.Token(spn, TokenOptions{})
	refused("disabled account", err, "KDC policy rejects request")
}
