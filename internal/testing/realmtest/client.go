package realmtest

import (
	"testing"
	"time"
)

// Client is a user who has logged in to the realm.
type Client struct {
	// Cache is the path of the user's credential cache.
	Cache string

	realm *Realm
}

// Login gets a ticket-granting ticket for 10 hours, in a new credential cache.
func (r *Realm) Login(t testing.TB, account string) *Client {
	t.Helper()
	c := &Client{Cache: r.newPath(".ccache"), realm: r}
	r.run(t, Password+"\n", "kinit", "-c", "FILE:"+c.Cache, Principal(account))
	return c
}

// Env returns the variables that make a program act as this user.
func (c *Client) Env() []string { return append(c.realm.Env(), "KRB5CCNAME=FILE:"+c.Cache) }

// TokenOptions select the form of a client's token.
type TokenOptions struct {
	SPNEGO  bool   // wrap the token, as SqlClient does
	Mutual  bool   // ask for an AP-REP, as JDBC does
	Binding []byte // application data of the channel binding; see Binding
	// Lifetime, in whole seconds, limits the validity of a newly requested service
	// ticket. A short-lived ticket-granting ticket cannot be used instead: Samba
	// refuses one in its last two minutes.
	Lifetime time.Duration
}

// Token returns the SSPI field of a LOGIN7, made by MIT's GSS-API. The service ticket
// is cached, so only the first call for an SPN needs the KDC.
func (c *Client) Token(spn string, o TokenOptions) ([]byte, error) {
	response, err := c.realm.gss.call(gssRequest{
		Cache: c.Cache, SPN: spn + "@" + Name, SPNEGO: o.SPNEGO, Mutual: o.Mutual, Binding: o.Binding, Seconds: int(o.Lifetime / time.Second),
	})
	return response.Token, err
}
