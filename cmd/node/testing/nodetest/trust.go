package nodetest

import (
	"cmp"
	"slices"

	"sluice.internal/sluice.git/configs"
)

// trustServers treats all servers as if they were on loopback, unless the test has chosen a mode that validates
// certificates. Embedded servers have self-signed ones, also at addresses in memory and under made-up names.
// It returns c itself if no bucket needs an exception.
func trustServers(c *configs.Config) *configs.Config {
	mode := cmp.Or(c.BackendTLS.Mode, configs.BackendTLSRequired)
	if mode != configs.BackendTLSRequired && mode != configs.BackendTLSLogin {
		return c
	}
	trusting, byDefault := c, *c
	byDefault.BackendTLS.Mode = ""
	for i, b := range c.Buckets {
		own := *cmp.Or(b.BackendTLS, new(configs.BackendTLS))
		if own.Mode != "" || !byDefault.Effective(b).BackendTLS.Mode.Verifies() {
			continue
		}
		if trusting == c {
			trusting = new(*c)
			trusting.Buckets = slices.Clone(c.Buckets)
		}
		own.Mode = mode
		trusting.Buckets[i].BackendTLS = &own
	}
	return trusting
}
