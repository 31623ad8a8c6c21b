package certfile

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"software.sslmate.com/src/go-pkcs12"
)

// fixture reads a file that testdata/generate.sh wrote.
func fixture(t testing.TB, name string) []byte {
	t.Helper()
	data, err := os.ReadFile(filepath.Join("testdata", name))
	if err != nil {
		t.Fatal(err)
	}
	return data
}

func names(t *testing.T, chain ...[]byte) string {
	t.Helper()
	all, err := x509.ParseCertificates(bytes.Join(chain, nil))
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, c := range all {
		names = append(names, c.Subject.CommonName)
	}
	return strings.Join(names, " ")
}

const password = "pä€密"

func TestExportsOfOtherPrograms(t *testing.T) {
	t.Parallel()
	for name, password := range map[string]string{
		"openssl.pfx": password, "openssl-legacy.pfx": password, "openssl-empty.pfx": "",
		"keytool.pfx": "secret", "dotnet.pfx": password, "dotnet-null.pfx": "",
	} {
		file := fixture(t, name)
		for form, data := range map[string][]byte{
			"binary": file, "padded": slices.Concat(file, make([]byte, 4)), "Base64": []byte(base64.StdEncoding.EncodeToString(file) + "\r\n"),
		} {
			cert, err := DecodePFX(data, password)
			if got := names(t, cert.Certificate...); err != nil || !IsPFX(data) || got != "localhost issuer root" {
				t.Errorf("%s, %s: chain %q, error %v", name, form, got, err)
			}
		}
		if _, err := DecodePFX(file, "wrong"); !errors.Is(err, ErrPassword) {
			t.Errorf("%s with a wrong password: %v", name, err)
		}
	}
}

func TestUnusableFiles(t *testing.T) {
	t.Parallel()
	good := fixture(t, "openssl.pfx")
	for name, tc := range map[string]struct {
		data     []byte
		password string
		want     error
	}{
		"no password":  {good, "", ErrPassword},
		"emoji":        {good, "🔑", errCharacter},
		"no key":       {fixture(t, "no-key.pfx"), "secret", errNoKey},
		"two keys":     {fixture(t, "two-keys.pfx"), "secret", errManyKeys},
		"truncated":    {good[:len(good)-1], password, errTruncated},
		"only a start": {good[:7], password, errTruncated},
		"huge":         {slices.Concat(good, make([]byte, maxPFXSize)), password, errSize},
		"BER":          {slices.Concat([]byte{0x30, 0x80}, good[4:], []byte{0, 0}), password, errBER},
	} {
		if _, err := DecodePFX(tc.data, tc.password); !errors.Is(err, tc.want) || !IsPFX(tc.data) {
			t.Errorf("%s: got %v, want %v", name, err, tc.want)
		}
	}
}

type identity struct {
	*x509.Certificate
	key *ecdsa.PrivateKey
}

// issue makes a certificate, with a new key if key is nil, and self-signed if ca is nil.
func issue(t *testing.T, name string, key *ecdsa.PrivateKey, ca *identity, year int) *identity {
	t.Helper()
	var err error
	if key == nil {
		if key, err = ecdsa.GenerateKey(elliptic.P256(), rand.Reader); err != nil {
			t.Fatal(err)
		}
	}
	id := &identity{&x509.Certificate{Subject: pkix.Name{CommonName: name}, NotAfter: time.Date(year, 1, 1, 0, 0, 0, 0, time.UTC)}, key}
	if ca == nil {
		ca = id
	}
	der, err := x509.CreateCertificate(rand.Reader, id.Certificate, ca.Certificate, key.Public(), ca.key)
	if err == nil {
		id.Certificate, err = x509.ParseCertificate(der)
	}
	if err != nil {
		t.Fatal(err)
	}
	return id
}

func TestChainInAnyOrder(t *testing.T) {
	t.Parallel()
	root := issue(t, "root", nil, nil, 2100)
	issuer := issue(t, "issuer", nil, root, 2100)
	leaf := issue(t, "leaf", nil, issuer, 2100)
	all := []*x509.Certificate{
		root.Certificate, issuer.Certificate, issuer.Certificate, leaf.Certificate,
		issue(t, "before renewal", leaf.key, issuer, 2020).Certificate, issue(t, "unrelated", nil, nil, 2100).Certificate,
	}
	decode := func(all []*x509.Certificate) (string, error) {
		data, err := pkcs12.Passwordless.Encode(leaf.key, all[0], all[1:], "")
		if err != nil {
			t.Fatal(err)
		}
		cert, err := DecodePFX(data, "")
		return names(t, cert.Certificate...), err
	}
	for range 2 {
		for i := range all {
			if got, err := decode(slices.Concat(all[i:], all[:i])); got != "leaf issuer root" || err != nil {
				t.Errorf("chain %q, error %v", got, err)
			}
		}
		slices.Reverse(all)
	}
	if _, err := decode(all[:2]); !errors.Is(err, errNoLeaf) {
		t.Errorf("without the key's certificate: %v", err)
	}
}

