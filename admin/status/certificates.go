package status

import (
	"crypto/tls"
	"time"
)

// CertificateExpiry returns when the certificate presented to clients expires, or zero without TLS.
func CertificateExpiry(c *tls.Config) time.Time {
	if c == nil {
		return time.Time{}
	}
	cert, err := c.GetCertificate(&tls.ClientHelloInfo{})
	if err != nil || cert.Leaf == nil {
		return time.Time{}
	}
	return cert.Leaf.NotAfter
}

// FirstCertificateExpiry returns when the node's own certificate, or one in a server's validated chain, expires first.
// It returns zero if there is no such certificate.
func (n *Node) FirstCertificateExpiry() time.Time {
	first := CertificateExpiry(n.Sessions.TLS())
	for _, b := range n.Buckets() {
		if at := b.Expiries.First(b.Configured).At; !at.IsZero() && (first.IsZero() || at.Before(first)) {
			first = at
		}
	}
	return first
}

func (b Bucket) certificateProblems(now time.Time) []Problem {
	if warning := b.Expiries.First(b.Configured).Warning(now); warning != "" {
		return []Problem{{Kind: "certificate", Text: "bucket " + b.ID + ": " + warning}}
	}
	return nil
}
