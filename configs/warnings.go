package configs

import (
	"crypto/tls"
	"fmt"
	"runtime"
	"slices"
	"strings"
)

// minSafeTokenLength is the length under which an admin token is easy to guess.
const minSafeTokenLength = 16

// findWarnings returns warnings about a valid configuration that may not do what its
// author thinks.
func (c *Config) findWarnings() []string {
	var w []string
	warn := func(format string, args ...any) { w = append(w, fmt.Sprintf(format, args...)) }

	w = append(w, c.fleetWarnings()...)
	if c.origins.has("fallback.local_limit_divisor") {
		warn("fallback.local_limit_divisor is obsolete and ignored: a node that cannot reach Redis keeps the slots that it owns; remove the key")
	}
	if c.origins.has("fallback.enabled") {
		warn("fallback.enabled is obsolete and ignored: a node that cannot reach Redis always keeps its slots; remove the key")
	}
	if c.Proxy.SessionTimeout > 0 {
		warn("proxy.session_timeout closes a client older than %s when it is idle outside a transaction; to limit running requests, set proxy.query_timeout", formatDuration(c.Proxy.SessionTimeout))
	}
	w = append(w, c.tlsWarnings()...)
	if t := c.Admin.Token; t == "" && runtime.GOOS != "linux" { // Linux can identify root and the node's account instead
		warn("admin.token is not set, so the status page and commands such as sluice reload need a console user on this operating system; set admin.token_file")
	} else if t == "" && len(c.Admin.Users) > 0 {
		warn("admin.token is not set, so root and the node's own account can run admin commands without a console login; set admin.token_file to require one")
	} else if t != "" && len(t) < minSafeTokenLength {
		warn("admin.token is shorter than %d characters and easy to guess; use a longer one", minSafeTokenLength)
	}
	if c.Auth.Mode == AuthPassthrough && len(c.Auth.Users) > 0 {
		warn("auth.users is not used: auth.mode is passthrough; set it to mapped, or remove the users")
	}
	for i, r := range c.Routes {
		if r.catchesAll() && i < len(c.Routes)-1 {
			what := "routes"
			if r.Bucket == "" {
				what = "the options of routes"
			}
			warn("%s after routes[%d] are never reached: that route has no condition, so move it to the end", what, i)
			break
		}
	}
	w = append(w, c.poolingWarnings()...)
	w = append(w, c.inspectionWarnings()...)
	w = append(w, c.timeoutWarnings()...)
	w = append(w, c.fairnessWarnings()...)
	w = append(w, c.kerberosWarnings()...)
	return slices.Concat(w, c.trustWarnings(), c.bucketWarnings())
}

// Abridge truncates a list of warnings of one kind.
func Abridge(warnings []string) []string {
	if more := len(warnings) - maxShownEntries; more > 0 {
		return append(warnings[:maxShownEntries:maxShownEntries], fmt.Sprintf("%d more warnings like the previous one are not shown", more))
	}
	return warnings
}

func (c *Config) bucketWarnings() []string {
	var w []string
	byAddr := map[string]string{}
	for _, b := range c.EffectiveBuckets() {
		if t := b.BackendTLS; t.Mode != BackendTLSOff && t.MinTLSVersion() < tls.VersionTLS12 {
			w = append(w, fmt.Sprintf("bucket %s: backend_tls.min_version %s allows insecure TLS versions; use 1.2 if possible", b.ID, t.MinVersion))
		}
		if b.BackendTLS.Mode == BackendTLSOff {
			w = append(w, fmt.Sprintf("bucket %s: backend_tls.mode off sends passwords to the server unencrypted", b.ID))
		}
		if b.MinIdle > 0 && !b.HasLogin() {
			w = append(w, fmt.Sprintf("bucket %s: min_idle has no effect without a username and password; set both in the bucket", b.ID))
		}
		addr := strings.ToLower(b.Addr())
		if other, shared := byAddr[addr]; shared {
			w = append(w, fmt.Sprintf("buckets %s and %s are the same server %s, which can get the sum of their max_connections", other, b.ID, addr))
		} else {
			byAddr[addr] = b.ID
		}
	}
	return w
}
