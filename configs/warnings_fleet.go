package configs

import (
	"fmt"
	"net"
	"time"
)

// shortLoan is the threshold for warning about a short loan time: a borrowed slot must be
// released more than a second before the loan expires, and be renewed before that.
const shortLoan = 2 * time.Second

// fleetWarnings returns warnings about redis, gossip and limits.
func (c *Config) fleetWarnings() []string {
	var w []string
	warn := func(format string, args ...any) { w = append(w, fmt.Sprintf(format, args...)) }

	if c.origins.has("redis.heartbeat_ttl") {
		warn("redis.heartbeat_ttl is obsolete and ignored: use limits.hold_time instead")
	}
	if c.Limits.Bootstrap {
		warn("limits.bootstrap is on, which is safe only for the first start of a new fleet; remove it afterwards")
	}
	if !c.Fleet() {
		warn("redis.addr is not set: this is a single node, and max_connections is not shared with other nodes")
		if len(c.Gossip.Join) > 0 {
			warn("gossip.join is not used: without redis.addr, this is a single node")
		}
		if len(c.Limits.Witnesses) > 0 {
			warn("limits.witnesses is not used: without redis.addr, this is a single node")
		}
		return w
	}
	w = append(w, c.redisWarnings()...)

	if c.Limits.LoanTime < shortLoan {
		warn("limits.loan_time %s is short: the last second of a loan is reserved for closing connections; use 2s or more", formatDuration(c.Limits.LoanTime))
	}
	switch len(c.Limits.Witnesses) {
	case 0:
		warn("limits.witnesses is not set: a Redis outage longer than limits.hold_time (%s) closes all backend connections; list 3 nodes", formatDuration(c.Limits.HoldTime))
	case 1:
		warn("limits.witnesses names one node: while it is down, the slots of failed nodes are not released, and a Redis outage longer than limits.hold_time (%s) closes all backend connections; list 3 nodes", formatDuration(c.Limits.HoldTime))
	}
	return w
}

func (c *Config) redisWarnings() []string {
	var w []string
	warn := func(format string, args ...any) { w = append(w, fmt.Sprintf(format, args...)) }
	r := c.Redis
	if r.Password == "" {
		for _, seed := range r.Seeds() {
			host, _, err := net.SplitHostPort(seed)
			if err == nil && host != "" && !IsLoopback(host) {
				warn("redis.password is not set: anyone who can reach Redis at %s can change the ledger", seed)
				break
			}
		}
	}
	if c.Limits.FailoverLag == 0 && (r.MasterName != "" || r.Cluster) {
		warn("limits.failover_lag is 0: after a Redis failover, the former master may keep granting slots; set it to min-replicas-max-lag plus 2s")
	}
	if r.MasterName == "" && (r.SentinelUsername != "" || r.SentinelPassword != "") {
		warn("redis.sentinel_username and redis.sentinel_password are not used: redis.master_name is not set")
	}
	switch {
	case !r.TLS && (r.TLSCAFile != "" || r.TLSServerName != "" || r.TLSSkipVerify):
		warn("redis.tls is off: redis.tls_ca_file, redis.tls_server_name and redis.tls_skip_verify are not used")
	case r.TLS && r.TLSSkipVerify && r.TLSCAFile != "":
		warn("redis.tls_ca_file is not used: redis.tls_skip_verify is on")
	case r.TLS && r.TLSSkipVerify:
		warn("redis.tls_skip_verify is on: an attacker between this node and Redis can change the ledger")
	}
	return w
}
