package configs

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
)

// IsLoopback reports whether host is a name or an address of this machine that no other machine can take.
func IsLoopback(host string) bool {
	ip, err := netip.ParseAddr(host)
	return err == nil && ip.IsLoopback() || strings.EqualFold(strings.TrimSuffix(host, "."), "localhost")
}

// onLoopback reports whether all of the bucket's servers are on loopback.
func (b Bucket) onLoopback() bool {
	isRemote := func(server string) bool {
		host, _, _ := strings.Cut(server, `\`)
		if name, _, err := net.SplitHostPort(host); err == nil {
			host = name
		}
		return !IsLoopback(host)
	}
	return !isRemote(b.Host) && !slices.ContainsFunc(b.FailoverHosts, isRemote)
}

func (b Bucket) hasTLSMode() bool { return b.BackendTLS != nil && b.BackendTLS.Mode != "" }

// defaultTLSMode returns the mode of a bucket for which none is configured.
func (b Bucket) defaultTLSMode() BackendTLSMode {
	if b.onLoopback() {
		return BackendTLSRequired
	}
	return BackendTLSVerifyFull
}

// trustsAnyServer reports whether the mode encrypts, but accepts any certificate.
func (m BackendTLSMode) trustsAnyServer() bool {
	return m == BackendTLSRequired || m == BackendTLSLogin
}

// serverTrust refuses a top-level mode that would silently exempt remote servers from validation, including those
// that are added later.
func (v *checker) serverTrust() {
	mode := v.c.BackendTLS.Mode
	if !mode.trustsAnyServer() {
		return
	}
	var ids []string
	for _, b := range v.c.Buckets {
		if !b.hasTLSMode() && !b.onLoopback() {
			ids = append(ids, b.ID)
		}
	}
	v.require(len(ids) == 0, "backend_tls.mode", mode, fmt.Sprintf("would send passwords to any machine that takes a server's address (%s); "+
		"remove this key to validate the servers' certificates, and set backend_tls.ca_file if they have a private CA; "+
		"or skip the validation with this line in each such bucket: backend_tls: {mode: %s}; "+
		"then run sluice check --connect, which names the servers that need either", DescribeBuckets(ids), mode))
}

// trustWarnings returns a warning for each bucket that does not use its ca_file. The top-level file may be meant for
// other servers.
func (c *Config) trustWarnings() (w []string) {
	validates := func(b Bucket) bool { return c.backendTLS(b).Mode.Verifies() }
	usesSharedCA := c.Directory.Query != "" || slices.ContainsFunc(c.Buckets, validates)
	for _, b := range c.Buckets {
		t := c.backendTLS(b)
		if t.CAFile != "" && !t.Mode.Verifies() && (t.CAFile != c.BackendTLS.CAFile || !usesSharedCA) {
			w = append(w, fmt.Sprintf("bucket %s: ca_file is not used, because backend_tls.mode %s does not validate the certificate; use verify-full", b.ID, t.Mode))
		}
	}
	return w
}

// DescribeBuckets names the first few buckets, and counts the others.
func DescribeBuckets(ids []string) string {
	const maxNamed = 3
	switch {
	case len(ids) == 1:
		return "bucket " + ids[0]
	case len(ids) > maxNamed:
		return fmt.Sprintf("buckets %s and %d more", strings.Join(ids[:maxNamed], ", "), len(ids)-maxNamed)
	}
	return "buckets " + strings.Join(ids, ", ")
}
