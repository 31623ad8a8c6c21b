package login

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// ErrTLSMismatch means that a client and the node have no TLS version or cipher suite in common.
var ErrTLSMismatch = errors.New("incompatible TLS settings")

// helloSummary is the part of a ClientHello that explains a mismatch. Its size is fixed.
type helloSummary struct {
	version uint16 // the newest offered version that the node could use; 0 if there is none
	suite   uint16 // the best offered cipher suite that the node could use; 0 if there is none
}

// usableSuites are the cipher suites of TLS 1.2 and earlier that may be recommended, the secure ones first.
var usableSuites = slices.DeleteFunc(slices.Concat(tls.CipherSuites(), tls.InsecureCipherSuites()), func(s *tls.CipherSuite) bool {
	return s.SupportedVersions[0] == tls.VersionTLS13 || strings.Contains(s.Name, "_RC4_") || strings.Contains(s.Name, "_3DES_")
})

func summarizeHello(hello *tls.ClientHelloInfo, cfg *tls.Config) helloSummary {
	var s helloSummary
	for _, v := range hello.SupportedVersions {
		if v >= tls.VersionTLS10 && v <= cmp.Or(cfg.MaxVersion, tls.VersionTLS13) {
			s.version = max(s.version, v)
		}
	}
	for _, suite := range usableSuites {
		if slices.Contains(hello.CipherSuites, suite.ID) && slices.Contains(suite.SupportedVersions, s.version) {
			s.suite = suite.ID
			break
		}
	}
	return s
}

// explain replaces the error of a version or cipher mismatch by its cause and remedy. crypto/tls has
// no types for these errors, and its text lists every value that the client has sent.
func (s helloSummary) explain(err error) error {
	if err == nil {
		return nil
	}
	const noVersion, noSuite = "client offered only unsupported versions", "no cipher suite supported by both client and server"
	cause, text := "", err.Error()
	switch {
	case strings.Contains(text, noVersion) && s.version == 0:
		cause = noVersion + ". Enable TLS 1.2 in the client, or update its driver or operating system"
	case strings.Contains(text, noVersion):
		name := tls.VersionName(s.version)
		cause = fmt.Sprintf("%s, up to %s. Update its driver or operating system, or accept weaker TLS with tls.min_version: %q",
			noVersion, name, strings.TrimPrefix(name, "TLS "))
	case strings.Contains(text, noSuite) && s.suite == 0:
		cause = noSuite + ". Update the client's driver or operating system"
	case strings.Contains(text, noSuite):
		name, key := tls.CipherSuiteName(s.suite), "RSA"
		if strings.Contains(name, "_ECDSA_") {
			key = "ECDSA"
		}
		cause = fmt.Sprintf("%s. Update the client's driver or operating system, or allow %s in tls.ciphers, with an %s certificate in tls.cert_file",
			noSuite, name, key)
	default:
		return err
	}
	return fmt.Errorf("%w: %s", ErrTLSMismatch, cause)
}
