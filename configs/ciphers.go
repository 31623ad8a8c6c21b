package configs

import (
	"crypto/tls"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// CipherSuites returns Ciphers as crypto/tls constants, or nil for that package's defaults. It
// skips unknown names, which Validate reports.
func (t TLS) CipherSuites() []uint16 {
	var ids []uint16
	for _, name := range t.cipherNames() {
		if s := cipherSuite(name); s != nil {
			ids = append(ids, s.ID)
		}
	}
	return ids
}

// cipherNames splits OpenSSL-style colon-separated lists into names.
func (t TLS) cipherNames() []string {
	var names []string
	for _, entry := range t.Ciphers {
		names = append(names, strings.Split(entry, ":")...)
	}
	return names
}

// cipherSuite finds a suite by its IANA or OpenSSL name. It returns nil if TLS 1.2 and earlier have
// no such suite.
func cipherSuite(name string) *tls.CipherSuite {
	for _, s := range slices.Concat(tls.CipherSuites(), tls.InsecureCipherSuites()) {
		if s.SupportedVersions[0] != tls.VersionTLS13 && (strings.EqualFold(s.Name, name) || strings.EqualFold(opensslName(s.Name), name)) {
			return s
		}
	}
	return nil
}

var opensslWords = strings.NewReplacer(
	"TLS_RSA_WITH_", "", "TLS_", "", "_WITH_", "-", "3DES_EDE_CBC", "DES-CBC3", "CHACHA20_POLY1305_SHA256", "CHACHA20-POLY1305",
	"AES_", "AES", "CBC_", "", "RC4_128", "RC4", "_", "-",
)

// opensslName converts an IANA suite name to OpenSSL's form, for example
// TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256 to ECDHE-RSA-AES128-GCM-SHA256.
func opensslName(name string) string { return opensslWords.Replace(name) }

func (v *checker) ciphers() {
	for _, name := range v.c.TLS.cipherNames() {
		if cipherSuite(name) != nil {
			continue
		}
		want := "must be names of cipher suites, such as ECDHE-RSA-AES256-GCM-SHA384; unknown suite "
		for _, s := range tls.CipherSuites() {
			if strings.EqualFold(s.Name, name) {
				want = "must list suites for TLS 1.2 or lower, because TLS 1.3 suites are not configurable; remove "
			}
		}
		v.require(false, "tls.ciphers", v.c.TLS.Ciphers, want+strconv.Quote(name))
		return
	}
}

// tlsWarnings returns warnings about the TLS settings for clients.
func (c *Config) tlsWarnings() []string {
	var w []string
	t := c.TLS
	if t.MinTLSVersion() < tls.VersionTLS12 {
		w = append(w, fmt.Sprintf("tls.min_version %s allows insecure TLS versions; use 1.2 if possible", t.MinVersion))
	}
	if t.Mode != TLSOff && t.MinTLSVersion() == tls.VersionTLS13 {
		w = append(w, "tls.min_version 1.3 rejects all TLS clients except those that use TDS 8.0 (Encrypt=Strict)")
	}
	for _, name := range t.cipherNames() {
		if s := cipherSuite(name); s != nil && s.Insecure {
			w = append(w, "tls.ciphers allows "+name+", which is weak")
		}
	}
	if t.Mode != TLSOff && t.CertFile == "" {
		w = append(w, "tls.cert_file is not set: Sluice generates a self-signed certificate, which clients cannot validate")
	}
	return w
}
