package readiness

import (
	"hash/maphash"
	"strings"
)

// pools tracks the connection demand of each group of clients that can share connections. Names
// are kept only as hashes. Groups beyond maxPools count as one.
type pools struct {
	seed      maphash.Seed
	byLogin   map[uint64]*gauge
	rest      gauge
	users     map[uint64]struct{}
	databases map[uint64]struct{} // pairs of user and database
}

// poolKeyHashes has the hashes of a user, of the user with a database, and of the user with a host.
type poolKeyHashes struct{ user, database, host uint64 }

func (p *pools) gaugeFor(l Login, host string) (*gauge, poolKeyHashes) {
	if p.byLogin == nil {
		*p = pools{seed: maphash.MakeSeed(), byLogin: map[uint64]*gauge{}, users: map[uint64]struct{}{}, databases: map[uint64]struct{}{}}
	}
	l.User, l.Database = strings.ToLower(l.User), strings.ToLower(l.Database)
	key := maphash.Comparable(p.seed, l)
	withUser := func(name string) uint64 { return maphash.Comparable(p.seed, [2]string{l.User, name}) }
	hashes := poolKeyHashes{maphash.String(p.seed, l.User), withUser(l.Database), withUser(host)}
	if p.byLogin[key] == nil {
		if len(p.byLogin) >= maxPools {
			return &p.rest, hashes
		}
		p.byLogin[key] = new(gauge)
		p.users[hashes.user] = struct{}{}
		p.databases[hashes.database] = struct{}{}
	}
	return p.byLogin[key], hashes
}

func (p *pools) snapshot() Pools {
	s := Pools{Logins: len(p.users), Databases: len(p.databases), Connections: p.rest.peak, Truncated: len(p.byLogin) >= maxPools}
	for _, g := range p.byLogin {
		s.Connections += g.peak
	}
	return s
}
