package configs

import "fmt"

// Inspects reports whether nodes ask the server of bucket b about idle transactions. That requires
// inspect_transactions, a login, and clients in transaction pooling.
func (c *Config) Inspects(b EffectiveBucket) bool {
	return b.InspectTransactions && b.HasLogin() && c.poolsTransactions(b)
}

// poolsTransactions reports whether the bucket, or a route to it, uses transaction pooling.
func (c *Config) poolsTransactions(b EffectiveBucket) bool {
	for i := range c.Routes {
		if r := &c.Routes[i]; r.Pooling == PoolingTransaction && r.AppliesTo(b.ID) {
			return true
		}
	}
	return b.Pooling == PoolingTransaction
}

// inspectionWarnings warns of buckets in which inspect_transactions cannot work.
func (c *Config) inspectionWarnings() []string {
	var w []string
	for _, b := range c.EffectiveBuckets() {
		switch {
		case !b.InspectTransactions || !c.poolsTransactions(b):
		case !b.HasLogin():
			w = append(w, fmt.Sprintf("bucket %s: inspect_transactions has no effect without a username and password; set both in the bucket", b.ID))
		case b.MaxConnections == 1:
			w = append(w, fmt.Sprintf("bucket %s: inspect_transactions has no effect with max_connections 1, because it needs a connection of its own; raise the limit", b.ID))
		}
	}
	return abridge(w)
}
