package configs

import (
	"crypto/sha256"
	"fmt"
)

// tlsSettings is everything in a bucket's configuration, except its addresses, that can fail a handshake.
type tlsSettings struct {
	BackendTLS
	trustsOnlyLoopback bool
	authorities        caDigest
}

func (b EffectiveBucket) tlsSettings() tlsSettings {
	s := tlsSettings{b.BackendTLS, b.TrustsOnlyLoopback, b.authorities}
	if s.ServerName == b.Host { // the default, which follows the address
		s.ServerName = ""
	}
	return s
}

// HasTLSOf reports whether two buckets would treat the same server's encryption alike.
func (b EffectiveBucket) HasTLSOf(other EffectiveBucket) bool {
	return b.tlsSettings() == other.tlsSettings()
}

// HasAuthoritiesOf reports whether two configurations have the same certificates in backend_tls.ca_file.
func (c *Config) HasAuthoritiesOf(other *Config) bool {
	return c.caFiles[c.BackendTLS.CAFile].digest == other.caFiles[other.BackendTLS.CAFile].digest
}

// BackendTLSDigest returns a short text that identifies the TLS settings for all servers, including the contents of
// their CA files. Nodes with the same files get the same text.
func (c *Config) BackendTLSDigest() string {
	h := sha256.New()
	fmt.Fprintln(h, c.caFiles[c.BackendTLS.CAFile].digest)
	for _, b := range c.EffectiveBuckets() {
		fmt.Fprintf(h, "%q %#v\n", b.ID, b.tlsSettings())
	}
	return fmt.Sprintf("%x", h.Sum(nil)[:4])
}
