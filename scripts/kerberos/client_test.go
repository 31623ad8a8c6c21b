package kerberos

import (
	"crypto/tls"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/internal/testing/realmtest"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// hangTimeout is a generous timeout, whose only purpose is to turn a hang into a failure.
const hangTimeout = 3 * time.Minute

// user is an account with tickets.
type user struct {
	account string
	tickets *realmtest.Client
}

// newUser creates an account that has a ticket for the site's node.
func (s *site) newUser(t *testing.T, groups ...string) user {
	t.Helper()
	account := s.name("user")
	s.AddUser(t, account, groups...)
	return s.withNewTickets(t, account)
}

func (s *site) withNewTickets(t *testing.T, account string) user {
	t.Helper()
	u := user{account, s.Login(t, account)}
	_, err := u.tickets.Token(s.spn, realmtest.TokenOptions{}) // caches the ticket
	check(t, err)
	return u
}

// shortLifetime is the lifetime of a ticket that a test outlives. The node and the KDC are processes on the real
// clock, so it must exceed the longest stall of a single login.
const shortLifetime = 30 * time.Second

// shortTicket is a user whose ticket is still valid at validUntil, and has expired by expiredBy.
type shortTicket struct {
	user
	token                 []byte // an unused token with that ticket
	validUntil, expiredBy time.Time
}

// withShortTicket logs an existing account in, and gets it a short-lived ticket for the site's node.
func (s *site) withShortTicket(t *testing.T, account string) shortTicket {
	t.Helper()
	u := user{account, s.Login(t, account)}
	validUntil := time.Now().Add(shortLifetime - time.Second) // ticket times are in whole seconds
	token := s.token(t, u, realmtest.TokenOptions{Lifetime: shortLifetime})
	return shortTicket{u, token, validUntil, time.Now().Add(shortLifetime + time.Second)}
}

func (u user) loginName() string { return realmtest.LoginName(u.account) }

// client is a scripted client. Unlike a driver, it never reconnects or retries.
type client struct{ *tdstest.Client }

// connect logs in as a Windows client does: with SPNEGO, mutual authentication and a
// channel binding.
func (s *site) connect(u user) (client, error) {
	return s.connectWith(func(binding []byte) ([]byte, error) {
		return u.tickets.Token(s.spn, realmtest.TokenOptions{SPNEGO: true, Mutual: true, Binding: binding})
	})
}

// connectWith logs in with the token that the callback creates from the TLS channel binding.
func (s *site) connectWith(token func(binding []byte) ([]byte, error)) (client, error) {
	raw, err := tdstest.Dial(s.Addr(s.Ports.TDS))
	if err != nil {
		return client{}, err
	}
	c := client{raw}
	if err := c.logIn(token); err != nil {
		c.close()
		return client{}, err
	}
	return c, nil
}

func (c client) logIn(token func(binding []byte) ([]byte, error)) error {
	_ = c.Conn().SetDeadline(time.Now().Add(hangTimeout))
	hello := tds.PreLogin{Encryption: tds.EncryptOn}
	hello.Set(tds.OptVersion, tds.OptEncryption)
	if _, err := c.PreLogin(hello); err != nil {
		return err
	}
	if err := c.StartTLS(&tls.Config{InsecureSkipVerify: true}); err != nil {
		return err
	}
	sspi, err := token(realmtest.Binding(new(c.Conn().(*tls.Conn).ConnectionState())))
	if err != nil {
		return err
	}
	r, err := c.SendLogin(tds.Login7{
		Version: tds.V74, ServerName: nodeHost, Database: database, PacketSize: tds.DefaultPacketSize,
		OptionFlags2: tds.LoginIntegratedSecurity | tds.LoginODBC, SSPI: sspi,
	})
	if err == nil && len(r.Tokens) == 1 && r.Tokens[0].Kind == tds.TokenSSPI {
		r, err = c.Read()
	}
	if err := errors.Join(err, r.Err()); err != nil {
		return err
	}
	if _, ok := r.LoginAck(); !ok {
		return tdstest.ErrNoLoginAck
	}
	return nil
}

func (c client) close() {
	if c.Client != nil {
		_ = c.Close() // the node may already have closed the connection
	}
}

// checkIdentity sends a request, and checks the login name and the server that it reports.
func (c client) checkIdentity(login, server string) error {
	return c.checkIdentityAfter("", login, server)
}

// checkIdentityAfter is checkIdentity for a request that begins with other statements.
func (c client) checkIdentityAfter(statements, login, server string) error {
	_ = c.Conn().SetDeadline(time.Now().Add(hangTimeout))
	r, err := c.Query(statements + "\nPRINT CONCAT(SUSER_SNAME(), ' on ', @@SERVERNAME)")
	if err := errors.Join(err, r.Err()); err != nil {
		return err
	}
	want := login + " on " + server
	if infos := r.Infos(); len(infos) != 1 || infos[0].Text != want {
		return fmt.Errorf("wrong session: got %v, want %s", infos, want)
	}
	return nil
}

// checkLogin logs in, checks the login name of a request on the primary, and disconnects.
func (s *site) checkLogin(u user, login string) error {
	c, err := s.connect(u)
	if err != nil {
		return err
	}
	defer c.close()
	return c.checkIdentity(login, "primary")
}

// wantRefusal checks that a login got an error message that contains text.
func wantRefusal(t *testing.T, what string, err error, text string) {
	t.Helper()
	if e, ok := errors.AsType[*tds.ServerError](err); !ok || !strings.Contains(e.Text, text) {
		t.Errorf("%s: got %v, want an error message with %q", what, err, text)
	}
}
