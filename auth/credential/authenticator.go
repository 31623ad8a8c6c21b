package credential

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"time"

	"sluice.internal/sluice.git/tds"
)

// Identity identifies the user behind a client connection.
type Identity struct {
	// Name is the login name for routes, users and the console. It contains @ or a backslash, or
	// is empty if the credential does not reveal it.
	Name string
	// Alias is the name of a Windows account as SQL Server spells it, DOMAIN\user, or empty.
	Alias string
	// Foreign means that Alias comes from a domain other than the node's, which could assert any alias.
	Foreign bool
	// Key is equal for two clients only if a server gives them the same permissions. It begins with
	// the name of the scheme, contains no secret, and is the same on all nodes.
	Key    string
	Groups []string
}

// Login is the result of an authentication.
type Login struct {
	Identity   Identity
	Credential Credential
	// Proof is empty if the authenticator has verified the identity. Otherwise it is a hash of the
	// credential, and the identity is only a claim, like the name that comes with a password: the
	// client gets nothing until a server has accepted a credential with this Proof.
	Proof string
	// EndsSessions means that a server may end a session when the credential that opened it expires.
	// In session pooling, the client then gets only a connection that lasts as long as its own
	// credential.
	EndsSessions bool
}

// Authenticator handles the logins of one scheme. It is safe for concurrent use.
type Authenticator interface {
	// Authenticate runs on the client's own goroutine, before routing. ctx ends at the login timeout.
	// It returns nil and no error, without having sent anything, for a login that it does not handle.
	// The client sees the text of an *Error.
	Authenticate(ctx context.Context, c *Client) (*Login, error)
}

// Client is a client that has sent its LOGIN7.
type Client struct {
	Login *tds.Login7 // read-only, and without a user name
	Conn  net.Conn    // its deadline is the login timeout
	// TLS is nil unless the whole connection is encrypted.
	TLS *tls.ConnectionState
	// Destination returns where the login would be routed if it had no user name.
	Destination func() (Destination, error)
}

// Destination is a bucket whose server can be asked for a challenge.
type Destination struct {
	Bucket, Server string
	// Probe starts a server login with credential c, within the bucket's limits. The credential must
	// abort the login with ErrProbed; Probe then returns nil.
	Probe func(ctx context.Context, c Credential) error
}

// Send sends the client a message with the given tokens.
func (c *Client) Send(tokens []byte) error {
	_, err := c.Conn.Write(tds.AppendMessage(nil, tds.PacketReply, 0, 0, tds.DefaultPacketSize, tokens))
	return err
}

// Receive returns the payload of the client's next message, which must have the given type and at
// most limit bytes. If wait is not 0, it replaces the rest of the login timeout.
func (c *Client) Receive(typ tds.PacketType, limit int, wait time.Duration) ([]byte, error) {
	if wait > 0 {
		_ = c.Conn.SetDeadline(time.Now().Add(wait))
	}
	m, err := tds.ReadMessage(c.Conn, nil, limit)
	if err != nil {
		return nil, err
	}
	if m.Type != typ {
		return nil, fmt.Errorf("%w: %v instead of %v", tds.ErrProtocol, m.Type, typ)
	}
	return m.Payload, nil
}
