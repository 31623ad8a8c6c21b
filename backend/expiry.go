package backend

import (
	"crypto/x509"
	"fmt"
	"sync"
	"time"
)

// ExpiryWarningPeriod is how long before a certificate's expiry the warnings begin. The alert uses the same threshold.
const ExpiryWarningPeriod = 14 * 24 * time.Hour

// Expiry is the certificate of a server's validated chain that expires first. The zero value means that there is none.
type Expiry struct {
	Name string
	At   time.Time
	IsCA bool
}

// Warning returns a warning if the certificate has expired or soon will, and otherwise "".
func (e Expiry) Warning(now time.Time) string {
	if e.At.IsZero() || e.At.Sub(now) >= ExpiryWarningPeriod {
		return ""
	}
	verb, remedy := "expires", "renew it on the server"
	if now.After(e.At) {
		verb = "expired"
	}
	if e.IsCA {
		remedy += ", and add a new CA to backend_tls.ca_file"
	}
	return fmt.Sprintf("the certificate %q in the server's chain %s at %s, after which Sluice opens no connection to that server; %s",
		e.Name, verb, e.At.UTC().Format(time.RFC3339), remedy)
}

// Expiries records what the latest handshake with each of a bucket's servers has shown. The zero value is ready, and is
// safe for concurrent use.
type Expiries struct {
	servers sync.Map // Expiry, by expiryKey
}

// expiryKey keeps a server apart from the latest one to which it has redirected a login.
type expiryKey struct {
	configured string
	redirected bool
}

// First returns the earliest expiry of the servers at these configured addresses. e may be nil.
func (e *Expiries) First(addresses []string) (first Expiry) {
	if e == nil {
		return first
	}
	for _, address := range addresses {
		for _, key := range [...]expiryKey{{address, false}, {address, true}} {
			if v, ok := e.servers.Load(key); ok && (first.At.IsZero() || v.(Expiry).At.Before(first.At)) {
				first = v.(Expiry)
			}
		}
	}
	return first
}

// record stores the result of a handshake. limiting is nil if it has validated no certificate.
func (e *Expiries) record(address string, redirected bool, limiting *x509.Certificate) {
	switch {
	case e == nil:
	case limiting == nil:
		e.servers.Delete(expiryKey{address, redirected})
	default:
		e.servers.Store(expiryKey{address, redirected}, Expiry{nameOf(limiting.Subject), limiting.NotAfter, limiting.IsCA})
	}
}
