package kerberos

import (
	"testing"
	"time"

	"sluice.internal/sluice.git/internal/testing/realmtest"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/scripts/rig"
)

const reverifyAfter = time.Second

// logInWithToken logs in with a token that was made in advance, and disconnects.
func (s *site) logInWithToken(token []byte) error {
	c, err := s.connectWith(func([]byte) ([]byte, error) { return token, nil })
	c.close()
	return err
}

func (s *site) token(t *testing.T, u user, o realmtest.TokenOptions) []byte {
	t.Helper()
	token, err := u.tickets.Token(s.spn, o)
	check(t, err)
	return token
}

// Bad tokens are refused although their account has a pooled connection.
func testBadTokens(t *testing.T, d *domain, mode string) {
	s := d.poolingSite(t, mode)
	s.start(t)
	u := s.newUser(t)
	token := s.token(t, u, realmtest.TokenOptions{})
	check(t, s.logInWithToken(token))
	wantRefusal(t, "a replay", s.logInWithToken(token), "already used")

	token = s.token(t, u, realmtest.TokenOptions{Binding: []byte("tls-unique:another connection")})
	wantRefusal(t, "a wrong binding", s.logInWithToken(token), "bound to another TLS connection")

	short := s.withShortTicket(t, u.account)
	testwait.Pause(t.Context(), time.Until(short.expiredBy))
	wantRefusal(t, "an expired ticket", s.logInWithToken(short.token), "expired")

	check(t, s.checkLogin(u, u.loginName()))
}

func testRequiredBinding(t *testing.T, d *domain, mode string) {
	s := d.poolingSite(t, mode)
	s.Settings["kerberos.require_channel_binding"] = true
	s.start(t)
	u := s.newUser(t)
	check(t, s.checkLogin(u, u.loginName()))
	wantRefusal(t, "no binding", s.logInWithToken(s.token(t, u, realmtest.TokenOptions{})), "kerberos.require_channel_binding")
}

func testRefusedAccounts(t *testing.T, d *domain, mode string) {
	s := d.poolingSite(t, mode)
	s.Settings["auth.reverify_after"] = reverifyAfter.String()
	s.start(t)
	disabled, sensitive, other := s.newUser(t), s.newUser(t), s.newUser(t)
	for _, u := range []user{disabled, sensitive, other} {
		check(t, s.checkLogin(u, u.loginName()))
	}

	d.Disable(t, disabled.account)
	d.MarkSensitive(t, sensitive.account)
	testwait.Pause(t.Context(), reverifyAfter)
	wantRefusal(t, "a disabled account's valid ticket", s.checkLogin(disabled, disabled.loginName()), "disabled")
	sensitive = s.withNewTickets(t, sensitive.account)
	wantRefusal(t, "a sensitive account", s.checkLogin(sensitive, sensitive.loginName()), "sensitive")
	check(t, s.checkLogin(other, other.loginName()))
}

// A server session keeps the groups of its login, so a user who has lost a group must
// not get a connection that is older than the change.
func testLostGroup(t *testing.T, d *domain, mode string) {
	s := d.poolingSite(t, mode)
	s.start(t)
	group := d.name("group")
	d.AddGroup(t, group)
	u := s.newUser(t, group)
	check(t, s.checkLogin(u, u.loginName()))

	d.RemoveFromGroup(t, u.account, group)
	const suffix = " after the change"
	s.suffix.Store(new(suffix))
	u = s.withNewTickets(t, u.account)
	for range 3 {
		check(t, s.checkLogin(u, u.loginName()+suffix))
	}
	if sessionsOf(s.primary, u.account) == 0 {
		t.Error("no older connection was in the pool, so the test proves nothing")
	}
}

// In mapped mode, the group is what grants access to the server login.
func testLostMappedGroup(t *testing.T, d *domain, mode string) {
	s := d.poolingSite(t, mode)
	group, app := d.name("group"), realmtest.LoginName(mappedAccount)
	d.AddGroup(t, group)
	s.Settings.Add(rig.Settings{
		"auth.mode": "mapped", "auth.users": []rig.Settings{{"group": d.SID(t, group), "backend_keytab_file": d.mappedKeytab}},
	})
	s.start(t)
	leaving, staying := s.newUser(t, group), s.newUser(t, group)
	check(t, s.checkLogin(leaving, app))

	d.RemoveFromGroup(t, leaving.account, group)
	leaving = s.withNewTickets(t, leaving.account)
	wantRefusal(t, "a former member", s.checkLogin(leaving, app), "auth.users")
	check(t, s.checkLogin(staying, app))
}
