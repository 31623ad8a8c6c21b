package tdstest

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"

	"sluice.internal/sluice.git/tds"
)

// ErrScript means that a client sent a message that the script does not expect.
var ErrScript = errors.New("tdstest: client left the script")

// ServerConn is the server's end of one connection, as its script's steps see it.
type ServerConn struct {
	wire
	Number  int         // connection number, from 0
	Version tds.Version // TDS version of the login
	Login   tds.Login7  // set once LOGIN7 has been received
	Client  tds.PreLogin

	server    *Server
	loginOnly bool
}

func (c *ServerConn) run(script Script) error {
	for i, step := range script {
		if err := step(c); err != nil {
			return fmt.Errorf("connection %d, step %d: %w", c.Number, i, err)
		}
	}
	return nil
}

// Conn returns the connection that messages go over.
func (c *ServerConn) Conn() net.Conn { return c.conn }

// Receive reads and records the next message that the server's Filter does not handle.
func (c *ServerConn) Receive() (tds.Message, error) {
	for {
		m, err := c.read()
		handled := false
		if filter := c.server.filter.Load(); err == nil && filter != nil {
			handled, err = (*filter)(c, m)
		}
		if err != nil {
			return m, err
		}
		if !handled {
			c.server.record(Record{c.Number, m})
			return m, nil
		}
	}
}

// Expect reads the next message, which must be of the given type.
func (c *ServerConn) Expect(typ tds.PacketType) (tds.Message, error) {
	m, err := c.Receive()
	if err == nil && m.Type != typ {
		err = fmt.Errorf("%w: %v instead of %v", ErrScript, m.Type, typ)
	}
	if err != nil {
		err = fmt.Errorf("expect %v: %w", typ, err)
	}
	return m, err
}

// Reply sends tokens as one message.
func (c *ServerConn) Reply(tokens []byte) error { return c.send(tds.PacketReply, 0, tokens) }

// Handshake configures a scripted server's PRELOGIN response and TLS.
type Handshake struct {
	Encryption  tds.Encryption   // ENCRYPTION value of the PRELOGIN response
	Certificate *tls.Certificate // nil: no TLS
	TLS         *tls.Config      // if set, used instead of Certificate
	Strict      bool             // TLS starts before PRELOGIN, as in TDS 8.0
}

func (h Handshake) config() tds.ServerTLS {
	if h.TLS != nil {
		return tds.NewServerTLS(h.TLS)
	}
	return tds.NewServerTLS(&tls.Config{Certificates: []tls.Certificate{*h.Certificate}})
}

// Begin responds to PRELOGIN, starts TLS if negotiated, and reads LOGIN7. A later step
// must respond to the login: see LoginOK and LoginFail.
func Begin(h Handshake) Step {
	return func(c *ServerConn) error {
		if h.Strict {
			sec := tls.Server(c.raw, h.config().Strict)
			if err := sec.Handshake(); err != nil {
				return fmt.Errorf("strict TLS: %w", err)
			}
			c.conn = sec
		}
		m, err := c.Expect(tds.PacketPreLogin)
		if err != nil {
			return err
		}
		if c.Client, err = tds.DecodePreLogin(m.Payload); err != nil {
			return err
		}
		p := tds.PreLogin{Version: tds.ProductVersion{Major: 16, Build: 4000}, Encryption: h.Encryption, Instance: []byte{0}, FromServer: true}
		p.Set(tds.OptVersion, tds.OptEncryption, tds.OptInstance, tds.OptThreadID, tds.OptMARS)
		if c.Client.Has(tds.OptFedAuthRequired) {
			p.Set(tds.OptFedAuthRequired)
		}
		if err := c.Reply(p.Append(nil)); err != nil {
			return err
		}
		if !h.Strict && h.Encryption != tds.EncryptNotSupported {
			if err := c.startTLS(h.config().Wrapped); err != nil {
				return fmt.Errorf("TLS in PRELOGIN packets: %w", err)
			}
			c.loginOnly = h.Encryption == tds.EncryptOff
		}
		return c.receiveLogin()
	}
}

// startTLS runs a handshake inside PRELOGIN packets.
func (c *ServerConn) startTLS(cfg *tls.Config) error {
	shim := tds.NewServerHandshakeConn(c.raw, handshakeBudget)
	sec := tls.Server(shim, cfg)
	if err := sec.Handshake(); err != nil {
		return errors.Join(err, shim.Flush())
	}
	c.conn = sec
	return shim.Finish()
}

// receiveLogin reads LOGIN7. With login-only encryption, it then switches to plaintext.
// In that mode the LOGIN7 must fit in one packet, because later packets would not be
// encrypted.
func (c *ServerConn) receiveLogin() error {
	m, err := c.Expect(tds.PacketLogin7)
	if err != nil {
		return err
	}
	if c.loginOnly {
		c.conn = c.raw
	}
	if c.Login, err = tds.DecodeLogin7(m.Payload); err != nil {
		return err
	}
	c.Version = c.Login.Version
	return nil
}
