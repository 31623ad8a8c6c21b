package tds

import (
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
)

var (
	// ErrProtocol means that a peer sent an unexpected or invalid message.
	ErrProtocol = errors.New("tds: protocol error")
	// ErrNoAgreement means that client and server have incompatible encryption settings.
	ErrNoAgreement = errors.New("tds: no encryption that both sides accept")
	// ErrStrictOff means that a client began with TLS, as TDS 8.0 does, and the
	// server does not offer that.
	ErrStrictOff = errors.New("tds: TDS 8.0 is not enabled here")
	// ErrLoop means that a proxy has connected to itself; see ClientHandshake.LoopMark.
	ErrLoop = errors.New("tds: the server is the proxy itself")
)

// TLSError is a TLS handshake that failed.
type TLSError struct{ Err error }

func (e *TLSError) Error() string { return "TLS handshake: " + e.Err.Error() }
func (e *TLSError) Unwrap() error { return e.Err }

// alpn is the ALPN protocol name of TDS 8.0 (MS-TDS 2.1).
const alpn = "tds/8.0"

// ServerTLS holds a server's configurations for the two ways in which TDS uses TLS.
type ServerTLS struct {
	Strict  *tls.Config // TLS precedes all TDS messages (TDS 8.0); nil: not offered
	Wrapped *tls.Config // the handshake travels in PRELOGIN packets
}

// NewServerTLS takes the certificate and the versions from cfg; it sets the
// other options as TDS requires.
func NewServerTLS(cfg *tls.Config) ServerTLS {
	strict := cfg.Clone()
	// Drivers expect each packet in one TLS record, but by default Go starts with small
	// records.
	strict.DynamicRecordSizingDisabled = true
	strict.NextProtos = []string{alpn}
	wrapped := strict.Clone()
	wrapped.NextProtos = nil
	// TLS 1.3 sends session tickets after the handshake, which no client
	// expects inside or outside of PRELOGIN packets.
	wrapped.MaxVersion = tls.VersionTLS12
	wrapped.SessionTicketsDisabled = true
	return ServerTLS{Strict: strict, Wrapped: wrapped}
}

// ServerHandshake configures the server's side of the handshake that precedes LOGIN7.
type ServerHandshake struct {
	Product ProductVersion
	Offer   Offer
	TLS     ServerTLS
	Budget  int  // maximum bytes that a client may send during a TLS handshake
	Nonce   bool // whether a client that sends a nonce gets one
	MARS    bool // whether a client that asks for MARS gets it
	// LoopMark identifies a proxy's own connections; see ClientHandshake.LoopMark.
	LoopMark uint32

	// FedAuth reports whether to announce federated authentication in the PRELOGIN response. The
	// function is called only if the client has announced support too. If FedAuth is nil or returns
	// false, some drivers fall back to another kind of login.
	FedAuth func() bool
	// Forced reports whether OfferOptional acts as OfferFull. It is called only for a client that would encrypt nothing
	// but its login, and may be nil.
	Forced func() bool
	// Required reports whether OfferOptional acts as OfferRequired. It is called only for a client whose PRELOGIN offers
	// no TLS, and may be nil.
	Required func() bool
	// BeforeTLS may delay the server's first step toward a TLS handshake, or end the exchange with an
	// error. That step is the PRELOGIN response or, in TDS 8.0, the handshake itself. It may be nil.
	BeforeTLS func() error
	// Shake runs a TLS handshake; nil means tls.Conn.Handshake.
	Shake func(*tls.Conn) error
}

// Greeting is the result of a handshake with a client, whose next message is LOGIN7.
type Greeting struct {
	Asked     PreLogin  // the client's PRELOGIN; zero if the client began with its LOGIN7
	Conn      net.Conn  // carries the traffic after the login
	Login     io.Reader // the reader for the LOGIN7
	Encrypted bool      // Conn is TLS
	MARS      bool      // traffic after the login response uses the frames of package smp
}

// Greet runs the server's side of the handshake, and stops before the client's LOGIN7. The client's
// first byte shows how it begins:
//   - with TLS, in TDS 8.0
//   - with PRELOGIN, in TDS 7.x
//   - directly with LOGIN7, as jTDS does unless it encrypts
//
// If PRELOGIN finds no encryption that both sides accept, Greet still sends its response, and
// returns ErrNoAgreement. The Greeting remains usable in case the client continues in plaintext.
func (h *ServerHandshake) Greet(conn net.Conn) (Greeting, error) {
	var head [HeaderSize]byte
	if _, err := io.ReadFull(conn, head[:]); err != nil {
		return Greeting{Conn: conn}, err
	}
	return h.GreetFrom(head, conn)
}

