// Package login handles a client from its first byte to its LOGIN7. It admits or rejects the client by
// its certificate, its mapped credentials, and the limits of its user and address.
package login

import (
	"errors"
	"io"
	"net"
	"net/netip"
	"time"

	"sluice.internal/sluice.git/actors/admission"
	"sluice.internal/sluice.git/actors/session/resident"
	"sluice.internal/sluice.git/internal/netio/rawio"
	"sluice.internal/sluice.git/internal/stats/clienterrors"
	"sluice.internal/sluice.git/tds"
)

// A client that has not logged in must cost less than 64 KiB. crypto/tls holds up to 30 KiB of its
// input, and its goroutine's stack takes 8 KiB.
const (
	// maxHandshakeBytes bounds the bytes of a TLS handshake. A ClientHello has about 2 KB, and a
	// certificate with its chain up to 8 KB.
	maxHandshakeBytes = 16 << 10
)

// unencryptedLoginWait is how long the node waits for an unencrypted login from a client that was told
// to encrypt, so that it can reply with an error message.
const unencryptedLoginWait = time.Second

// Offer holds the protocol options that a node offers to clients.
type Offer struct {
	Product     tds.ProductVersion
	Encryption  tds.Offer   // applies to TDS 7.x clients
	Forced      func() bool // reports whether a server forces encryption; see tds.ServerHandshake
	Required    func() bool // reports whether every server does
	Strict      bool        // TDS 8.0 is accepted
	MARS        bool
	TLS         *TLS
	PreferTLS12 bool           // TLS 1.3 is only for clients that lack TLS 1.2
	FedAuth     func() bool    // reports whether to offer Entra ID; see tds.ServerHandshake
	LoopMark    uint32         // detects routing loops; see tds.ServerHandshake
	Balancers   []netip.Prefix // peers that may send a PROXY protocol header
	// Handshaken is called after each TLS handshake with its version, "" if it failed.
	Handshaken func(version string)
	Gate       Admitter
}

// Admitter keeps the node from spending CPU time on a login while it has none to spare, or after the client has left.
type Admitter interface {
	// Admit waits until the admission queue lets the client proceed.
	Admit(k admission.Kind, socket net.Conn, deadline time.Time) error
	// HungUp reports, without reading, whether the client has closed its connection.
	HungUp(socket net.Conn) bool
}

// Hello holds the data that a client has sent up to its login.
type Hello struct {
	Login       *tds.Login7  // has a user name only if the login authenticates by password
	Claimed     string       // the user name that came with SSPI or a token
	From        *net.TCPAddr // the client's address from a PROXY protocol header, or nil
	Conn        net.Conn     // carries the traffic after the login: the socket, or TLS over it
	Encrypted   bool         // Conn is TLS
	Admitted    bool         // the login was admitted before its TLS handshake
	AsksMARS    bool
	MARS        bool // MARS was negotiated
	Certificate *Certificate
	Security    resident.Security
}

// Handshake reads up to the client's LOGIN7. After an error, hello has the data received so far, and
// hello.Login is set only if the client sent its login unencrypted although encryption is required.
func (o *Offer) Handshake(socket net.Conn, deadline time.Time) (hello Hello, err error) {
	_ = socket.SetDeadline(deadline)
	var head [tds.HeaderSize]byte
	if head, hello.From, err = readFirstBytes(socket, o.Balancers); err != nil {
		return hello, err
	}
	shake := tlsHandshake{offer: o, socket: socket, deadline: deadline}
	greeted, err := o.greet(&shake, head, socket)
	hello.AsksMARS, hello.Certificate = greeted.Asked.MARS != 0, shake.certificate
	if errors.Is(err, tds.ErrNoAgreement) && o.Encryption != tds.OfferNone {
		_ = socket.SetReadDeadline(time.Now().Add(unencryptedLoginWait))
		hello.Login, _ = readLogin(greeted.Login, time.Now())
	}
	if err == nil {
		hello.Login, err = readLogin(greeted.Login, deadline)
	}
	if err != nil {
		return hello, shake.blameForcing(err)
	}
	hello.Admitted = shake.admitted
	hello.Claimed = dropUnverifiedName(hello.Login)
	hello.Conn = greeted.Conn
	hello.Encrypted = greeted.Encrypted
	hello.Security = shake.security
	if greeted.Encrypted {
		hello.Security |= resident.Encrypted
	}
	hello.MARS = greeted.MARS
	_ = socket.SetDeadline(time.Time{})
	return hello, nil
}

// greet exchanges PRELOGIN messages, and runs any TLS handshake. It is a separate function so that its variables are off
// the stack while the LOGIN7 is awaited, because the runtime shrinks only a stack that is little used.
func (o *Offer) greet(shake *tlsHandshake, head [tds.HeaderSize]byte, socket net.Conn) (tds.Greeting, error) {
	h := tds.ServerHandshake{Product: o.Product, Offer: o.Encryption, Budget: maxHandshakeBytes, Shake: shake.run, MARS: o.MARS, FedAuth: o.FedAuth, LoopMark: o.LoopMark}
	h.BeforeTLS = shake.offerTLS
	h.Forced, h.Required = shake.isForced, o.Required
	if t := o.TLS.config.Load(); t != nil {
		h.TLS = *t
	}
	if !o.Strict {
		h.TLS.Strict = nil
	}
	return h.GreetFrom(head, rawio.Wrap(socket))
}

// TimedOut is the FailureReason of clients that do not log in within the login timeout.
const TimedOut = "login_timeout"

// FailureReason names the reason of a failed handshake, for metrics and the log.
func FailureReason(err error) string {
	if ne := net.Error(nil); errors.As(err, &ne) && ne.Timeout() {
		return TimedOut
	}
	failed := (*tds.TLSError)(nil)
	switch {
	case errors.Is(err, errForcedTLS):
		return clienterrors.ForcedEncryption
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return "hung_up"
	case errors.As(err, &failed):
		return "tls"
	case errors.Is(err, tds.ErrStrictOff):
		return "strict_disabled"
	case errors.Is(err, tds.ErrNoAgreement):
		return "encryption"
	case errors.Is(err, tds.ErrProtocol):
		return "protocol"
	}
	return "network"
}
