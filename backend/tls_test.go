package backend

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"slices"
	"strings"
	"testing"

	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
	"sluice.internal/sluice.git/tds/testcert"
)

func TestTLSConfig(t *testing.T) {
	t.Parallel()
	tg := &Target{TLS: &tls.Config{}}
	if got := tg.tlsConfig("db.example", false, nil); got.ServerName != "db.example" || !got.DynamicRecordSizingDisabled {
		t.Errorf("%+v", got.ServerName)
	}
	tg.TLS.ServerName = "other"
	if got := tg.tlsConfig("db.example", false, nil); got.ServerName != "other" || got.VerifyConnection == nil {
		t.Errorf("got %q", got.ServerName)
	}
	if tg.TLS.DynamicRecordSizingDisabled {
		t.Error("the target's own configuration was changed")
	}
}

// tlsServer is a step that answers PRELOGIN and performs the handshake with cfg. Its callback
// reads the remaining data, one decrypted record at a time.
func tlsServer(cfg *tls.Config, then func(*tdstest.ServerConn, *tls.Conn) error) tdstest.Step {
	return func(c *tdstest.ServerConn) error {
		if err := preLoginOnly(tds.EncryptOn)(c); err != nil {
			return err
		}
		shim := tds.NewServerHandshakeConn(c.Conn(), 1<<20)
		cfg = cfg.Clone()
		cfg.MaxVersion, cfg.SessionTicketsDisabled, cfg.DynamicRecordSizingDisabled = tls.VersionTLS12, true, true
		sec := tls.Server(shim, cfg)
		if err := errors.Join(sec.Handshake(), shim.Finish()); err != nil {
			return err
		}
		return then(c, sec)
	}
}

// SQL Server hangs up when a TLS record holds more than one packet.
func TestOnePacketARecord(t *testing.T) {
	t.Parallel()
	cert := tdstest.Certificate(t, 0)
	l := login()
	l.PacketSize = tds.MaxPacketSize // larger than a TLS record
	l.Features = []tds.Feature{{ID: tds.FeatureUTF8Support, Data: make([]byte, 9000)}}
	// records reads a message and returns the sizes of the records it came in.
	records := func(c *tls.Conn) (sizes []int, payload []byte, err error) {
		buf := make([]byte, 64<<10)
		for {
			n, err := c.Read(buf) // reads at most one TLS record
			if err != nil {
				return nil, nil, err
			}
			sizes = append(sizes, n)
			payload = append(payload, buf[tds.HeaderSize:n]...)
			if h, err := tds.ParseHeader(buf[:n]); err != nil || h.Length != n || h.EOM() {
				return sizes, payload, err
			}
		}
	}
	type message struct {
		sizes   []int
		payload []byte
	}
	got := make(chan message, 3)
	s := tdstest.NewServer(t, tdstest.Script{tlsServer(&tls.Config{Certificates: []tls.Certificate{cert}}, func(_ *tdstest.ServerConn, sec *tls.Conn) error {
		for i := range 3 {
			sizes, payload, err := records(sec)
			if err != nil {
				return err
			}
			got <- message{sizes, payload}
			if i == 0 {
				answer := tds.Done{}.Append(tdstest.LoginTokens(*l), tds.V74)
				if _, err := sec.Write(tds.AppendMessage(nil, tds.PacketReply, 0, 51, tds.DefaultPacketSize, answer)); err != nil {
					return err
				}
			}
		}
		return nil
	})})
	tg := target(s)
	tg.Encryption, tg.TLS = EncryptFull, &tls.Config{InsecureSkipVerify: true}
	c, err := Dial(context.Background(), tg, l, Key{})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Abort()
	body := bytes.Repeat([]byte("0123456789"), 900)
	request := tds.AppendMessage(nil, tds.PacketSQLBatch, 0, 0, tds.DefaultPacketSize, body)
	if n, err := c.Net.Write(append(request, tds.AppendAttention(nil)...)); err != nil || n != len(request)+tds.HeaderSize {
		t.Fatalf("wrote %d, %v", n, err)
	}
	sent := <-got
	if d, err := tds.DecodeLogin7(sent.payload); err != nil || d.PacketSize != maxEncryptedPacket || len(sent.sizes) != 3 || slices.Max(sent.sizes) > tds.DefaultPacketSize {
		t.Errorf("login in records of %v, packet size %d, %v", sent.sizes, d.PacketSize, err)
	}
	if m := <-got; !bytes.Equal(m.payload, body) || !slices.Equal(m.sizes, []int{4096, 4096, 9000 - 2*4088 + 8}) {
		t.Errorf("request in records of %v", m.sizes)
	}
	if m := <-got; !slices.Equal(m.sizes, []int{tds.HeaderSize}) {
		t.Errorf("attention in records of %v", m.sizes)
	}
	if n, err := c.Net.Write([]byte("no packet")); err == nil {
		t.Errorf("wrote %d bytes that are not a packet", n)
	}
}