// GreetFrom is Greet for a client whose first bytes have been read.
func (h *ServerHandshake) GreetFrom(head [HeaderSize]byte, conn net.Conn) (Greeting, error) {
	g := Greeting{Conn: conn}
	from := &prefixConn{Conn: conn, prefix: head[:]}
	g.Login = from
	switch {
	case head[0] == recordTypeHandshake:
		if h.TLS.Strict == nil {
			return g, ErrStrictOff
		}
		if err := h.beforeTLS(); err != nil {
			return g, err
		}
		below := NewStrictHandshakeConn(from, h.Budget)
		if err := h.startTLS(&g, below, below, h.TLS.Strict); err != nil {
			return g, err
		}
		err := h.preLogin(&g, g.Conn)
		return g, err
	case PacketType(head[0]) == PacketPreLogin:
		err := h.preLogin(&g, from)
		return g, err
	case PacketType(head[0]) != PacketLogin7:
		return g, fmt.Errorf("%w: the first byte is 0x%02x: neither PRELOGIN nor TLS", ErrProtocol, head[0])
	case h.Offer == OfferRequired:
		return g, fmt.Errorf("%w: the client logs in without PRELOGIN, which is unencrypted", ErrNoAgreement)
	}
	return g, nil
}

func (h *ServerHandshake) beforeTLS() error {
	if h.BeforeTLS == nil {
		return nil
	}
	return h.BeforeTLS()
}

// recordTypeHandshake is the first byte of a TLS ClientHello.
const recordTypeHandshake = 0x16

// preLogin reads PRELOGIN from a connection, responds, and starts the negotiated encryption.
func (h *ServerHandshake) preLogin(g *Greeting, from net.Conn) error {
	m, err := ReadMessage(from, nil, MaxPreLogin)
	if err != nil {
		return badMessage("PRELOGIN", err)
	}
	if m.Type != PacketPreLogin {
		return fmt.Errorf("%w: %v instead of PRELOGIN", ErrProtocol, m.Type)
	}
	if g.Asked, err = DecodePreLogin(m.Payload); err != nil {
		return fmt.Errorf("%w: %w", ErrProtocol, err)
	}
	answer, agreed := h.preLoginResponse(&g.Asked, g.Encrypted)
	g.MARS = answer.MARS != 0
	startsTLS := agreed && !g.Encrypted && answer.Encryption != EncryptNotSupported
	if startsTLS {
		if err := h.beforeTLS(); err != nil {
			return err
		}
	}
	if _, err := from.Write(AppendMessage(nil, PacketReply, 0, 0, DefaultPacketSize, answer.Append(nil))); err != nil {
		return err
	}
	g.Login = g.Conn // the bytes that were read ahead have been consumed
	switch {
	case !agreed:
		return fmt.Errorf("%w: the client asked for %d, the answer was %d", ErrNoAgreement, g.Asked.Encryption, answer.Encryption)
	case !startsTLS:
		return nil
	}
	plain := g.Conn
	shim := NewServerHandshakeConn(plain, h.Budget)
	if answer.Encryption != EncryptOff {
		return h.startTLS(g, shim, shim, h.TLS.Wrapped)
	}
	if err := h.startTLS(g, shim, NewRecordConn(shim), h.TLS.Wrapped); err != nil {
		return err
	}
	g.Login = NewFirstPacketReader(g.Conn, plain)
	g.Conn = plain
	g.Encrypted = false
	return nil
}

