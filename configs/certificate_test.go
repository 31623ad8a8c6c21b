package configs

import (
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"sluice.internal/sluice.git/tds/tdstest"
)

const pfxPassword = "pä€密"

// readExportedFile returns the content of a file that another program exported.
func readExportedFile(t *testing.T, name string) string {
	t.Helper()
	data, err := os.ReadFile(filepath.Join("certfile", "testdata", name))
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

func pemOf(label string, der []byte) string {
	return strings.ReplaceAll(string(pem.EncodeToMemory(&pem.Block{Type: label, Bytes: der})), "\n", "\r\n")
}

// pemPair returns a new certificate in DER and PEM, and its key.
func pemPair(t *testing.T) (der, cert, key string) {
	t.Helper()
	pair := tdstest.Certificate(t, 0)
	keyDER, err := x509.MarshalPKCS8PrivateKey(pair.PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	return string(pair.Certificate[0]), pemOf("CERTIFICATE", pair.Certificate[0]), pemOf("PRIVATE KEY", keyDER)
}

func TestCertificateFormats(t *testing.T) {
	pfx := secretFile(t, readExportedFile(t, "dotnet.pfx"))
	der, cert, key := pemPair(t)
	loads := func(keys string, chain int) {
		t.Helper()
		c := mustParse(t, oneBucket+"tls: {"+keys+"}")
		if got, err := c.TLS.LoadCertificate(); err != nil || len(got.Certificate) != chain || got.Leaf == nil {
			t.Errorf("%s: %d certificates, %v", keys, len(got.Certificate), err)
		}
		if strings.Contains(c.Dump(), pfxPassword) {
			t.Errorf("%s: the password is not masked", keys)
		}
	}
	loads(fmt.Sprintf("cert_file: %q, cert_password: %s", pfx, pfxPassword), 3)
	loads(fmt.Sprintf("cert_file: %q, cert_password_file: %q", pfx, secretFile(t, utf16Of(pfxPassword+"\r\n", false, true))), 3)
	loads(fmt.Sprintf("cert_file: %q", secretFile(t, readExportedFile(t, "dotnet-null.pfx"))), 3)
	loads(fmt.Sprintf("cert_file: %q, key_file: %q", secretFile(t, der), secretFile(t, utf16Of(key, false, true))), 1)
	loads(fmt.Sprintf("cert_file: %q, key_file: %q", secretFile(t, "\ufeff"+cert+"\ufeff"+cert), secretFile(t, "\ufeff"+key)), 2)
	t.Setenv("SLUICE_TLS_CERT_PASSWORD", pfxPassword)
	loads(fmt.Sprintf("cert_file: %q", pfx), 3)
}

func TestCertificateMistakes(t *testing.T) {
	t.Parallel()
	_, certText, keyText := pemPair(t)
	_, _, otherKey := pemPair(t)
	pfx, cert, key := secretFile(t, readExportedFile(t, "openssl.pfx")), secretFile(t, certText), secretFile(t, keyText)
	for _, tc := range []struct {
		given     TLS
		key, want string
	}{
		{TLS{CertFile: pfx}, "tls.cert_password:", "is required, because"},
		{TLS{CertFile: pfx, CertPassword: "hunter2"}, "tls.cert_password:", "the password is wrong"},
		{TLS{CertFile: pfx, CertPasswordFile: secretFile(t, "hunter2")}, "tls.cert_password_file =", "the password is wrong"},
		{TLS{CertFile: pfx, CertPasswordFile: "missing"}, "tls.cert_password_file =", "contains only the secret"},
		{TLS{CertFile: pfx, CertPassword: pfxPassword, KeyFile: key}, "tls.key_file =", "cannot be used with a .pfx file"},
		{TLS{CertFile: secretFile(t, readExportedFile(t, "no-key.pfx")), CertPassword: "secret"}, "tls.cert_file =", "has no private key"},
		{TLS{CertFile: secretFile(t, readExportedFile(t, "openssl.pfx")[:999])}, "tls.cert_file =", "truncated"},
		{TLS{CertFile: secretFile(t, ""), CertPassword: "hunter2"}, "tls.cert_file =", "no certificate found"},
		{TLS{CertPassword: "hunter2"}, "tls.cert_file:", "is required when tls.cert_password"},
		{TLS{CertFile: cert}, "tls.key_file:", "is required when tls.cert_file is not a .pfx"},
		{TLS{CertFile: cert, KeyFile: key, CertPassword: "hunter2"}, "tls.cert_password:", "applies only to a .pfx file"},
		{TLS{CertFile: cert, KeyFile: pfx}, "tls.key_file =", "name it in tls.cert_file"},
		{TLS{CertFile: cert, KeyFile: secretFile(t, pemOf("ENCRYPTED PRIVATE KEY", []byte{1}))}, "tls.key_file =", "is encrypted"},
		{TLS{CertFile: cert, KeyFile: secretFile(t, otherKey)}, "tls.cert_file =", "does not match"},
		{TLS{Mode: TLSRequired, ClientCAFile: pfx}, "tls.client_ca_file =", "as a .cer file"},
	} {
		g := tc.given
		_, err := parse(t, oneBucket+fmt.Sprintf("tls: {mode: required, cert_file: %q, key_file: %q, cert_password: %q, cert_password_file: %q, client_ca_file: %q}",
			g.CertFile, g.KeyFile, g.CertPassword.Reveal(), g.CertPasswordFile, g.ClientCAFile))
		if text := fmt.Sprint(err); !strings.Contains(text, tc.key) || !strings.Contains(text, tc.want) || strings.Contains(text, "hunter") || strings.Contains(text, "problems:") {
			t.Errorf("got %v, want only %s %s", err, tc.key, tc.want)
		}
	}
}

func TestCAFilesOfWindows(t *testing.T) {
	t.Parallel()
	leaf, err := TLS{CertFile: secretFile(t, readExportedFile(t, "dotnet-null.pfx"))}.LoadCertificate()
	if err != nil {
		t.Fatal(err)
	}
	der := leaf.Certificate[1]
	text := pemOf("CERTIFICATE", der)
	_, other, _ := pemPair(t)
	for name, data := range map[string]string{
		"DER": string(der), "Base64": text, "UTF-8 with a mark": "\ufeff" + text, "UTF-16": utf16Of(text, false, true),
		"concatenated": "\ufeff" + other + "\ufeff" + text, "ANSI comment": "Z\xfcrich\r\n" + text, "PKCS #7": readExportedFile(t, "cas.p7b"),
	} {
		pool, err := LoadCertPool(secretFile(t, data))
		if err == nil {
			_, err = leaf.Leaf.Verify(x509.VerifyOptions{Roots: pool, CurrentTime: leaf.Leaf.NotBefore})
		}
		if err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}
