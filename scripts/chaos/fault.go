package main

import (
	"fmt"
	"slices"
	"strings"

	"sluice.internal/sluice.git/scripts/rig"
)

// Fault is a kind of fault to inject.
type Fault string

// The faults. Only node faults take a node number.
const (
	Kill         Fault = "kill"          // SIGKILL; started again under the same name at the end
	KillGuard    Fault = "kill-guard"    // like Kill, but the guard is killed too
	Leave        Fault = "leave"         // SIGTERM; started again at the end
	Pause        Fault = "pause"         // SIGSTOP for less than the slot timeout
	LongPause    Fault = "long-pause"    // SIGSTOP for longer than the slot timeout
	Join         Fault = "join"          // an extra node joins, and leaves at the end
	CutRedis     Fault = "cut-redis"     // partition between a node and Redis
	CutGossip    Fault = "cut-gossip"    // partition between a node and the other nodes
	CutBoth      Fault = "cut-both"      // CutRedis and CutGossip together
	CutServer    Fault = "cut-server"    // packets between a node and the SQL servers vanish
	Freeze       Fault = "freeze"        // like a suspended machine: SIGSTOP of the node and its guard, and all packets are dropped
	Slow         Fault = "slow"          // every packet that a node sends is delayed (needs netem)
	RedisKill    Fault = "redis-kill"    // SIGKILL; comes back empty
	RedisBack    Fault = "redis-restart" // saved and killed; comes back with its data
	RedisOld     Fault = "redis-old"     // SIGKILL; comes back as it was at the last redis-save
	RedisSave    Fault = "redis-save"    // no fault: keeps a copy for redis-old
	RedisFlush   Fault = "redis-flush"   // FLUSHALL
	RedisPause   Fault = "redis-pause"   // SIGSTOP
	RedisHang    Fault = "redis-hang"    // CLIENT PAUSE ALL
	RedisAway    Fault = "redis-away"    // SIGKILL for the rest of the schedule
	RedisOver    Fault = "redis-over"    // planned failover; the old master stays as a replica
	RedisCrash   Fault = "redis-crash"   // the master is killed and a replica takes over; it comes back as a replica
	SlowRedis    Fault = "slow-redis"    // latency between a node and Redis
	SlowServer   Fault = "slow-server"   // latency between a bucket's server and the nodes
	BackendKill  Fault = "backend-kill"  // a bucket's server kills sessions
	ServerAway   Fault = "server-away"   // a bucket's server kills all sessions and resets new connections
	Upgrade      Fault = "upgrade"       // the node is upgraded in place, to the same binary
	ServerOver   Fault = "server-over"   // planned failover: sessions end, logins fail meanwhile, then the servers exchange roles
	ServerDemote Fault = "server-demote" // the servers exchange roles; sessions stay on the read-only old primary
	ServerCrash  Fault = "server-crash"  // the primary crashes and its replica takes over; it returns as the replica
	ServerVanish Fault = "server-vanish" // like ServerCrash, but the primary's host sends no packet until it returns
	ServerHang   Fault = "server-hang"   // like ServerCrash, but the process stops while its host still responds, and later resumes
	DNSChange    Fault = "dns-change"    // the host name moves to the other server; the old one stays writable
	Move         Fault = "move"          // a tenant is paused for the step's duration, and moves to its other server
	LoadUniform  Fault = "load-uniform"  // no fault: clients choose any node
	LoadOn       Fault = "load-on"       // no fault: all clients choose the step's node
)

// target is the component that a fault affects. Faults on one target cannot overlap.
type target int

const (
	targetNode target = iota
	targetRedis
	targetLoad
	targetRedisLink // a node's link to Redis
	targetServer    // a bucket's server
	targetServerLink
	targetPathToServers // a node's path to the SQL servers
	targetTenant
)

// traits are the properties of a kind of fault.
type traits struct {
	target      target
	hasDuration bool // the fault has a duration
	network     bool // the fault needs a network namespace per node
	weight      int  // frequency in random schedules; 0: never chosen directly
}

