package resident

import "time"

// FormerServers has the buckets that still have connections to a former address, each with the time when its
// address changed. After a reload, such connections can only finish a transaction. An upgrade must end them.
type FormerServers map[string]time.Time

// MayHave reports whether a connection of a bucket may lead to its former address. leased is as in Client.
func (s FormerServers) MayHave(bucket string, leased time.Time) bool {
	return !leased.IsZero() && leased.Before(s[bucket])
}
