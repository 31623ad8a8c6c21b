// Package gate decides which clients an operator's pauses apply to, and whether the mapping still
// names a client's bucket. It does no I/O.
package gate

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// Kind is the attribute by which a pause selects clients.
type Kind string

// The kinds of pauses.
const (
	Database    Kind = "database"
	User        Kind = "user"
	ServerName  Kind = "server_name"
	Application Kind = "application"
	Address     Kind = "address"
)

// Pause selects clients whose requests must wait.
type Pause struct {
	Kind Kind   `json:"kind"`
	Name string `json:"name"` // for Address, an IP address or a CIDR prefix
}

func (p Pause) String() string { return fmt.Sprintf("%s %q", p.Kind, p.Name) }

// Key returns a normalized form of p, so that equivalent pauses compare equal.
func (p Pause) Key() Pause {
	if network, ok := p.Network(); ok {
		return Pause{Address, network.String()}
	}
	return Pause{p.Kind, fold(p.Name)}
}

// ServerHost returns the host in a login's server name, which may carry a protocol,
// an instance and a port: tcp:host\instance,port. FreeTDS's ODBC driver sends a
// zero in place of the comma.
func ServerHost(s string) string {
	if proto, rest, ok := strings.Cut(s, ":"); ok && strings.EqualFold(proto, "tcp") {
		s = rest
	}
	if i := strings.IndexAny(s, ",\\\x00"); i >= 0 {
		s = s[:i]
	}
	return s
}

// Network returns the addresses of an Address pause. ok is false if it names none.
func (p Pause) Network() (network netip.Prefix, ok bool) {
	if p.Kind != Address {
		return network, false
	}
	if a, err := netip.ParseAddr(p.Name); err == nil {
		a = a.Unmap()
		return netip.PrefixFrom(a, a.BitLen()), true
	}
	network, err := netip.ParsePrefix(p.Name)
	return network.Masked(), err == nil
}

// fold ignores case and trailing spaces, as SQL Server's usual collations do.
func fold(name string) string { return strings.ToLower(strings.TrimRight(name, " ")) }

// SameName reports whether two names are the same database, user or application.
func SameName(a, b string) bool {
	return strings.EqualFold(strings.TrimRight(a, " "), strings.TrimRight(b, " "))
}

// Client has the attributes that pauses and the mapping are matched against.
type Client struct {
	User, App string
	UserAlias string // another spelling of User, or empty
	Server    string // the server name of the login, as the client has sent it
	Address   netip.Addr
	Database  string  // the database that the login names
	Others    []Place // the login's default database, and those that the client has entered with USE
}

// Tenants returns the databases, the user and the server name of a client, each in the form of a Pause.
func (c *Client) Tenants() []Pause {
	all := []Pause{{Database, c.Database}, {User, c.User}, {ServerName, ServerHost(c.Server)}}
	if c.UserAlias != "" {
		all = append(all, Pause{User, c.UserAlias})
	}
	for _, other := range c.Others {
		all = append(all, Pause{Database, other.Name})
	}
	return all
}

// Set is an immutable set of pauses. The zero value is empty.
type Set struct {
	byKey    map[Pause]Pause
	kinds    []Kind // those that occur in byKey
	networks []network
}

type network struct {
	prefix netip.Prefix
	pause  Pause
}

// NewSet indexes the given pauses.
func NewSet(pauses ...Pause) Set {
	s := Set{byKey: make(map[Pause]Pause, len(pauses))}
	for _, p := range pauses {
		if prefix, ok := p.Network(); ok {
			s.networks = append(s.networks, network{prefix, p})
		}
		s.byKey[p.Key()] = p
		if !slices.Contains(s.kinds, p.Kind) {
			s.kinds = append(s.kinds, p.Kind)
		}
	}
	return s
}

// Empty reports whether nothing is paused.
func (s *Set) Empty() bool { return len(s.byKey) == 0 }

// Match returns a pause that applies to a client.
func (s *Set) Match(c *Client) (first Pause, found bool) {
	s.each(c, func(p Pause) bool {
		first, found = p, true
		return false
	})
	return first, found
}

// MatchAll returns every pause that applies to a client, once each.
func (s *Set) MatchAll(c *Client) (all []Pause) {
	s.each(c, func(p Pause) bool {
		if !slices.Contains(all, p) {
			all = append(all, p)
		}
		return true
	})
	return all
}

// each calls yield with the pauses that apply to a client, until it returns false. It may repeat one.
func (s *Set) each(c *Client, yield func(Pause) bool) {
	if s.Empty() {
		return
	}
	for _, key := range [...]Pause{{Database, c.Database}, {User, c.User}, {User, cmp.Or(c.UserAlias, c.User)}, {Application, c.App}, {ServerName, ServerHost(c.Server)}} {
		if !slices.Contains(s.kinds, key.Kind) {
			continue
		}
		if p, ok := s.byKey[key.Key()]; ok && !yield(p) {
			return
		}
	}
	for _, other := range c.Others {
		if p, ok := s.byKey[Pause{Database, other.Name}.Key()]; ok && !yield(p) {
			return
		}
	}
	for _, n := range s.networks {
		if n.prefix.Contains(c.Address.Unmap().WithZone("")) && !yield(n.pause) {
			return
		}
	}
}
