package tdstest

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"

	"sluice.internal/sluice.git/tds"
)

// ErrNoLoginAck means that a login response has neither LOGINACK nor ERROR.
var ErrNoLoginAck = errors.New("tdstest: login response without LOGINACK")

// Client is one scripted connection to a server. Each method performs one step
// and nothing else. It is not safe for concurrent use, except that Attention may
// be called while another goroutine waits in Read.
type Client struct {
	wire
	// Version is the TDS version that LOGIN7 requests, and after the login the
	// negotiated version.
	Version tds.Version
	// Transaction is the descriptor that requests carry. Read keeps it up to
	// date.
	Transaction uint64
	// Login is the last login response.
	Login Response
	// Recovery, if not nil, enables session recovery.
	Recovery *Recovery

	server tds.Greeted
	closed bool
}

// ClientConfig holds the login settings for Connect.
type ClientConfig struct {
	Encryption tds.Encryption // PRELOGIN's ENCRYPTION
	TLS        *tls.Config    // if nil, any TLS handshake fails
	Strict     bool           // start TLS before PRELOGIN, as in TDS 8.0
	Login      tds.Login7     // a zero Version means 7.4, or 8.0 if Strict is set
}

// NewClient returns a client for a connection on which nothing has been sent yet.
func NewClient(c net.Conn) *Client {
	return &Client{wire: newWire(c), server: tds.Greeted{Conn: c}, Version: tds.V74}
}

// Dial connects over TCP.
func Dial(addr string) (*Client, error) {
	c, err := net.Dial("tcp", addr)
	if err != nil {
		return nil, err
	}
	return NewClient(c), nil
}

// Connect runs the handshake and logs in. The error of a login that the server
// refuses is a *tds.ServerError.
func (c *Client) Connect(cfg ClientConfig) error {
	h := tds.ClientHandshake{
		Encryption: cfg.Encryption, Strict: cfg.Strict, TLS: cfg.TLS, Budget: handshakeBudget, Product: tds.ProductVersion{Major: 1},
	}
	var err error
	if c.server, err = h.Greet(c.raw); err != nil {
		return err
	}
	l := cfg.Login
	if l.Version == 0 {
		l.Version = tds.V74
		if cfg.Strict {
			l.Version = tds.V80
		}
	}
	if c.Login, err = c.SendLogin(l); err != nil {
		return err
	}
	if err := c.Login.Err(); err != nil {
		return err
	}
	ack, ok := c.Login.LoginAck()
	if !ok {
		return ErrNoLoginAck
	}
	c.Version = ack.Version
	return nil
}

// PreLogin sends a PRELOGIN and reads the response.
func (c *Client) PreLogin(p tds.PreLogin) (tds.PreLogin, error) {
	if err := c.send(tds.PacketPreLogin, 0, p.Append(nil)); err != nil {
		return tds.PreLogin{}, fmt.Errorf("prelogin: %w", err)
	}
	m, err := c.read()
	if err != nil {
		return tds.PreLogin{}, fmt.Errorf("prelogin: %w", err)
	}
	return tds.DecodePreLogin(m.Payload)
}

// StartTLS runs a TLS handshake inside PRELOGIN packets.
func (c *Client) StartTLS(cfg *tls.Config) error {
	h := tds.ClientHandshake{TLS: cfg, Budget: handshakeBudget}
	sec, err := h.StartTLS(c.raw)
	if err == nil {
		c.conn, c.server.Conn = sec, sec
	}
	return err
}

// SendLogin sends a LOGIN7 and reads the response.
func (c *Client) SendLogin(l tds.Login7) (Response, error) {
	c.Version = l.Version
	if c.Recovery != nil {
		l.Features = append(slices.Clone(l.Features), c.Recovery.feature())
	}
	if err := c.server.SendLogin(&l); err != nil {
		return Response{}, fmt.Errorf("login: %w", err)
	}
	c.conn = c.server.Conn
	r, err := c.Read()
	if _, ok := r.LoginAck(); ok && err == nil && c.Recovery != nil {
		err = c.Recovery.begin(r)
	}
	return r, err
}

// Send sends one message as it is given.
func (c *Client) Send(typ tds.PacketType, status tds.Status, payload []byte) error {
	return c.send(typ, status, payload)
}

// Batch sends a SQLBatch; status may carry a reset bit.
func (c *Client) Batch(text string, status tds.Status) error {
	b := tds.SQLBatch{Headers: tds.AllHeaders{Transaction: c.Transaction}, Text: text}
	return c.send(tds.PacketSQLBatch, status, b.Append(nil, c.Version))
}

// RPC sends a request for a procedure; params are its encoded parameters.
func (c *Client) RPC(h tds.RPCHeader, params []byte, status tds.Status) error {
	b := tds.AppendAllHeaders(nil, c.Transaction, c.Version)
	return c.send(tds.PacketRPC, status, append(h.Append(b), params...))
}

// TransMgr sends a transaction-manager request.
func (c *Client) TransMgr(t tds.TransMgr) error {
	t.Headers.Transaction = c.Transaction
	return c.send(tds.PacketTransMgr, 0, t.Append(nil, c.Version))
}

// Attention asks the server to cancel the current request.
func (c *Client) Attention() error {
	_, err := c.conn.Write(tds.AppendAttention(nil))
	return err
}

// Read reads one message from the server.
func (c *Client) Read() (Response, error) {
	m, err := c.read()
	if err != nil {
		return Response{}, err
	}
	r, err := ParseResponse(m, c.Version)
	c.applyChanges(r)
	if err == nil && c.Recovery != nil && c.Recovery.begun {
		err = c.Recovery.recordResponse(r)
	}
	return r, err
}

// Query sends a batch and reads its response.
func (c *Client) Query(text string) (Response, error) {
	if err := c.Batch(text, 0); err != nil {
		return Response{}, err
	}
	return c.Read()
}

// applyChanges applies the changes that a response reports to the client's state.
func (c *Client) applyChanges(r Response) {
	for _, t := range r.Tokens {
		if t.Kind != tds.TokenEnvChange {
			continue
		}
		e, err := tds.DecodeEnvChange(t.Body)
		if err != nil {
			continue
		}
		switch e.Type {
		case tds.EnvBeginTransaction, tds.EnvEnlistDTC:
			c.Transaction = e.Descriptor()
		case tds.EnvCommitTransaction, tds.EnvRollbackTransaction, tds.EnvDefectDTC, tds.EnvTransactionEnded, tds.EnvResetConnection:
			c.Transaction = 0
		case tds.EnvPacketSize:
			if n, err := strconv.Atoi(e.New); err == nil {
				c.packetSize = n
			}
		}
	}
}

// Conn returns the connection that carries the messages, which uses TLS if that was negotiated.
func (c *Client) Conn() net.Conn {
	if p, ok := c.conn.(*tds.PacketConn); ok {
		return p.Conn
	}
	return c.conn
}

// Close closes the connection without sending anything.
func (c *Client) Close() error {
	if c.closed {
		return nil
	}
	c.closed = true
	return c.raw.Close()
}
