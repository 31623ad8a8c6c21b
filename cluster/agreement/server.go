package agreement

import (
	"slices"
	"sync"

	"sluice.internal/sluice.git/configs"
)

// Server is what one node knows about the identity of a bucket's server. Nodes may reach the same
// server through different host names, so Server also records what logins have revealed.
type Server struct {
	ID        string   `json:"id"`
	Host      uint64   `json:"host"`
	AllHosts  uint64   `json:"all_hosts"`           // hash of the host and failover_hosts, independent of their order
	Former    []uint64 `json:"former,omitempty"`    // hashes of the hosts that reloads have replaced
	Endpoints []uint64 `json:"endpoints,omitempty"` // hashes of the IP addresses and ports that logins have reached
	Names     []uint64 `json:"names,omitempty"`     // hashes of the @@SERVERNAME values that logins have returned
}

func serverOf(b configs.EffectiveBucket) Server {
	s := Server{ID: b.ID, Host: hash(b.Addr()), AllHosts: mix(hash(b.Addr()))}
	for _, address := range b.FailoverHosts {
		s.AllHosts += mix(hash(address))
	}
	return s
}

func overlap(a, b []uint64) bool {
	return slices.ContainsFunc(a, func(v uint64) bool { return slices.Contains(b, v) })
}

// differs reports whether two nodes' writes may reach different servers.
func (s Server) differs(o Server) bool {
	sameName := overlap(s.Names, o.Names)
	switch {
	case s.Host == o.Host, s.AllHosts == o.AllHosts:
		return false
	case len(s.Names) > 0 && len(o.Names) > 0 && !sameName:
		// Different server names mean different servers. Test this before the endpoints, because many
		// Azure SQL servers share one endpoint.
		return true
	case overlap(s.Endpoints, o.Endpoints):
		return false
	case slices.Contains(s.Former, o.Host), slices.Contains(o.Former, s.Host):
		return true // one node missed a host change; equal names prove nothing, because a cloned server keeps its name
	case len(s.Endpoints) == 0, len(o.Endpoints) == 0: // one node has not logged in yet, so only an edited host counts as a difference
		return len(s.Former)+len(o.Former) > 0
	}
	return !sameName
}

// maxRemembered bounds each list of a Server. An availability group has up to nine replicas.
const maxRemembered = 9

// remember returns list with v at the front, or unchanged if it already contains v. A full list loses
// its oldest value. The argument's array is never modified.
func remember(list []uint64, v uint64) []uint64 {
	if slices.Contains(list, v) {
		return list
	}
	return append([]uint64{v}, list[:min(len(list), maxRemembered-1)]...)
}

// Servers collects the endpoints and names of each bucket's server from logins. The zero value is
// ready for concurrent use.
type Servers struct {
	mu      sync.Mutex
	byID    map[string]*Server
	removed []string // the IDs in byID whose buckets were removed, oldest first
}

// maxRemoved bounds the removed buckets that Servers remembers.
const maxRemoved = 128

// Remove records that a reload has removed a bucket. The latest removed buckets keep their records, because adding one
// again with another host is a change of host that other nodes may have missed.
func (s *Servers) Remove(id string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.removed = append(s.removed, id)
	if len(s.removed) > maxRemoved {
		delete(s.byID, s.removed[0])
		s.removed = slices.Delete(s.removed, 0, 1)
	}
}

// Track records a bucket's current address, and returns the function to call after each login there.
func (s *Servers) Track(b configs.EffectiveBucket) (loggedIn func(remote, name string)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byID == nil {
		s.byID = map[string]*Server{}
	}
	s.removed = slices.DeleteFunc(s.removed, func(id string) bool { return id == b.ID })
	at := new(serverOf(b))
	if old := s.byID[b.ID]; old != nil && old.Host == at.Host {
		at = old
	} else if old != nil {
		at.Former = remember(old.Former, old.Host)
	}
	s.byID[b.ID] = at
	return func(remote, name string) {
		s.mu.Lock()
		defer s.mu.Unlock()
		at.Endpoints = remember(at.Endpoints, hash(remote))
		if name != "" {
			at.Names = remember(at.Names, hash(name))
		}
	}
}

// withLoginData returns the configured servers with their recorded former hosts, endpoints and names.
func (s *Servers) withLoginData(configured map[string]Server) map[string]Server {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := make(map[string]Server, len(configured))
	for name, server := range configured {
		if at := s.byID[server.ID]; at != nil && at.Host == server.Host {
			server.Former = at.Former
			server.Endpoints = at.Endpoints
			server.Names = at.Names
		}
		all[name] = server
	}
	return all
}
