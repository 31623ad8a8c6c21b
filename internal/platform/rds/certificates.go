package rds

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"slices"
	"strings"
)

// AWS publishes the certificate authorities of RDS as one file, and changes it from time to time.
const (
	BundleFile    = "global-bundle.pem"
	BundleAddress = "https://truststore.pki.rds.amazonaws.com/global/" + BundleFile
)

// CertificateHint returns a remark on where to get the CA of the server at host, or "" if that server is not on RDS.
// failure is the error of the TLS handshake. Its certificates identify an instance behind a DNS alias.
func CertificateHint(host string, failure error) string {
	issuedByRDS := func(c *x509.Certificate) bool { return strings.HasPrefix(c.Issuer.CommonName, "Amazon RDS ") }
	rejected, ok := errors.AsType[*tls.CertificateVerificationError](failure)
	if IsEndpoint(host) || ok && slices.ContainsFunc(rejected.UnverifiedCertificates, issuedByRDS) {
		return "the CAs of Amazon RDS are at " + BundleAddress
	}
	return ""
}