var faults = map[Fault]traits{
	Kill:         {target: targetNode, hasDuration: true, weight: 4},
	KillGuard:    {target: targetNode, hasDuration: true, weight: 2},
	Leave:        {target: targetNode, hasDuration: true, weight: 3},
	Pause:        {target: targetNode, hasDuration: true, weight: 4},
	LongPause:    {target: targetNode, hasDuration: true, weight: 1},
	Join:         {target: targetNode, hasDuration: true, weight: 2},
	CutRedis:     {target: targetNode, hasDuration: true, network: true, weight: 5},
	CutGossip:    {target: targetNode, hasDuration: true, network: true, weight: 5},
	CutBoth:      {target: targetNode, hasDuration: true, network: true, weight: 3},
	CutServer:    {target: targetPathToServers, hasDuration: true, network: true, weight: 8},
	Freeze:       {target: targetNode, hasDuration: true, network: true, weight: 4},
	Slow:         {target: targetNode, hasDuration: true, network: true, weight: 2},
	RedisKill:    {target: targetRedis, hasDuration: true, weight: 3},
	RedisBack:    {target: targetRedis, hasDuration: true, weight: 2},
	RedisOld:     {target: targetRedis, hasDuration: true, weight: 2},
	RedisSave:    {target: targetRedis},
	RedisFlush:   {target: targetRedis, weight: 2},
	RedisPause:   {target: targetRedis, hasDuration: true, weight: 2},
	RedisHang:    {target: targetRedis, hasDuration: true, weight: 2},
	RedisAway:    {target: targetRedis, weight: 1},
	RedisOver:    {target: targetRedis, weight: 4},
	RedisCrash:   {target: targetRedis, hasDuration: true, weight: 4},
	SlowRedis:    {target: targetRedisLink, hasDuration: true, weight: 3},
	SlowServer:   {target: targetServerLink, hasDuration: true, weight: 3},
	BackendKill:  {target: targetServer, weight: 3},
	ServerAway:   {target: targetServer, hasDuration: true, weight: 2},
	Upgrade:      {target: targetNode, hasDuration: true, weight: 6},
	ServerOver:   {target: targetServer, hasDuration: true, weight: 4},
	ServerDemote: {target: targetServer, weight: 3},
	ServerCrash:  {target: targetServer, hasDuration: true, weight: 4},
	ServerVanish: {target: targetServer, hasDuration: true, weight: 4},
	ServerHang:   {target: targetServer, hasDuration: true, weight: 4},
	DNSChange:    {target: targetServer, weight: 8},
	Move:         {target: targetTenant, hasDuration: true, weight: 10},
	LoadUniform:  {target: targetLoad},
	LoadOn:       {target: targetLoad},
}

// harmless reports whether a step should have no effect on clients. A move must not disturb other tenants.
func (f Fault) harmless() bool { return f == RedisSave || f == LoadUniform || f == LoadOn || f == Move }

// namesNode reports whether a step with this fault needs a node number in Step.Node.
func (f Fault) namesNode() bool { return f.affectsNode() || f == LoadOn }

// affectsNode reports whether a fault directly affects only one node.
func (f Fault) affectsNode() bool {
	t := faults[f].target
	return t == targetNode || t == targetRedisLink || t == targetPathToServers
}

// affectsServer reports whether a fault affects a bucket's server, which the step names.
func (f Fault) affectsServer() bool {
	t := faults[f].target
	return t == targetServer || t == targetServerLink
}

// slows reports whether a fault adds the step's latency to a link.
func (f Fault) slows() bool { return f == SlowRedis || f == SlowServer }

// cuts reports whether a fault severs links, and so can be one-directional.
func (f Fault) cuts() bool {
	return f == CutRedis || f == CutGossip || f == CutBoth || f == CutServer
}

// suspendsNode reports whether a fault stops a node's process.
func (f Fault) suspendsNode() bool { return f == Pause || f == LongPause || f == Freeze }

// fitsRedis reports whether a fault applies to a Redis topology. Data loss needs a single server, and a
// failover needs replicas.
func (f Fault) fitsRedis(form string) bool {
	switch f {
	case RedisKill, RedisBack, RedisOld, RedisSave, RedisAway:
		return form == rig.RedisSingle
	case RedisOver, RedisCrash:
		return form != rig.RedisSingle
	case SlowRedis:
		return form == rig.RedisSingle || form == rig.RedisAddress
	}
	return true
}

// failsOver reports whether a fault makes another server the primary.
func (f Fault) failsOver() bool {
	return f == ServerOver || f == ServerDemote || f == ServerCrash || f == ServerVanish || f == ServerHang || f == DNSChange
}

// fitsServers reports whether a fault can be applied to servers in the given topology.
func (f Fault) fitsServers(form string) bool {
	switch f {
	case DNSChange:
		return form == rig.ServersDNS
	case ServerDemote, ServerHang: // a mirror has no sessions
		return form == rig.ServersDNS || form == rig.ServersHosts
	}
	return !f.failsOver() || form != rig.ServersSingle
}

// randomFaults lists the faults that random schedules choose from, in the order
// of their names.
func randomFaults(network bool) []Fault {
	var all []Fault
	for f, t := range faults {
		if t.weight > 0 && (network || !t.network) {
			all = append(all, f)
		}
	}
	slices.Sort(all)
	return all
}

// parseFaults parses comma-separated fault names. Empty text selects all that the
// network supports.
func parseFaults(text string, network bool) ([]Fault, error) {
	if text == "" {
		return randomFaults(network), nil
	}
	var list []Fault
	for name := range strings.SplitSeq(text, ",") {
		f := Fault(strings.TrimSpace(name))
		t, ok := faults[f]
		switch {
		case !ok || t.weight == 0:
			return nil, fmt.Errorf("--faults: %q is none of %v", name, randomFaults(true))
		case t.network && !network:
			return nil, fmt.Errorf("--faults: %s needs --netns", f)
		}
		if !slices.Contains(list, f) {
			list = append(list, f)
		}
	}
	slices.Sort(list)
	return list, nil
}
