package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"time"

	"sluice.internal/sluice.git/scripts/internal/loop"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/smp"
)

// login holds a benchmark client's login fields.
type login struct {
	user, password, database string
}

// conn is a TDS client with just enough of the protocol to keep its own cost out
// of the figures: it sends pre-encoded requests and parses only the headers and the
// final DONE of a response.
type conn struct {
	net    net.Conn
	reader *tds.PacketReader
	mux    *smp.Mux // nil without MARS; otherwise, net is one of its streams
}

const (
	protocol   = tds.V74
	packetSize = tds.DefaultPacketSize
	// idleReadSize is the buffer of a client that only ever reads responses to logins
	// and to SELECT 1, in bytes.
	idleReadSize = packetSize
	// readSize is the buffer of a client that reads large results: twice the largest packet.
	readSize = 2 * (tds.MaxPacketSize + 1)
)

// batch returns the bytes of a SQL batch.
func batch(text string) []byte {
	return tds.AppendMessage(nil, tds.PacketSQLBatch, 0, 0, packetSize, tds.SQLBatch{Text: text}.Append(nil, protocol))
}

var selectOne = batch("SELECT 1")

// dial connects to address and logs in. It sets the connection's deadline to the hang timeout.
func dial(ctx context.Context, address string, l login, encrypt bool, bufferSize int) (*conn, error) {
	return dialAs(ctx, address, l, dialOptions{encrypt: encrypt}, bufferSize)
}

// dialOptions holds a client's protocol options.
type dialOptions struct {
	encrypt bool
	mars    bool // request MARS, as drivers do with MultipleActiveResultSets
}

func dialAs(ctx context.Context, address string, l login, m dialOptions, bufferSize int) (*conn, error) {
	var d net.Dialer
	raw, err := d.DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	c := &conn{net: raw}
	c.setTimeout(hangTimeout)
	if err := c.open(l, m, bufferSize); err != nil {
		raw.Close()
		return nil, err
	}
	return c, nil
}

// hangTimeout is how far a measurement block may overrun before its target counts as hung.
const hangTimeout = 15 * time.Second

func (c *conn) open(l login, m dialOptions, bufferSize int) error {
	h := tds.ClientHandshake{Product: tds.ProductVersion{Major: 16}, Encryption: tds.EncryptNotSupported, Budget: handshakeBudget, MARS: m.mars}
	if m.encrypt {
		// The target has a self-signed certificate, and is on loopback.
		h.Encryption, h.TLS = tds.EncryptOn, &tls.Config{InsecureSkipVerify: true}
	}
	server, err := h.Greet(c.net)
	if err != nil {
		return fmt.Errorf("before the login: %w", err)
	}
	c.net = server.Conn
	c.reader = tds.NewPacketReader(c.net, bufferSize)
	if err := c.login(l); err != nil || !m.mars {
		return err
	}
	if server.Server.MARS == 0 {
		return errNoMARS
	}
	c.mux = smp.New(c.net, smp.Client, 0)
	stream, err := c.mux.Open()
	if err != nil {
		return err
	}
	c.net, c.reader = stream, tds.NewPacketReader(stream, bufferSize)
	return nil
}

// errNoMARS means that the node is too old for MARS, or has it disabled.
var errNoMARS = errors.New("MARS is declined")

// handshakeBudget bounds the TLS handshake of either side in bytes.
const handshakeBudget = 64 << 10

// errRefused means that the server responded with an error.
var errRefused = errors.New("the server answered with an error")

func (c *conn) login(l login) error {
	m := tds.Login7{
		Version: protocol, PacketSize: packetSize,
		OptionFlags1: tds.LoginUseDB | tds.LoginInitDBFatal | tds.LoginSetLang, OptionFlags2: tds.LoginODBC,
		HostName: "bench", AppName: "bench", UserName: l.user, Password: l.password, Database: l.database,
	}
	if _, err := c.net.Write(tds.AppendMessage(nil, tds.PacketLogin7, 0, 0, packetSize, m.Append(nil))); err != nil {
		return err
	}
	h, p, err := c.reader.Next()
	if err != nil {
		return fmt.Errorf("login: %w", err)
	}
	if !h.EOM() {
		return errors.New("login: the answer has several packets")
	}
	for rest := p[tds.HeaderSize:]; len(rest) > 0; {
		var token tds.Token
		var body []byte
		if token, body, rest, err = tds.NextToken(rest, protocol); err != nil {
			return fmt.Errorf("login: %w", err)
		}
		switch token {
		case tds.TokenLoginAck:
			return nil
		case tds.TokenError:
			refused, err := tds.DecodeServerError(body, protocol)
			if err != nil {
				return err
			}
			return fmt.Errorf("login: %w", refused)
		}
	}
	return errors.New("login: neither accepted nor refused")
}

// exec sends a pre-encoded request, reads the whole response and returns its size in
// bytes, headers included. A response that reports an error, or that does not
// begin with a result set, is an error.
func (c *conn) exec(request []byte) (size int64, err error) {
	if _, err := c.net.Write(request); err != nil {
		return 0, err
	}
	for {
		h, p, err := c.reader.Next()
		if err != nil {
			return size, err
		}
		payload := p[tds.HeaderSize:]
		if size == 0 && (len(payload) == 0 || tds.Token(payload[0]) != tds.TokenColMetadata) {
			return 0, fmt.Errorf("%w: %x", errRefused, payload[:min(len(payload), 64)])
		}
		split := size > 0 && len(payload) < tds.MaxDone // the last DONE may lie across two packets
		size += int64(len(p))
		if !h.EOM() {
			continue
		}
		d, ok := tds.FinalDone(payload, protocol)
		if !ok && !split || d.Status&(tds.DoneError|tds.DoneServerError) != 0 {
			return size, errRefused
		}
		return size, nil
	}
}

// repeat sends a request in a closed loop.
func (c *conn) repeat(ctx context.Context, limits loop.Config, request []byte) (loop.Result, error) {
	limits.Clients = 1
	return loop.Repeat(ctx, limits, func(int) error { _, err := c.exec(request); return err })
}

// setTimeout sets the connection's deadline to d from now.
func (c *conn) setTimeout(d time.Duration) { _ = c.net.SetDeadline(time.Now().Add(d)) }

func (c *conn) close() {
	_ = c.net.Close()
	if c.mux != nil {
		_ = c.mux.Close()
	}
}
