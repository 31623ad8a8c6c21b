package node_test

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"os"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
	"sluice.internal/sluice.git/tds/testcert"
)

// authority signs the certificates of clients.
type authority struct{ tls.Certificate }

// certificate issues a certificate that expires after the given time.
func (a authority) certificate(t *testing.T, after time.Duration) tls.Certificate {
	t.Helper()
	return a.issue(t, "app", 2, after)
}

func (a authority) issue(t *testing.T, name string, serial int64, after time.Duration) tls.Certificate {
	t.Helper()
	c, err := testcert.Sign(x509.Certificate{
		SerialNumber: big.NewInt(serial), Subject: pkix.Name{CommonName: name}, KeyUsage: x509.KeyUsageDigitalSignature,
		NotAfter: time.Now().Add(after), ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}, a.Certificate)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// install writes the authority's certificate to file, as the only trusted CA.
func (a authority) install(t *testing.T, file string) {
	t.Helper()
	if err := os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: a.Certificate.Certificate[0]}), 0o600); err != nil {
		t.Fatal(err)
	}
}

// With tls.client_ca_file, a client needs a certificate from that CA in every encryption mode, also
// after the CA changes.
func TestClientsNeedACertificate(t *testing.T) {
	t.Parallel()
	s := nodetest.Server(t, sandbox.Options{})
	ours, other := authority{tdstest.Certificate(t, 0)}, authority{tdstest.Certificate(t, 0)}
	c := nodetest.Config(nodetest.Bucket("bucket-001", s, 20, "app1"))
	c.TLS.Mode, c.TLS.ClientCAFile = configs.TLSRequired, t.TempDir()+"/ca.pem"
	ours.install(t, c.TLS.ClientCAFile)
	n := nodetest.Start(t, c)
	n.Next = c

	resumed := map[bool]tls.ClientSessionCache{false: tls.NewLRUClientSessionCache(1), true: tls.NewLRUClientSessionCache(1)}
	login := func(strict bool, certificates ...tls.Certificate) error {
		client, err := tdstest.Dial(n.TDS().String())
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = client.Close() }()
		return client.Connect(tdstest.ClientConfig{
			Encryption: tds.EncryptOff, Strict: strict,
			TLS:   &tls.Config{InsecureSkipVerify: true, ServerName: "localhost", Certificates: certificates, ClientSessionCache: resumed[strict]},
			Login: tds.Login7{UserName: nodetest.User, Password: nodetest.Password, Database: "app1"},
		})
	}
	mine, foreign := ours.certificate(t, time.Hour), other.certificate(t, time.Hour)
	check := func(when string, good, bad tls.Certificate) {
		t.Helper()
		for _, strict := range []bool{false, true} {
			for name, certificates := range map[string][]tls.Certificate{
				"none": nil, "of another authority": {bad}, "expired": {ours.certificate(t, -time.Minute)},
			} {
				if err := login(strict, certificates...); err == nil {
					t.Errorf("%s, strict %v: let in with a certificate %s", when, strict, name)
				}
			}
			if err := login(strict, good); err != nil {
				t.Errorf("%s, strict %v: %v", when, strict, err)
			}
		}
	}
	check("at first", mine, foreign)
	for _, why := range []string{"didn't provide a certificate", "unknown authority", "has expired"} {
		nodetest.Eventually(t, "the log contains "+why, func() bool { return strings.Contains(n.Log.String(), why) })
	}

	if err := os.WriteFile(c.TLS.ClientCAFile, []byte("nothing"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := n.Reload(); err == nil || !strings.Contains(err.Error(), "tls.client_ca_file") {
		t.Errorf("an authority that cannot be read: %v", err)
	}
	check("after a reload that was refused", mine, foreign)

	other.install(t, c.TLS.ClientCAFile)
	if err := n.Reload(); err != nil {
		t.Fatal(err)
	}
	check("with the other authority", foreign, mine)
}

// Reloaded TLS versions and ciphers apply to the next client. A reload fails if the ciphers are
// incompatible with the certificate.
func TestReloadOfVersionsAndCiphers(t *testing.T) {
	t.Parallel()
	s := nodetest.Server(t, sandbox.Options{})
	first := nodetest.Config(nodetest.Bucket("bucket-001", s, 20, "app1"))
	first.TLS.Ciphers = []string{"ECDHE-ECDSA-AES256-GCM-SHA384"}
	n := nodetest.Start(t, first)
	agreed := func(strict bool) (tls.ConnectionState, error) {
		client, err := tdstest.Dial(n.TDS().String())
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = client.Close() }()
		var state tls.ConnectionState
		err = client.Connect(tdstest.ClientConfig{
			Encryption: tds.EncryptOn, Strict: strict, Login: tds.Login7{UserName: nodetest.User, Password: nodetest.Password, Database: "app1"},
			TLS: &tls.Config{InsecureSkipVerify: true, ServerName: "localhost", MinVersion: tls.VersionTLS10, MaxVersion: tls.VersionTLS12, VerifyConnection: func(s tls.ConnectionState) error {
				state = s
				return nil
			}},
		})
		return state, err
	}
	if got, err := agreed(false); err != nil || got.CipherSuite != tls.TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384 {
		t.Errorf("%s, %v", tls.CipherSuiteName(got.CipherSuite), err)
	}
	next := *first
	next.TLS.Ciphers = []string{"ECDHE-RSA-AES256-GCM-SHA384"}
	n.Next = &next
	if err := n.Reload(); err == nil || !strings.Contains(err.Error(), "the certificate's ECDSA key") {
		t.Errorf("ciphers for another key: %v", err)
	}
	next.TLS.Ciphers = []string{"ECDHE-ECDSA-CHACHA20-POLY1305"}
	if err := n.Reload(); err != nil {
		t.Fatal(err)
	}
	if got, err := agreed(true); err != nil || got.CipherSuite != tls.TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256 {
		t.Errorf("%s, %v", tls.CipherSuiteName(got.CipherSuite), err)
	}
	last := next
	last.TLS.MinVersion = "1.3"
	n.ReloadWith(t, &last)
	for _, strict := range []bool{false, true} {
		if _, err := agreed(strict); err == nil {
			t.Errorf("strict %v: a client of TLS 1.2 is let in", strict)
		}
	}
}