// rsaCertificate returns a certificate like the self-signed one that SQL Server generates.
func rsaCertificate(t *testing.T, serial int64) tls.Certificate {
	t.Helper()
	c, err := testcert.SQLServer(serial)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// An old server is refused with an error that names the required setting, and is accepted with that
// setting.
func TestOldServers(t *testing.T) {
	plain := rsaCertificate(t, 0x7F)
	negate := func(c tls.Certificate) tls.Certificate {
		c.Certificate = [][]byte{bytes.Replace(c.Certificate[0], []byte{2, 1, 0x7F}, []byte{2, 1, 0xFF}, 1)}
		return c
	}
	negative, another := negate(plain), negate(rsaCertificate(t, 0x7F)) // two certificates, because crypto/tls parses each only once
	sha1 := plain
	sha1.SupportedSignatureAlgorithms = []tls.SignatureScheme{tls.PKCS1WithSHA1}
	keyExchange := &tls.Config{Certificates: []tls.Certificate{plain}, CipherSuites: []uint16{tls.TLS_RSA_WITH_AES_256_CBC_SHA}}
	for _, tc := range []struct {
		name    string
		server  *tls.Config
		godebug string
		change  func(*Target)
		advice  []string // expected in the error; empty for success
	}{
		{"ordinary", &tls.Config{Certificates: []tls.Certificate{plain}}, "", nil, nil},
		{"negative serial number", &tls.Config{Certificates: []tls.Certificate{negative}}, "", nil, nil},
		{"the same, switched off", &tls.Config{Certificates: []tls.Certificate{another}}, "x509negativeserial=0", nil, []string{"GODEBUG"}},
		{"RSA key exchange", keyExchange, "", nil, []string{"backend_tls.allow_rsa_key_exchange", "backend_tls.allow_sha1"}},
		{"RSA key exchange, allowed", keyExchange, "", func(t *Target) { t.RSAKeyExchange = true }, nil},
		{"ordinary, RSA key exchange allowed", &tls.Config{Certificates: []tls.Certificate{plain}}, "", func(t *Target) { t.RSAKeyExchange = true }, nil},
		{"SHA-1", &tls.Config{Certificates: []tls.Certificate{sha1}}, "", nil, []string{"backend_tls.allow_sha1"}},
		{"SHA-1, allowed", &tls.Config{Certificates: []tls.Certificate{sha1}}, "tlssha1=1", func(t *Target) { t.SHA1 = true }, nil},
		{"old TLS", &tls.Config{Certificates: []tls.Certificate{plain}, MinVersion: tls.VersionTLS13, MaxVersion: tls.VersionTLS13}, "", nil, []string{"backend_tls.min_version"}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Setenv("GODEBUG", tc.godebug)
			step := tlsServer(tc.server, func(c *tdstest.ServerConn, sec *tls.Conn) error {
				if _, err := tds.ReadMessage(sec, nil, tds.MaxLogin7); err != nil {
					return err
				}
				answer := tds.Done{}.Append(tdstest.LoginTokens(*login()), tds.V74)
				_, err := sec.Write(tds.AppendMessage(nil, tds.PacketReply, 0, 51, tds.DefaultPacketSize, answer))
				return err
			})
			s := tdstest.NewServer(t, tdstest.Script{step})
			tg := target(s)
			tg.Encryption, tg.TLS = EncryptFull, &tls.Config{InsecureSkipVerify: true, MinVersion: tls.VersionTLS12}
			if tc.change != nil {
				tc.change(tg)
			}
			c, err := Dial(context.Background(), tg, login(), Key{})
			if err == nil {
				c.Close()
			}
			_ = s.Wait(1)
			if (err == nil) != (tc.advice == nil) {
				t.Fatalf("got %v", err)
			}
			for _, a := range tc.advice {
				if !strings.Contains(err.Error(), a) {
					t.Errorf("%v does not tell of %s", err, a)
				}
			}
		})
	}
}

// After a redirect, the certificate may have the new host's name, without any instance suffix, or the
// configured name.
func TestRedirectsAreVerified(t *testing.T) {
	t.Parallel()
	cert, foreign := tdstest.Certificate(t, 0), tdstest.Certificate(t, 0)
	roots := tdstest.Roots(cert)
	roots.AddCert(foreign.Leaf)
	encrypted := tdstest.Begin(tdstest.Handshake{Encryption: tds.EncryptOn, Certificate: &cert})
	for _, tc := range []struct {
		to, configured string
		trusted        *x509.CertPool
		works          bool
	}{
		{`localhost\SQL2019`, "", roots, true},
		{`localhost\SQL2019`, "127.0.0.1", roots, true},
		{`127.0.0.1`, "localhost", roots, true},
		{`localhost`, "", tdstest.Roots(foreign), false},
	} {
		last := tdstest.NewServer(t, tdstest.Script{encrypted, tdstest.LoginOK(), serveBatches()})
		_, port := hostPort(t, last)
		first := tdstest.NewServer(t, tdstest.Script{encrypted, redirect(func() (string, int) { return tc.to, port }, ""), serveBatches()})
		tg := target(first)
		tg.Encryption, tg.TLS = EncryptFull, &tls.Config{RootCAs: tc.trusted, ServerName: tc.configured}
		c, err := Dial(context.Background(), tg, login(), Key{})
		if (err == nil) != tc.works {
			t.Errorf("%+v: %v", tc, err)
		}
		if err != nil {
			continue
		}
		c.Close()
		if l, err := tds.DecodeLogin7(received(last, tds.PacketLogin7)[0].Payload); err != nil || l.ServerName != tc.to {
			t.Errorf("the login names %q, %v", l.ServerName, err)
		}
	}
}
