package login

import (
	"crypto/x509"
	"fmt"
	"slices"
	"strings"

	"sluice.internal/sluice.git/internal/refusal"
)

// Certificate has the names in a client's TLS certificate. It is nil if the client presented none.
type Certificate struct {
	names []string // the common name and the DNS names
	uris  []string
}

func certificateOf(c *x509.Certificate) *Certificate {
	shown := &Certificate{names: slices.Clone(c.DNSNames)}
	if c.Subject.CommonName != "" {
		shown.names = append(shown.names, c.Subject.CommonName)
	}
	for _, u := range c.URIs {
		shown.uris = append(shown.uris, u.String())
	}
	return shown
}

// matchesRule reports whether the certificate has the name that rule requires; {user} stands for the login
// name. An empty rule accepts any certificate, or none.
func (c *Certificate) matchesRule(rule, user string) bool {
	if rule == "" {
		return true
	}
	name := strings.ReplaceAll(rule, "{user}", user)
	return c != nil && (user != "" || name == rule) &&
		(slices.Contains(c.uris, name) || slices.ContainsFunc(c.names, func(n string) bool { return strings.EqualFold(n, name) }))
}

// refusal returns the error for a certificate that does not match the user.
func (c *Certificate) refusal(user string) *refusal.Error {
	var names []string
	if c != nil {
		names = slices.Concat(c.names, c.uris)
	}
	return &refusal.Error{Cause: refusal.WrongCertificate, Detail: fmt.Sprintf("user %q, certificate issued to %q", user, names)}
}
