package login

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"net"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/actors/admission"
)

type openGate struct{}

func (openGate) Admit(admission.Kind, net.Conn, time.Time) error { return nil }
func (openGate) HungUp(net.Conn) bool                            { return false }

// Real handshakes show that the texts of crypto/tls are still recognized.
func TestMismatchNamesItsRemedy(t *testing.T) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	offer := &Offer{TLS: new(TLS), Gate: openGate{}, Handshaken: func(string) {}}
	offer.TLS.Set(&tls.Config{MinVersion: tls.VersionTLS12, Certificates: []tls.Certificate{{PrivateKey: key}}})
	for _, tc := range []struct {
		version, suite uint16
		want           string
	}{
		{tls.VersionTLS10, tls.TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA, `up to TLS 1.0. Update its driver or operating system, or accept weaker TLS with tls.min_version: "1.0"`},
		{tls.VersionTLS11, tls.TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA, `tls.min_version: "1.1"`},
		{tls.VersionTLS13, tls.TLS_AES_128_GCM_SHA256, "Enable TLS 1.2 in the client"},
		{tls.VersionTLS12, tls.TLS_RSA_WITH_AES_128_CBC_SHA, "allow TLS_RSA_WITH_AES_128_CBC_SHA in tls.ciphers, with an RSA certificate"},
		{tls.VersionTLS12, tls.TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA256, "with an ECDSA certificate"},
		{tls.VersionTLS12, tls.TLS_RSA_WITH_RC4_128_SHA, "client and server. Update the client's driver or operating system"},
	} {
		socket, peer := net.Pipe()
		refused := make(chan error)
		go func() {
			cfg := &tls.Config{ServerName: "node", MinVersion: tc.version, MaxVersion: tc.version, CipherSuites: []uint16{tc.suite}}
			refused <- errors.Join(tls.Client(peer, cfg).HandshakeContext(t.Context()), peer.Close())
		}()
		h := tlsHandshake{offer: offer, socket: socket}
		err := h.run(tls.Server(socket, offer.TLS.config.Load().Wrapped))
		_ = socket.Close()
		if <-refused == nil || !errors.Is(err, ErrTLSMismatch) || !strings.Contains(err.Error(), tc.want) || strings.Contains(err.Error(), "RC4") {
			t.Errorf("got %v, want %q", err, tc.want)
		}
	}
}
