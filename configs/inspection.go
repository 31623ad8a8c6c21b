package configs

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Inspects reports whether nodes ask the server of bucket b about idle transactions. That requires
// inspect_transactions, a login, and clients in transaction pooling.
func (c *Config) Inspects(b EffectiveBucket) bool {
	return b.InspectTransactions && b.HasLogin() && c.PoolsTransactions(b)
}

// PoolsTransactions reports whether the bucket, or a route to it, uses transaction pooling.
func (c *Config) PoolsTransactions(b EffectiveBucket) bool {
	for i := range c.Routes {
		if r := &c.Routes[i]; r.Pooling == PoolingTransaction && r.AppliesTo(b.ID) {
			return true
		}
	}
	return b.Pooling == PoolingTransaction
}

// MappedToBucketLogin returns the name of the first entry of auth.users whose clients run as b's own login.
func (c *Config) MappedToBucketLogin(b EffectiveBucket) (user string, ok bool) {
	if c.Auth.Mode != AuthMapped {
		return "", false
	}
	for _, u := range c.Auth.Users {
		allowed := len(u.Buckets) == 0 || slices.ContainsFunc(u.Buckets, func(id string) bool { return strings.EqualFold(id, b.ID) })
		if allowed && u.runsAsLoginOf(b) {
			return cmp.Or(u.User, u.Principal, u.Group), true
		}
	}
	return "", false
}

func (u User) runsAsLoginOf(b EffectiveBucket) bool {
	if u.BackendUser != "" && b.Username != "" {
		return FoldName(u.BackendUser) == FoldName(b.Username)
	}
	if u.BackendKeytabFile != "" { // without a name, the keytab determines the account
		return u.BackendKeytabFile == b.KeytabFile
	}
	return u.BackendUser == ""
}

// inspectionWarnings warns of buckets in which inspect_transactions cannot work, or gives its permission to clients.
func (c *Config) inspectionWarnings() []string {
	var w []string
	for _, b := range c.EffectiveBuckets() {
		switch {
		case !b.InspectTransactions || !c.PoolsTransactions(b):
		case !b.HasLogin():
			w = append(w, fmt.Sprintf("bucket %s: inspect_transactions has no effect without a username and password; set both in the bucket", b.ID))
		case b.MaxConnections == 1:
			w = append(w, fmt.Sprintf("bucket %s: inspect_transactions has no effect with max_connections 1, because it needs a connection of its own; raise the limit", b.ID))
		}
		if !c.Inspects(b) {
			if b.IdleBlockerTimeout > 0 {
				w = append(w, fmt.Sprintf("bucket %s: idle_blocker_timeout has no effect without transaction pooling and inspect_transactions, because only the server can confirm a blocker", b.ID))
			}
			continue
		}
		if user, ok := c.MappedToBucketLogin(b); ok {
			w = append(w, fmt.Sprintf("bucket %s: the mapped user %q runs as the bucket's login, so the permission that inspection needs lets it read every session's SQL; "+
				"give that user a backend_user other than the bucket's username", b.ID, user))
		}
	}
	return Abridge(w)
}
