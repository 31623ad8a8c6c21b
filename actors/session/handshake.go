package session

import (
	"crypto/tls"
	"errors"
	"net"
	"os"
	"time"

	"sluice.internal/sluice.git/actors/admission"
	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/actors/session/internal/login"
	"sluice.internal/sluice.git/actors/session/internal/stack"
	"sluice.internal/sluice.git/actors/session/mars"
	"sluice.internal/sluice.git/actors/session/resident"
	"sluice.internal/sluice.git/auth/credential"
	"sluice.internal/sluice.git/internal/netio/rawio"
	"sluice.internal/sluice.git/internal/refusal"
)

// runHandshake reads from the client up to its LOGIN7, and passes that to the actor. A new goroutine takes
// over from then on, because the TLS handshake has grown this one's stack.
func (s *Session) runHandshake(socket net.Conn) {
	stack.ForHandshake()
	srv, conn := s.srv, s.conn
	gate := &client.LoginGate{Conn: conn}
	offer := login.Offer{
		Product: srv.Product, Encryption: srv.Encryption, Strict: srv.Strict, MARS: srv.limits().offersMARS(),
		TLS: &srv.tls, Balancers: srv.Balancers, Handshaken: srv.countHandshake, LoopMark: srv.LoopMark, Gate: gate,
	}
	if r := srv.Routing.Load(); r != nil {
		offer.FedAuth, offer.PreferTLS12 = r.FedAuth, r.PreferTLS12
		if r.ForcedEncryption != nil {
			offer.Forced, offer.Required = r.ForcedEncryption.Anywhere, r.ForcedEncryption.Everywhere
		}
	}
	hello, err := offer.Handshake(socket, conn.Born().Add(srv.limits().loginTimeout))
	gate.EndHandshake(err == nil)
	greeting := client.Greeting{Login: hello.Login, From: hello.From, AsksMARS: hello.AsksMARS, Security: hello.Security}
	if err != nil {
		conn.Greeted(greeting)
		if hello.Login != nil {
			conn.Wire.Fatal(conn.Error(refusal.EncryptionRequired, nil, ""))
		}
		conn.Wire.CountFailedHandshake(login.FailureReason(err), err)
		conn.Close(bucket.Unused, err)
		return
	}
	if tcp, ok := socket.(*net.TCPConn); ok && srv.KeepAlive.Enable {
		_ = tcp.SetKeepAliveConfig(srv.KeepAlive) // the next read reports a broken connection
	}
	conn.Host().Links.Prepare(socket)
	var identified *credential.Login
	refused, err := admitUnencrypted(conn, &hello, socket, srv.limits().loginTimeout)
	if refused == nil && err == nil {
		identified, err = s.authenticate(&hello)
		refused = refusalOfLogin(err)
	}
	if err != nil && refused == nil {
		conn.Greeted(greeting)
		conn.Wire.CountFailedHandshake(login.FailureReason(err), err)
		conn.Close(bucket.Unused, err)
		return
	}
	if identified != nil {
		greeting.Security |= resident.Identified
	}
	if hello.MARS {
		greeting.Lane = mars.New(rawio.Unwrap(hello.Conn), (*marsClient)(s), &srv.MARS)
		greeting.Stream = greeting.Lane
	} else if hello.Encrypted {
		greeting.Stream = hello.Conn
	}
	if srv.AddressAsHost {
		from := socket.RemoteAddr()
		if hello.From != nil {
			from = hello.From
		}
		hello.Login.HostName, _, _ = net.SplitHostPort(from.String())
	}
	conn.Greeted(greeting)
	if s.ref.Tell(loginReceived{login: hello.Login, claimedUser: hello.Claimed, certificate: hello.Certificate, identified: identified, refused: refused}) != nil {
		conn.Close(bucket.Unused, errors.New("the node is shutting down"))
		return
	}
	conn.StartReading()
}

// admitUnencrypted waits in the admission queue for a login that had no TLS handshake. It returns a refusal
// after 80% of the login timeout, so that the client is still there to read the error.
func admitUnencrypted(conn *client.Conn, hello *login.Hello, socket net.Conn, timeout time.Duration) (refused, err error) {
	if hello.Admitted {
		return nil, nil
	}
	gate := client.LoginGate{Conn: conn, Unencrypted: true}
	err = gate.Admit(admission.Login, socket, conn.Born().Add(timeout*4/5))
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return client.ShortOfCPU(conn.Age()), nil
	}
	return nil, err
}

func (s *Server) countHandshake(version string) {
	if s.Metrics.Handshakes != nil {
		s.Metrics.Handshakes(version).Inc()
	}
}

// SetTLS makes the node offer encryption to clients that connect from now on. Versions, ciphers
// and certificates are those of cfg.
func (s *Server) SetTLS(cfg *tls.Config) { s.tls.Set(cfg) }

// TLS returns what clients of TDS 8.0 are offered, nil if there is no encryption.
func (s *Server) TLS() *tls.Config { return s.tls.Strict() }

// Trusts reports whether a peer is one of the Balancers, which may send a PROXY protocol header.
func (s *Server) Trusts(peer net.Addr) bool { return login.Trusts(s.Balancers, peer) }
