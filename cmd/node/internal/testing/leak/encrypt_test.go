package leak

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"slices"
	"sync"
	"testing"
	"time"

	"sluice.internal/sluice.git/actors/backend"
	"sluice.internal/sluice.git/cmd/node/internal/node"
	"sluice.internal/sluice.git/cmd/node/internal/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// encryptingRelay accepts unencrypted connections on loopback, and connects each to a server with TLS.
// The oracle needs it because it records and renames the bytes of its connections.
type encryptingRelay struct {
	server    string
	handshake tds.ClientHandshake
}

// unencryptedAddr returns an address at which the server of a DSN accepts unencrypted connections.
func unencryptedAddr(t *testing.T, dsn *url.URL) string {
	t.Helper()
	c := nodetest.Config(configs.Bucket{ID: "external", Host: dsn.Hostname(), Port: 1, MaxConnections: 1})
	if c.BackendTLS = nodetest.ExternalTLS(dsn); c.BackendTLS.Mode == configs.BackendTLSOff {
		return dsn.Host
	}
	target, err := node.Target(c, c.Effective(c.Buckets[0]))
	if err != nil {
		t.Fatal(err)
	}
	r := encryptingRelay{dsn.Host, tds.ClientHandshake{
		Encryption: tds.EncryptOn, Strict: c.BackendTLS.Mode == configs.BackendTLSStrict, TLS: target.TLS,
		Budget: 1 << 20, Product: tds.ProductVersion{Major: 16},
	}}
	return serveLoopback(t, func(client net.Conn) {
		if err := r.serve(client); err != nil {
			t.Logf("encrypted connection to %s: %v", dsn.Host, err)
		}
	})
}

func (r encryptingRelay) serve(client net.Conn) error {
	g, err := (&tds.ServerHandshake{Offer: tds.OfferNone, Product: tds.ProductVersion{Major: 16}}).Greet(client)
	if err != nil {
		return err
	}
	login, err := tds.ReadLogin7(g.Login, nil, 1<<20)
	if err != nil {
		return err
	}
	address := r.server
	login.ServerName, _, _ = net.SplitHostPort(address) // Azure's gateway selects the server by this name
	for range 5 {
		to, err := r.connect(client, address, &login)
		if to == nil {
			return err
		}
		address = backend.Redirect(&login, to)
	}
	return errors.New("too many redirects")
}

// connect logs in. It returns the server's redirect, or else relays until the server has closed.
func (r encryptingRelay) connect(client net.Conn, address string, login *tds.Login7) (*tds.Routing, error) {
	raw, err := net.DialTimeout("tcp", address, responseTimeout)
	if err != nil {
		return nil, err
	}
	defer raw.Close()
	_ = raw.SetDeadline(time.Now().Add(responseTimeout))
	h := r.handshake
	if h.TLS = h.TLS.Clone(); h.TLS.ServerName == "" {
		h.TLS.ServerName, _, _ = net.SplitHostPort(address)
	}
	g, err := h.Greet(raw)
	if err == nil {
		err = g.SendLogin(login)
	}
	if err != nil {
		return nil, err
	}
	m, err := tds.ReadMessage(g.Conn, nil, 1<<20)
	if err != nil {
		return nil, err
	}
	response, err := tdstest.ParseResponse(m, login.Version)
	if err != nil {
		return nil, fmt.Errorf("login response: %w", err)
	}
	if routes := slices.Concat(response.EnvChanges(tds.EnvRouting), response.EnvChanges(tds.EnvEnhancedRouting)); len(routes) > 0 {
		return &routes[0].Routing, nil
	}
	_ = raw.SetDeadline(time.Time{})
	var requests sync.WaitGroup
	defer requests.Wait()
	defer client.Close()
	requests.Go(func() {
		copyPackets(g.Conn.(*tds.PacketConn).Conn, client)
		_ = raw.(*net.TCPConn).CloseWrite()
		_ = raw.SetReadDeadline(time.Now().Add(responseTimeout))
	})
	// A failure from here on ends the connection, which the oracle notices.
	_, _ = client.Write(tds.AppendMessage(nil, m.Type, 0, m.SPID, tds.DefaultPacketSize, m.Payload))
	_, _ = io.Copy(client, g.Conn)
	_, _ = io.Copy(io.Discard, g.Conn)
	return nil, nil
}

// copyPackets writes each packet in a TLS record of its own, as SQL Server requires. It also forwards
// a truncated packet.
func copyPackets(to *tls.Conn, from io.Reader) {
	for packet := make([]byte, 1<<16); ; {
		n, err := io.ReadFull(from, packet[:tds.HeaderSize])
		if h, invalid := tds.ParseHeader(packet[:n]); invalid == nil {
			n, err = io.ReadFull(from, packet[n:h.Length])
			n += tds.HeaderSize
		}
		if _, failed := to.Write(packet[:n]); failed != nil || err != nil {
			return
		}
	}
}

// serveLoopback calls serve for each connection to the returned address, until the test ends.
func serveLoopback(t *testing.T, serve func(net.Conn)) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var wg sync.WaitGroup
	t.Cleanup(func() { l.Close(); wg.Wait() })
	wg.Go(func() {
		for {
			client, err := l.Accept()
			if err != nil {
				return
			}
			wg.Go(func() {
				defer client.Close()
				serve(client)
			})
		}
	})
	return l.Addr().String()
}

func TestEncryptingRelay(t *testing.T) {
	certFile, keyFile := nodetest.CertificateFiles(t)
	otherCert, _ := nodetest.CertificateFiles(t)
	cert, err := tls.LoadX509KeyPair(certFile, keyFile)
	if err != nil {
		t.Fatal(err)
	}
	o := sandbox.Options{Encryption: sandbox.EncryptionRequired, Certificate: &cert}
	replica := nodetest.Server(t, o)
	o.ReadOnlyRouting = replica.Addr().String()
	gateway := nodetest.Server(t, o).Addr().String()
	for query, accepted := range map[string]bool{
		"encrypt=on": true,
		"encrypt=on&certname=localhost&cert=" + url.QueryEscape(certFile):     true,
		"encrypt=strict&certname=localhost&cert=" + url.QueryEscape(certFile): true,
		"encrypt=on&certname=localhost&cert=" + url.QueryEscape(otherCert):    false,
	} {
		before := replica.Stats().TotalLogins
		s := side{addr: unencryptedAddr(t, &url.URL{Host: gateway, RawQuery: query})}
		err := s.connect(tds.Login7{UserName: nodetest.User, Password: nodetest.Password, Database: "app1", TypeFlags: tds.LoginReadOnlyIntent})
		if err == nil {
			_, err = s.client.Query("SELECT 1")
			_ = s.client.Close()
		}
		if redirected := replica.Stats().TotalLogins > before; (err == nil) != accepted || redirected != accepted {
			t.Errorf("%s: error %v, redirected %v", query, err, redirected)
		}
	}
}
