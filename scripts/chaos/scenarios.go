package main

import (
	"cmp"
	"slices"
	"time"

	"sluice.internal/sluice.git/scripts/rig"
)

// scenario is a fixed schedule, whose results can be compared between versions.
type scenario struct {
	about   string
	network bool // needs --netns
	length  time.Duration
	redis   string   // Redis topology, if the scenario needs one
	servers string   // server topology, if the scenario needs one
	set     []string // key=value for every node's configuration
	// sessionTimeout overrides the clients' session timeout.
	sessionTimeout time.Duration
	steps          func(o *Options) []Step
}

// at returns a step that starts the given number of seconds after the warm-up.
func at(seconds float64, f Fault, node int, length time.Duration) Step {
	return Step{At: time.Duration(seconds * float64(time.Second)), Fault: f, Node: node, For: length}
}

// atServer returns a step for the first bucket's server, timed in seconds after the warm-up.
func atServer(seconds float64, f Fault, length time.Duration) Step {
	st := at(seconds, f, 0, length)
	st.Bucket = 1
	return st
}

// scenarios lists the fixed schedules. The hot-node and fairness scenarios take
// measurements (see measures.go).
func scenarios() map[string]scenario {
	const s = time.Second
	one := func(st ...Step) func(*Options) []Step { return func(*Options) []Step { return st } }
	return map[string]scenario{
		"join":       {about: "a node more joins a busy fleet and leaves again", length: 14 * s, steps: func(o *Options) []Step { return []Step{at(1, Join, o.Nodes+1, 8*s)} }},
		"leave":      {about: "a node is terminated and comes back", length: 14 * s, steps: one(at(1, Leave, 2, 8*s))},
		"kill":       {about: "a node is killed; its host still answers for it", length: 22 * s, steps: one(at(1, Kill, 2, 16*s))},
		"kill-guard": {about: "a node is killed together with its guard: only silence tells", length: 26 * s, steps: one(at(1, KillGuard, 2, 20*s))},
		"rejoin":     {about: "a node is killed and started again at once, twice", length: 16 * s, steps: one(at(1, Kill, 2, 300*time.Millisecond), at(8, Kill, 2, 300*time.Millisecond))},
		"pause":      {about: "a node is stopped for less than the slot timeout, then for longer", length: 34 * s, steps: func(o *Options) []Step { return []Step{at(1, Pause, 2, o.Hold*6/10), at(13, LongPause, 3, o.Hold*3/2)} }},
		"pause-loan": {about: "a node is stopped with borrowed slots for longer than the loan time: what it keeps is counted apart", length: 16 * s, steps: func(o *Options) []Step {
			return []Step{at(1, RedisAway, 0, 0), at(2, LoadOn, 2, 0), at(6.95, LoadOn, 1, 0), at(7.1, Pause, 2, o.Loan*2), at(13, LoadUniform, 0, 0)}
		}},
		"redis-kill":  {about: "Redis is killed and comes back empty", length: 18 * s, steps: one(at(1, RedisKill, 0, 8*s))},
		"redis-flush": {about: "Redis is emptied", length: 14 * s, steps: one(at(1, RedisFlush, 0, 0))},
		"redis-rdb":   {about: "Redis is restarted with its data", length: 14 * s, steps: one(at(1, RedisBack, 0, 4*s))},
		"redis-old": {about: "Redis comes back with older data, after a node joined", length: 20 * s, steps: func(o *Options) []Step {
			return []Step{at(0.5, RedisSave, 0, 0), at(1, Join, o.Nodes+1, 17*s), at(6, RedisOld, 0, 2*s)}
		}},
		"redis-pause": {about: "Redis is stopped for longer than the slot timeout", length: 22 * s, steps: func(o *Options) []Step { return []Step{at(1, RedisPause, 0, o.Hold*2)} }},
		"redis-hang":  {about: "Redis takes commands and answers late", length: 14 * s, steps: one(at(1, RedisHang, 0, 4*s))},
		"redis-away":  {about: "Redis goes for good, a node is killed, another is started again", length: 24 * s, steps: one(at(1, RedisAway, 0, 0), at(4, Kill, 2, 8*s))},
		"slow-redis": {about: "what a node and Redis say to each other is late, then later than it may be", length: 26 * s, steps: one(
			latencyStep(1, SlowRedis, 100*time.Millisecond, 8*s), latencyStep(13, SlowRedis, 400*time.Millisecond, 8*s))},
		"slow-server": {about: "what the server and the nodes say to each other is late", length: 16 * s, steps: one(latencyStep(1, SlowServer, 80*time.Millisecond, 8*s))},
		"backend-kill": {about: "the server kills five sessions, then all, while clients use them", length: 14 * s, steps: one(
			Step{At: s, Fault: BackendKill, Bucket: 1, Count: 5}, Step{At: 6 * s, Fault: BackendKill, Bucket: 1})},
		serverAway: {
			about:  "the server goes, resets who connects and comes back; who gets an error, and how soon all is well",
			length: 20 * s, set: []string{"proxy.queue_timeout=30s"}, sessionTimeout: 30 * s,
			steps: one(Step{At: s, Fault: ServerAway, Bucket: 1, For: 10 * s}),
		},
		"upgrade": {about: "every node is upgraded in place, one at a time", length: 16 * s, steps: func(o *Options) (all []Step) {
			for i := range min(o.Nodes, 3) {
				all = append(all, at(float64(1+5*i), Upgrade, i+1, 4*s))
			}
			return all
		}},
		"move": {about: "a tenant moves while a node is down and Redis is emptied, moves back while a node is stopped, and moves during an upgrade", length: 34 * s, steps: func(o *Options) []Step {
			return []Step{
				at(0.5, Leave, 2, 7*s), at(4.5, Move, 0, s), at(7.4, RedisFlush, 0, 0),
				at(13, Move, 0, 2*s), at(14.5, LongPause, 3, o.Hold*2), at(29, Upgrade, 1, s), at(30, Move, 0, s),
			}
		}},
		"server-over": {about: "a planned failover of the SQL servers, then one that leaves sessions on the read-only replica", servers: rig.ServersHosts, length: 16 * s, steps: one(
			atServer(1, ServerOver, s), atServer(8, ServerDemote, 0))},
		"server-crash": {about: "the principal of a mirrored database crashes, and later the new one", servers: rig.ServersMirror, length: 18 * s, steps: one(
			atServer(1, ServerCrash, 5*s), atServer(9, ServerCrash, 5*s))},
		"server-vanish": {about: "the primary's host vanishes and DNS moves to the replica, as in a Multi-AZ failover", servers: rig.ServersDNS, length: 36 * s, steps: one(atServer(1, ServerVanish, 32*s))},
		"server-hang": {about: "the primary's process hangs and a listed host takes over; a node dies meanwhile, and the old primary wakes", servers: rig.ServersHosts, length: 52 * s, steps: one(
			atServer(1, ServerHang, 45*s), at(34, LoadOn, 1, 0), at(38, Kill, 2, 2*s), at(44, LoadUniform, 0, 0))},
		"dns-change": {about: "the host name moves to another server and back; both stay writable", servers: rig.ServersDNS, length: 24 * s, steps: one(
			atServer(1, DNSChange, 0), atServer(13, DNSChange, 0))},
		"cut-redis":  {about: "a node and Redis do not hear each other, for longer than the slot timeout", network: true, length: 24 * s, steps: func(o *Options) []Step { return []Step{at(1, CutRedis, 2, o.Hold*2)} }},
		"cut-gossip": {about: "a node and the others do not hear each other, for longer than the slot timeout", network: true, length: 24 * s, steps: func(o *Options) []Step { return []Step{at(1, CutGossip, 2, o.Hold*2)} }},
		"cut-both":   {about: "a node hears nobody but its clients and the server", network: true, length: 26 * s, steps: func(o *Options) []Step { return []Step{at(1, CutBoth, 2, o.Hold*2)} }},
		"cut-server": {about: "packets between a node and the servers vanish; the node dies, another time it closes what it cannot use", network: true, length: 26 * s, steps: one(
			at(1, CutServer, 2, 8*s), at(1.1, Kill, 2, 4*s), at(13, CutServer, 3, 8*s), at(15, LoadOn, 1, 0))},
		"freeze": {about: "a machine is stopped: its node, its guard and its packets; for less than the slot timeout, then for longer", network: true, length: 32 * s, steps: func(o *Options) []Step {
			return []Step{at(1, Freeze, 2, o.Hold*6/10), at(12, Freeze, 3, o.Hold*3/2)}
		}},
		"cut-oneway": {about: "what a node sends is lost, then what is sent to it", network: true, length: 36 * s, steps: oneWay},
		"redis-kill-2": {about: "Redis comes back empty while a node is stopped, another is killed", length: 24 * s, steps: func(o *Options) []Step {
			return []Step{at(1, RedisKill, 0, 3*s), at(2, Pause, 2, o.Hold/2), at(3, Kill, 3, 10*s)}
		}},
		failoverOf(rig.RedisAddress):  failover(rig.RedisAddress),
		failoverOf(rig.RedisSentinel): failover(rig.RedisSentinel),
		failoverOf(rig.RedisCluster):  failover(rig.RedisCluster),
		hotNode:                       {about: "all load on one node: with Redis up, with Redis down, and on another node with Redis down", length: 36 * s, steps: one(at(0, LoadOn, 1, 0), at(12, RedisAway, 0, 0), at(24, LoadOn, 2, 0))},
		fairness:                      {about: "equal demand on every node, together twice the capacity", length: 20 * s, steps: one()},
	}
}

