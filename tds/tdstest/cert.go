package tdstest

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"testing"

	"sluice.internal/sluice.git/tds/testcert"
)

// Certificate returns a self-signed certificate for a test. extraNames is the number of
// names added to make it larger: at about 30 bytes each, 200 of them push a handshake
// flight past one packet.
func Certificate(tb testing.TB, extraNames int) tls.Certificate {
	tb.Helper()
	var names []string
	for i := range extraNames {
		names = append(names, fmt.Sprintf("name-%06d.bucket.example", i))
	}
	c, err := testcert.New(names...)
	if err != nil {
		tb.Fatal(err)
	}
	return c
}

// Roots returns a pool that trusts c alone.
func Roots(c tls.Certificate) *x509.CertPool { return testcert.Roots(c) }
