package login

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/actors/admission"
	"sluice.internal/sluice.git/actors/session/resident"
	"sluice.internal/sluice.git/tds"
)

// In a connection storm, thousands of concurrent TLS handshakes would all finish late. So each waits
// for admission, and then for a handshake slot. It does so when its ClientHello arrives, so a silent
// client delays no other.

// handshakeSlotTimeout is how long a client may take for the rest of its handshake while it holds a
// handshake slot.
const handshakeSlotTimeout = 5 * time.Second

// TLS is a node's TLS configuration, which a reload can replace. The zero value offers no
// encryption.
type TLS struct {
	config atomic.Pointer[tds.ServerTLS]
	slots  atomic.Pointer[chan struct{}] // nil: unlimited
}

// LimitHandshakes sets the maximum number of concurrent handshakes; 0 means unlimited. Handshakes
// that already have or await a slot finish under the previous limit.
func (t *TLS) LimitHandshakes(limit int) {
	if limit <= 0 {
		t.slots.Store(nil)
	} else if old := t.slots.Load(); old == nil || cap(*old) != limit {
		slots := make(chan struct{}, limit)
		t.slots.Store(&slots)
	}
}

// Set replaces the configuration for clients that connect from now on.
func (t *TLS) Set(cfg *tls.Config) {
	config := tds.NewServerTLS(cfg)
	for _, c := range []*tls.Config{config.Strict, config.Wrapped} {
		tls12 := c.Clone()
		tls12.MaxVersion = tls.VersionTLS12
		c.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			h, ok := hello.Context().Value(handshakeKey{}).(*tlsHandshake)
			if !ok {
				return nil, nil
			}
			h.hello = summarizeHello(hello, c)
			if h.offer.PreferTLS12 && c.MinVersion <= tls.VersionTLS12 && slices.Contains(hello.SupportedVersions, tls.VersionTLS12) {
				return tls12, h.begin()
			}
			return nil, h.begin()
		}
	}
	t.config.Store(&config)
}

// Strict returns the configuration for clients of TDS 8.0, nil if there is no encryption.
func (t *TLS) Strict() *tls.Config {
	if config := t.config.Load(); config != nil {
		return config.Strict
	}
	return nil
}

type handshakeKey struct{}

// tlsHandshake is one client's TLS handshake.
type tlsHandshake struct {
	offer       *Offer
	socket      net.Conn
	deadline    time.Time // the login deadline
	admitted    bool
	answered    bool // the node has gone on to answer the ClientHello
	forced      bool // a server makes the client encrypt more than it has asked for
	hello       helloSummary
	slots       chan struct{} // the handshake semaphore, while acquired
	certificate *Certificate
	security    resident.Security
}

// offerTLS waits for admission before the node's first step toward TLS: the PRELOGIN response or, in TDS 8.0,
// the handshake itself.
func (h *tlsHandshake) offerTLS() error {
	return h.offer.Gate.Admit(admission.Connection, h.socket, h.deadline)
}

// begin waits for admission and for a handshake slot, after the ClientHello has arrived. It fails if the
// client has left by then.
func (h *tlsHandshake) begin() error {
	if err := h.offer.Gate.Admit(admission.Login, h.socket, h.deadline); err != nil {
		return err
	}
	h.admitted = true
	if err := h.acquireSlot(); err != nil {
		return err
	}
	if h.offer.Gate.HungUp(h.socket) {
		return io.EOF
	}
	h.answered = true
	return nil
}

func (h *tlsHandshake) acquireSlot() error {
	slots := h.offer.TLS.slots.Load()
	if slots == nil {
		return nil
	}
	select {
	case *slots <- struct{}{}:
	default:
		t := time.NewTimer(time.Until(h.deadline))
		defer t.Stop()
		select {
		case *slots <- struct{}{}:
		case <-t.C:
			return os.ErrDeadlineExceeded
		}
	}
	h.slots = *slots
	return h.socket.SetDeadline(time.Now().Add(min(time.Until(h.deadline), handshakeSlotTimeout)))
}

func (h *tlsHandshake) run(conn *tls.Conn) error {
	err := conn.HandshakeContext(context.WithValue(context.Background(), handshakeKey{}, h))
	if h.slots != nil {
		<-h.slots
		h.slots = nil
		_ = h.socket.SetDeadline(h.deadline)
	}
	version := ""
	if err == nil {
		state := conn.ConnectionState()
		h.security = resident.SecurityOf(&state)
		version = tls.VersionName(state.Version)
		if len(state.PeerCertificates) > 0 {
			h.certificate = certificateOf(state.PeerCertificates[0])
		}
	}
	h.offer.Handshaken(version)
	return h.hello.explain(err)
}
