package configs

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"math/big"
	"os"
	"path/filepath"
	"testing"
	"time"

	"sluice.internal/sluice.git/tds/testcert"
)

// ca is a root or intermediate certificate authority.
type ca struct {
	*x509.Certificate
	signs tls.Certificate
}

func newCA(t testing.TB, name string, by tls.Certificate) ca {
	t.Helper()
	c, err := testcert.Sign(x509.Certificate{
		SerialNumber: big.NewInt(99), Subject: pkix.Name{CommonName: name},
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign, SubjectKeyId: []byte(name),
	}, by)
	if err != nil {
		t.Fatal(err)
	}
	return ca{c.Leaf, c}
}

// revocationList returns the CA's revocation list for the given serial numbers, in DER.
func (a ca) revocationList(t testing.TB, till time.Time, more []pkix.Extension, serials ...int64) []byte {
	t.Helper()
	der, err := testcert.Revoke(x509.RevocationList{NextUpdate: till, ExtraExtensions: more}, a.signs, serials...)
	if err != nil {
		t.Fatal(err)
	}
	return der
}

func inPEM(kind string, ders ...[]byte) (text []byte) {
	for _, der := range ders {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})...)
	}
	return text
}

func TestRevocations(t *testing.T) {
	root, stranger := newCA(t, "root", tls.Certificate{}), newCA(t, "root", tls.Certificate{}) // two CAs with the same name
	below := newCA(t, "below", root.signs)
	soon := time.Now().Add(time.Hour)
	leaf := func(serial int64) *x509.Certificate { return &x509.Certificate{SerialNumber: big.NewInt(serial)} }
	part := func(flag byte) []pkix.Extension {
		return []pkix.Extension{{Id: issuingDistribution, Critical: true, Value: []byte{0x30, 3, flag, 1, 0xff}}}
	}
	dir := t.TempDir()
	authorities, file := filepath.Join(dir, "ca.pem"), filepath.Join(dir, "crl")
	if err := os.WriteFile(authorities, inPEM("CERTIFICATE", root.Raw, below.Raw), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		what  string
		text  []byte
		load  error
		chain []*x509.Certificate
		want  error
	}{
		{what: "another certificate is revoked", text: inPEM("X509 CRL", root.revocationList(t, soon, nil, 7)), chain: []*x509.Certificate{leaf(8), root.Certificate}},
		{what: "it is revoked", text: inPEM("X509 CRL", root.revocationList(t, soon, nil, 7)), chain: []*x509.Certificate{leaf(7), root.Certificate}, want: errRevoked},
		{what: "the second list has it", text: inPEM("X509 CRL", root.revocationList(t, soon, nil), root.revocationList(t, soon, nil, 7)), chain: []*x509.Certificate{leaf(7), root.Certificate}, want: errRevoked},
		{what: "its authority is revoked", text: inPEM("X509 CRL", root.revocationList(t, soon, nil, 99), below.revocationList(t, soon, nil)), chain: []*x509.Certificate{leaf(7), below.Certificate, root.Certificate}, want: errRevoked},
		{what: "no list of its authority", text: inPEM("X509 CRL", root.revocationList(t, soon, nil)), chain: []*x509.Certificate{leaf(7), below.Certificate}, want: errNoCurrent},
		{what: "DER", text: root.revocationList(t, soon, nil, 7), chain: []*x509.Certificate{leaf(7), root.Certificate}, want: errRevoked},
		{what: "an old list", text: root.revocationList(t, time.Now().Add(-time.Second), nil), chain: []*x509.Certificate{leaf(7), root.Certificate}, want: errNoCurrent},
		{what: "a list that says where it is found", text: root.revocationList(t, soon, part(0x80)), chain: []*x509.Certificate{leaf(7), root.Certificate}},
		{what: "a list of authorities only", text: root.revocationList(t, soon, part(0x82)), load: errPartialList},
		{what: "changes to a list", text: root.revocationList(t, soon, []pkix.Extension{{Id: deltaIndicator, Critical: true, Value: []byte{2, 1, 1}}}), load: errPartialList},
		{what: "a list of a stranger", text: stranger.revocationList(t, soon, nil), load: errListOf},
		{what: "a certificate", text: inPEM("CERTIFICATE", root.Raw), load: errNoList},
		{what: "nothing", load: errNoList},
		{what: "noise", text: []byte("x"), load: errNoList},
	} {
		if err := os.WriteFile(file, c.text, 0o600); err != nil {
			t.Fatal(err)
		}
		r, err := LoadRevocations(file, authorities)
		if !errors.Is(err, c.load) {
			t.Errorf("%s: %v", c.what, err)
		}
		if err != nil {
			continue
		}
		if err := r.Check([][]*x509.Certificate{c.chain}, time.Now()); !errors.Is(err, c.want) {
			t.Errorf("%s: %v", c.what, err)
		}
		if r.Till().IsZero() {
			t.Errorf("%s: it holds for ever", c.what)
		}
	}
}

// Any revocation file is either parsed or rejected.
func FuzzRevocations(f *testing.F) {
	root := newCA(f, "root", tls.Certificate{})
	list := root.revocationList(f, time.Now().Add(time.Hour), []pkix.Extension{{Id: issuingDistribution, Value: []byte{0x30, 3, 0x81, 1, 0xff}}}, 7)
	f.Add(list)
	f.Add(inPEM("X509 CRL", list, list))
	f.Add([]byte("-----BEGIN X509 CRL-----\n-----END X509 CRL-----\n"))
	f.Fuzz(func(t *testing.T, text []byte) {
		if r, err := parseRevocations(text, []*x509.Certificate{root.Certificate}); (r == nil) == (err == nil) {
			t.Errorf("%v, %v", r, err)
		}
	})
}