// The MAC, the certificates and the key each have their own iteration count.
func TestEveryIterationCountIsLimited(t *testing.T) {
	t.Parallel()
	const usual, high = "\x02\x03\x00\x80\x00", "\x02\x03\x7f\xff\xff"
	leaf := issue(t, "leaf", nil, nil, 2100)
	for _, encoder := range []*pkcs12.Encoder{pkcs12.LegacyDES, pkcs12.Modern2023, pkcs12.Modern2026} {
		data, err := encoder.WithIterations(0x8000).Encode(leaf.key, leaf.Certificate, nil, password)
		if err != nil {
			t.Fatal(err)
		}
		parts := strings.Split(string(data), usual)
		if len(parts) != 4 {
			t.Fatalf("found %d counts", len(parts)-1)
		}
		for i := 1; i < len(parts); i++ {
			changed := strings.Join(parts[:i], usual) + high + strings.Join(parts[i:], usual)
			if _, err := DecodePFX([]byte(changed), password); !errors.Is(err, errIterations) {
				t.Errorf("count %d: %v", i, err)
			}
		}
	}
}

func TestCertificates(t *testing.T) {
	t.Parallel()
	cer, p7b := string(fixture(t, "root.cer")), string(fixture(t, "cas.p7b"))
	text := func(label, der string) string {
		return strings.ReplaceAll(string(pem.EncodeToMemory(&pem.Block{Type: label, Bytes: []byte(der)})), "\n", "\r\n")
	}
	root, bare := text("CERTIFICATE", cer), base64.StdEncoding.EncodeToString([]byte(cer))
	next := 1 + strings.Count(root, "\n") // the line after root
	for name, tc := range map[string]struct {
		data, want string
		line       int
		err        error
	}{
		"DER":                   {data: cer, want: "root"},
		"joined DER":            {data: cer + cer + p7b + "\x1a", want: "root root root issuer"},
		"Base64":                {data: bare, want: "root"},
		"with a key":            {data: text("PRIVATE KEY", cer) + root, want: "root"},
		"PKCS #7":               {data: p7b, want: "root issuer"},
		"PKCS #7 in PEM":        {data: text("PKCS7", p7b), want: "root issuer"},
		"PKCS #7 of Windows":    {data: text("CERTIFICATE", p7b), want: "root issuer"},
		"without a line break":  {data: strings.TrimSpace(root) + strings.TrimSpace(root) + "\x1a", want: "root root"},
		"indented":              {data: root + "  " + strings.ReplaceAll(root, "\n", "\n\t\u00a0"), want: "root root"},
		"carriage returns":      {data: strings.ReplaceAll(root+root, "\n", ""), want: "root root"},
		"comments":              {data: "Bag Attributes\n" + strings.TrimSpace(root) + "subject=x\n# y\n" + root, want: "root root"},
		"commented out":         {data: root + "# " + strings.ReplaceAll(root, "\n", "\n# ") + "\n#" + root + root, want: "root root"},
		"truncated DER":         {data: cer[:100]},
		"empty":                 {},
		"truncated second DER":  {data: cer + cer[:100], want: "root", err: errTrailingData},
		"appended DER":          {data: root + cer, line: next, err: errOutsideBlock},
		"appended Base64":       {data: root + bare, line: next, err: errOutsideBlock},
		"damaged BEGIN line":    {data: root + root[1:], line: next + 1, err: errOutsideBlock},
		"missing END line":      {data: root + root[:200] + "\n" + root, line: next, err: errDamagedBlock},
		"damaged Base64":        {data: root + root[:100] + "?" + root[100:], line: next, err: errDamagedBlock},
		"incomplete in a block": {data: root + text("CERTIFICATE", cer[:100]), line: next, err: errTrailingData},
		"trust settings":        {data: root + text("TRUSTED CERTIFICATE", cer), line: next, err: errTrustSettings},
	} {
		all, err := Certificates([]byte(tc.data))
		var chain [][]byte
		for _, c := range all {
			chain = append(chain, c.Raw)
		}
		if got := names(t, chain...); got != tc.want || IsPFX([]byte(tc.data)) || !errors.Is(err, tc.err) {
			t.Errorf("%s: got %q and %v, want %q and %v", name, got, err, tc.want, tc.err)
		}
		if tc.line > 0 && !strings.HasPrefix(fmt.Sprint(err), fmt.Sprintf("line %d: ", tc.line)) {
			t.Errorf("%s: got %v, want line %d", name, err, tc.line)
		}
	}
}

func TestKeyPairPutsTheLeafFirst(t *testing.T) {
	t.Parallel()
	root := issue(t, "root", nil, nil, 2100)
	issuer := issue(t, "issuer", nil, root, 2100)
	leaf := issue(t, "leaf", nil, issuer, 2100)
	der, err := x509.MarshalECPrivateKey(leaf.key)
	if err != nil {
		t.Fatal(err)
	}
	key := bytes.TrimSpace(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: leaf.Raw}))
	key = append(key, pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: der})...)
	pair, err := KeyPair([]*x509.Certificate{root.Certificate, issuer.Certificate, leaf.Certificate}, key)
	if got := names(t, pair.Certificate...); got != "leaf issuer root" || err != nil {
		t.Errorf("chain %q, error %v", got, err)
	}
	if _, err := KeyPair([]*x509.Certificate{root.Certificate}, key); !errors.Is(err, ErrOtherKey) {
		t.Errorf("without the key's certificate: %v", err)
	}
}

func FuzzDecode(f *testing.F) {
	for _, name := range []string{"dotnet-null.pfx", "openssl-empty.pfx", "root.cer", "cas.p7b"} {
		f.Add(fixture(f, name))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		_, _ = Certificates(data)
		isPFX := IsPFX(data)
		if cert, err := DecodePFX(data, ""); err == nil && (!isPFX || !bytes.Equal(cert.Leaf.Raw, cert.Certificate[0])) {
			t.Errorf("recognized: %t; chain of %d", isPFX, len(cert.Certificate))
		}
	})
}
