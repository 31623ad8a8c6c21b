package configs

import (
	"encoding/base64"
	"fmt"
	"net"
	"regexp"
	"strings"
	"time"
)

// minHoldTime is the minimum slot timeout. It allows three heartbeats to the
// ledger, one second apart.
const minHoldTime = 3 * time.Second

func (v *checker) fleet() {
	v.redis()
	v.gossip()
	v.limits()
	v.recovery()
}

func (v *checker) redis() {
	r := v.c.Redis
	if r.Addr != "" {
		v.hostPort("redis.addr", r.Addr)
		v.require(len(r.Addrs) == 0, "redis.addrs", r.Addrs, "cannot be used together with redis.addr; remove one of them")
	}
	for i, addr := range r.Addrs {
		v.hostPort(fmt.Sprintf("redis.addrs[%d]", i), addr)
	}
	v.require(len(r.Addrs) < 2 || r.MasterName != "" || r.Cluster, "redis.addrs", r.Addrs, "must be one address unless redis.master_name (Sentinel) or redis.cluster is set")
	v.require(r.MasterName == "" || v.c.Fleet(), "redis.addrs", r.Addrs, "must list the Sentinels when redis.master_name is set")
	v.require(!r.Cluster || v.c.Fleet(), "redis.addrs", r.Addrs, "must list nodes of the Redis Cluster when redis.cluster is true")
	v.require(!r.Cluster || r.MasterName == "", "redis.cluster", r.Cluster, "must be false when redis.master_name is set, because Redis Cluster does not use Sentinels")
	// AUTH is never sent without a password, so the user name would be ignored.
	v.require(r.Username == "" || r.Password != "", "redis.password", r.Password, "is required when redis.username is set")
	v.require(r.SentinelUsername == "" || r.SentinelPassword != "", "redis.sentinel_password", r.SentinelPassword, "is required when redis.sentinel_username is set")
	v.require(r.DB >= 0 && r.DB <= maxRedisDB, "redis.db", r.DB, "must be the number of a Redis database, 0 or more")
	v.require(!r.Cluster || r.DB == 0, "redis.db", r.DB, "must be 0 when redis.cluster is true, because Redis Cluster has only database 0")
	v.require(r.TLSServerName == "" || IsHost(r.TLSServerName), "redis.tls_server_name", r.TLSServerName, "must be a host name or an IP address, without a port")
	v.atLeastOne("redis.pool_size", r.PoolSize)
	v.positive("redis.dial_timeout", r.DialTimeout)
	v.positive("redis.read_timeout", r.ReadTimeout)
	v.positive("redis.write_timeout", r.WriteTimeout)
}

// clusterName excludes braces, which delimit the hash tag of the Redis key.
var clusterName = regexp.MustCompile(`^[A-Za-z0-9._-]{1,64}$`)

func (v *checker) gossip() {
	g := v.c.Gossip
	v.ip("gossip.bind_addr", g.BindAddr)
	v.ip("gossip.advertise_addr", g.AdvertiseAddr)
	if ip := net.ParseIP(g.AdvertiseAddr); ip != nil {
		v.require(!ip.IsUnspecified(), "gossip.advertise_addr", g.AdvertiseAddr, "must be a specific IP address of this node, not a wildcard")
	}
	if ip := net.ParseIP(g.BindAddr); ip != nil && ip.To4() == nil && ip.IsUnspecified() {
		v.require(g.AdvertiseAddr != "", "gossip.advertise_addr", g.AdvertiseAddr, "is required when gossip.bind_addr is ::")
	}
	v.port("gossip.bind_port", g.BindPort)
	v.port("gossip.peer_port", g.PeerPort)
	v.distinctPorts("gossip.peer_port", g.PeerPort, "gossip.bind_port", g.BindPort)
	if v.c.Fleet() { // a single node opens neither port
		p := v.c.Proxy
		for _, own := range []struct {
			key  string
			port int
		}{{"gossip.bind_port", g.BindPort}, {"gossip.peer_port", g.PeerPort}} {
			v.distinctPorts(own.key, own.port, "proxy.listen_port", p.ListenPort)
			v.distinctPorts(own.key, own.port, "proxy.health_check_port", p.HealthCheckPort)
			v.distinctPorts(own.key, own.port, "proxy.metrics_port", p.MetricsPort)
		}
	}
	for i, node := range g.Join {
		if !IsHost(node) {
			v.hostPort(fmt.Sprintf("gossip.join[%d]", i), node)
		}
	}
	v.require(clusterName.MatchString(g.ClusterName), "gossip.cluster_name", g.ClusterName, "must be 1 to 64 letters, digits, dots, dashes or underscores")
	oneOf(v, "gossip.preset", g.Preset, GossipLAN, GossipWAN, GossipLocal)
	hasKey := g.SecretKey != "" || g.SecretKeyFile != "" || v.problems.fileUnreadable
	v.require(hasKey || !v.c.Fleet() || IsLoopback(g.BindAddr), "gossip.secret_key", g.SecretKey,
		"is required unless gossip.bind_addr is a loopback address, because anyone could join the fleet; "+
			"generate one key with openssl rand -base64 32, save it in a file on every node, and add to the gossip section: secret_key_file: FILE")
	if g.SecretKey != "" {
		raw, err := base64.StdEncoding.DecodeString(g.SecretKey.Reveal())
		n := len(raw)
		v.require(err == nil && (n == 16 || n == 24 || n == 32), "gossip.secret_key", g.SecretKey, "must be 16, 24 or 32 bytes in base64; generate a key with openssl rand -base64 32")
	}
}

// ip accepts an IP address or "". Gossip does not resolve a name for its own address.
func (v *checker) ip(key, addr string) {
	v.require(addr == "" || net.ParseIP(addr) != nil, key, addr, "must be an IP address, without a port")
}

func (v *checker) limits() {
	l := v.c.Limits
	switch len(l.Witnesses) {
	case 0, 1, 3, 5:
	default:
		v.require(false, "limits.witnesses", l.Witnesses, "must list 1, 3 or 5 nodes, or be empty")
	}
	seen := map[string]bool{}
	for i, w := range l.Witnesses {
		v.require(w != "" && !seen[strings.ToLower(w)], fmt.Sprintf("limits.witnesses[%d]", i), w, "must be an instance id that appears only once in the list")
		seen[strings.ToLower(w)] = true
	}
	v.notNegative("limits.failover_lag", l.FailoverLag, "Redis has no replicas")
	v.require(l.HoldTime >= minHoldTime, "limits.hold_time", l.HoldTime, "must be 3s or more")
	heartbeat := v.c.Redis.HeartbeatInterval
	v.positive("redis.heartbeat_interval", heartbeat)
	v.positive("limits.loan_time", l.LoanTime)
	if third := l.HoldTime / 3; l.HoldTime >= minHoldTime { // the valid range depends on a valid hold_time
		want := "must be at most a third of limits.hold_time: " + formatDuration(third)
		v.require(heartbeat <= third, "redis.heartbeat_interval", heartbeat, want)
		v.require(l.LoanTime <= third, "limits.loan_time", l.LoanTime, want)
	}
}