// failoverOf returns the name of the failover scenario for a Redis topology.
func failoverOf(form string) string { return "failover-" + form }

// failover changes the Redis master in one topology, both by a planned failover and by a crash. All
// clients then immediately move to one node, which needs the other nodes' slots.
func failover(form string) scenario {
	const s = time.Second
	return scenario{
		about: "the master of Redis (" + form + ") hands over to a replica, then the new one is killed; how much of the limit clients have, who all go to one node meanwhile",
		redis: form, length: 32 * s,
		steps: func(*Options) []Step {
			return []Step{
				at(2, RedisOver, 0, 0), at(2.1, LoadOn, 1, 0), at(11, LoadUniform, 0, 0),
				at(15, RedisCrash, 0, 8*s), at(15.1, LoadOn, 2, 0), at(24, LoadUniform, 0, 0),
			}
		},
	}
}

// latencyStep returns a step that adds latency to a link, timed in seconds after the warm-up.
func latencyStep(seconds float64, f Fault, by, length time.Duration) Step {
	st := at(seconds, f, 0, length)
	if st.By = by; f.affectsNode() {
		st.Node = 2
	} else {
		st.Bucket = 1
	}
	return st
}

func oneWay(o *Options) []Step {
	out, in := at(1, CutBoth, 2, o.Hold*3/2), at(18, CutBoth, 3, o.Hold*3/2)
	out.Way, in.Way = wayOut, wayIn
	return []Step{out, in}
}

// Scenarios that report their own measurements.
const (
	hotNode    = "hot-node"
	fairness   = "fairness"
	serverAway = "server-away"
)

// scenarioNames lists the available scenarios; network means that links can be cut.
func scenarioNames(network bool) []string {
	var names []string
	for name, s := range scenarios() {
		if network || !s.network {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// schedule converts a scenario to a schedule.
func (s scenario) schedule(name string, o *Options) Schedule {
	return Schedule{
		Name: name, Seed: o.Seed, Nodes: o.Nodes, Limit: o.Limit, Buckets: o.Buckets,
		Duration: s.length, Persistence: rig.PersistNone, Pooling: cmp.Or(o.Pooling, poolSession),
		Redis: cmp.Or(s.redis, o.Redis, rig.RedisSingle), Servers: cmp.Or(s.servers, o.Servers, rig.ServersSingle), Steps: s.steps(o),
	}
}