// preLoginResponse builds the response to a client's PRELOGIN. agreed is false if
// client and server cannot agree on encryption. If the server declines MARS, drivers
// work without it, and refuse a second open result by themselves.
func (h *ServerHandshake) preLoginResponse(asked *PreLogin, strict bool) (answer PreLogin, agreed bool) {
	answer = PreLogin{Version: h.Product, Instance: []byte{0}, FromServer: true}
	answer.Set(OptVersion, OptEncryption)
	// SQL Server returns only the options that the client has sent. Public recordings show it for MARS
	// (github.com/FreeTDS/freetds/issues/425), and for INSTOPT, THREADID and MARS
	// (github.com/AzureAD/microsoft-authentication-library-for-java/issues/391).
	for _, o := range [...]PreLoginOption{OptInstance, OptThreadID, OptMARS} {
		answer.Present[o] = asked.Has(o)
	}
	if h.LoopMark != 0 && asked.ThreadID == h.LoopMark {
		answer.ThreadID, answer.FromServer = ^h.LoopMark, false // invert the mark, because another server might echo THREADID
	}
	if asked.Has(OptFedAuthRequired) {
		answer.Set(OptFedAuthRequired)
		if asked.FedAuthRequired != 0 && h.FedAuth != nil && h.FedAuth() {
			answer.FedAuthRequired = 1
		}
	}
	if h.MARS && asked.MARS != 0 {
		answer.MARS = 1
	}
	if h.Nonce && asked.Has(OptNonce) {
		answer.Set(OptNonce)
		answer.Nonce = make([]byte, 32)
		_, _ = rand.Read(answer.Nonce) // never fails
	}
	if strict {
		// ENCRYPTION has no meaning in TDS 8.0, but some clients expect their own value back.
		answer.Encryption = EncryptOn
		if asked.Encryption == EncryptNotSupported {
			answer.Encryption = asked.Encryption
		}
		return answer, true
	}
	want := asked.Encryption
	if !asked.Has(OptEncryption) {
		want = EncryptNotSupported
	}
	answer.Encryption, agreed = AnswerEncryption(want, h.Offer)
	if answer.Encryption == EncryptOff && h.Forced != nil && h.Forced() {
		answer.Encryption, agreed = AnswerEncryption(want, OfferFull)
	} else if answer.Encryption == EncryptNotSupported && h.Required != nil && h.Required() {
		answer.Encryption, agreed = AnswerEncryption(want, OfferRequired)
	}
	return answer, agreed
}

// startTLS runs the server's TLS handshake, and switches g to the encrypted connection. TLS reads
// and writes through the connection "below", which is either shim itself or a wrapper around shim.
func (h *ServerHandshake) startTLS(g *Greeting, shim *HandshakeConn, below net.Conn, cfg *tls.Config) error {
	sec := tls.Server(below, cfg)
	shake := h.Shake
	if shake == nil {
		shake = (*tls.Conn).Handshake
	}
	if err := shake(sec); err != nil {
		_ = shim.Flush() // sends the TLS alert that explains the failure
		return &TLSError{err}
	}
	if err := shim.Finish(); err != nil {
		return err
	}
	g.Conn = sec
	g.Login = sec
	g.Encrypted = true
	return nil
}

// ReadLogin7 reads a client's LOGIN7 of at most limit bytes, into buf if it has
// room. The result does not alias buf.
func ReadLogin7(r io.Reader, buf []byte, limit int) (l Login7, err error) {
	m, err := ReadMessage(r, buf, limit)
	if err != nil {
		return l, badMessage("LOGIN7", err)
	}
	err = l.decodeMessage(&m)
	return l, err
}

// decodeMessage decodes m into l, and reports any failure as ErrProtocol.
//
// Decoding needs a large stack frame. As part of ReadLogin7, that frame would stay in use during
// the wait for a slow client. The runtime shrinks a goroutine's stack only if less than a quarter
// of the stack is in use.
func (l *Login7) decodeMessage(m *Message) (err error) {
	if m.Type != PacketLogin7 {
		return fmt.Errorf("%w: %v instead of LOGIN7", ErrProtocol, m.Type)
	}
	if *l, err = DecodeLogin7(m.Payload); err != nil {
		return fmt.Errorf("%w: %w", ErrProtocol, err)
	}
	return nil
}

// badMessage adds a message's name to the error from reading it. If the message was malformed or
// too long, the result also wraps ErrProtocol. The result for a connection failure does not.
func badMessage(what string, err error) error {
	for _, broken := range [...]error{ErrMessageTooLong, ErrPacketLength, ErrMixedMessage, ErrEmptyPacket, ErrShort} {
		if errors.Is(err, broken) {
			return fmt.Errorf("%w: %s: %w", ErrProtocol, what, err)
		}
	}
	return fmt.Errorf("%s: %w", what, err)
}

// prefixConn replays bytes that were already read for inspection.
type prefixConn struct {
	net.Conn
	prefix []byte
}

func (c *prefixConn) Read(b []byte) (int, error) {
	if len(c.prefix) > 0 {
		n := copy(b, c.prefix)
		c.prefix = c.prefix[n:]
		if len(c.prefix) == 0 {
			c.prefix = nil
		}
		return n, nil
	}
	return c.Conn.Read(b)
}

func (c *prefixConn) NetConn() net.Conn { return c.Conn }
