// Package credential separates a client's identity from the credential that opens its server connections.
//
//   - An [Authenticator] reads a client's login messages, and returns an [Identity] and a
//     [Credential]. There is one for each scheme, in the scheme's own package.
//   - The Identity decides routing, limits and which connections the client shares.
//   - The Credential logs in to a server, and may expire.
//   - A [Holder] stands for an identity in the pool key, and has its newest credential.
//
// The pooling code uses only these types, and knows no scheme.
package credential

import (
	"context"
	"crypto/tls"
	"time"

	"sluice.internal/sluice.git/tds"
)

// Credential opens server connections. It is immutable and safe for concurrent use. Formatting it
// must not reveal its secret.
type Credential interface {
	// Expires returns when the credential stops being valid; the zero time means never. Connections
	// that it has opened are retired shortly before, unless the credential is LoginOnly.
	Expires() time.Time
	// Federated reports whether PRELOGIN must announce federated authentication.
	Federated() bool
	// Begin fills in the LOGIN7 for one connection. The argument l is a shallow copy, so its slices
	// must be replaced, not modified. Begin runs on the dialing goroutine, and may block until ctx
	// ends. The Exchange is nil if the server's response needs no processing.
	Begin(ctx context.Context, to Server, l *tds.Login7) (Exchange, error)
}

// LoginOnly is a Credential that servers check only at the login, so its connections outlive it.
type LoginOnly interface {
	Credential
	LoginOnly()
}

// Server is the other end of a connection that is ready for its LOGIN7.
type Server struct {
	Host     string // as configured, or as named by a redirect
	Port     int
	PreLogin tds.PreLogin
	// TLS is the state of the TLS connection that carries the LOGIN7; nil: there is none.
	TLS *tls.ConnectionState
	// Encrypted means that TLS covers the whole connection, not only the first packet of the login.
	Encrypted bool
	// Verified means that the server's certificate was validated.
	Verified bool
}

// Exchange handles the steps of one login that follow the LOGIN7.
type Exchange interface {
	// Challenge handles the body of an SSPI or FEDAUTHINFO token, whether it arrives in a message of
	// its own or with the LOGINACK. It returns the payload of the reply, or nil to send none.
	Challenge(t tds.Token, body []byte) (reply []byte, err error)
	// Accepted is called when the server has accepted the login without redirecting it, with the
	// features that the server acknowledged. An error closes the connection.
	Accepted(features []tds.Feature) error
}

// Expired reports whether c is no longer valid.
func Expired(c Credential, now time.Time) bool {
	at := c.Expires()
	return !at.IsZero() && !now.Before(at)
}

// maxMargin is how long before its credential expires a connection is retired, so that a request
// which starts at the last moment can finish.
const maxMargin = time.Minute

// RetireAt returns when to retire a connection, given when it was opened and when its credential
// expires. The result is normally maxMargin before the expiry. The margin is at most a quarter of
// the time between the two arguments. Otherwise a nearly expired credential would need a new
// connection for each request.
func RetireAt(opened, expires time.Time) time.Time {
	return expires.Add(-min(maxMargin, max(expires.Sub(opened), 0)/4))
}

// Password is the credential of a SQL login. The LOGIN7 already has the user name and password.
type Password struct{}

// Expires implements Credential.
func (Password) Expires() time.Time { return time.Time{} }

// Federated implements Credential.
func (Password) Federated() bool { return false }

// Begin implements Credential.
func (Password) Begin(context.Context, Server, *tds.Login7) (Exchange, error) { return nil, nil }

type contextKey struct{}

// NewContext returns a context whose dials log in with c.
func NewContext(ctx context.Context, c Credential) context.Context {
	return context.WithValue(ctx, contextKey{}, c)
}

// FromContext returns the credential that NewContext stored in ctx, or nil.
func FromContext(ctx context.Context) Credential {
	c, _ := ctx.Value(contextKey{}).(Credential)
	return c
}
