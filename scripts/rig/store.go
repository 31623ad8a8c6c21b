package rig

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"
)

// Redis topologies.
const (
	RedisSingle   = "single"   // one server
	RedisAddress  = "address"  // an address that follows the master; existing connections do not move
	RedisSentinel = "sentinel" // three Sentinels name the master
	RedisCluster  = "cluster"  // a Redis Cluster
)

// RedisForms lists the Redis topologies.
func RedisForms() []string { return []string{RedisSingle, RedisAddress, RedisSentinel, RedisCluster} }

// Store is a Redis deployment: the server that has the ledger and, except with
// RedisSingle, two replicas that can take over.
type Store struct {
	form      string
	servers   []*Redis // the master, which changes, and its replicas
	voters    []*Redis // other masters of a cluster, which vote in a failover
	sentinels []*Redis
	master    *Redis       // with RedisAddress, the server that nodes reach
	redirect  func(string) // with RedisAddress, sends new connections to another server
}

const (
	masterName = "ledger" // the master's name in Sentinel
	replicas   = 2
	voters     = 2
	sentinels  = 3
	// A master rejects writes if its replicas lag by more than this.
	replicaLag = 2 * time.Second
	// failoverLag is the matching limits.failover_lag.
	failoverLag = replicaLag + 2*time.Second
	// A server that does not answer for this long is considered dead.
	redisDeadAfter  = 2 * time.Second
	takeOverTimeout = 20 * time.Second
)

var errNoReplica = errors.New("no replica can take over")

// replicationSettings returns the additional settings for topologies with replicas.
func replicationSettings() []string {
	return []string{
		"--min-replicas-to-write", "1", "--min-replicas-max-lag", fmt.Sprint(replicaLag.Seconds()),
		"--repl-diskless-sync-delay", "0", "--repl-ping-replica-period", "1",
	}
}

// start runs all servers and connects them to each other.
func (s *Store) start(ctx context.Context, fleet string) error {
	for i, r := range append(append([]*Redis(nil), s.servers...), s.voters...) {
		if s.form == RedisAddress || s.form == RedisSentinel {
			r.replicaOf = nil
			if i > 0 {
				r.replicaOf = s.servers[0]
			}
		}
		if err := r.Start(ctx); err != nil {
			return err
		}
	}
	s.master = s.servers[0]
	switch s.form {
	case RedisSentinel:
		for _, r := range s.sentinels {
			if err := errors.Join(r.writeSentinel(s.master), r.Start(ctx)); err != nil {
				return err
			}
		}
	case RedisCluster:
		if err := s.formCluster(ctx, fleet); err != nil {
			return err
		}
	}
	if s.form == RedisSingle {
		return nil
	}
	return s.awaitReplicas(ctx, s.master)
}

// awaitReplicas waits until the given server is the master and all its replicas are online. With
// Sentinel, it also waits until every Sentinel has discovered the replicas and the other Sentinels.
func (s *Store) awaitReplicas(ctx context.Context, master *Redis) error {
	var last error
	if !Eventually(ctx, takeOverTimeout, func() bool {
		var m *Redis
		if m, last = s.Master(ctx); last != nil || m != master {
			return false
		}
		info, err := m.info(ctx, "replication")
		last = err
		if strings.Count(info, "state=online") < replicas {
			return false
		}
		for _, r := range s.sentinels {
			var seen map[string]string
			if seen, last = r.sentinelView(ctx); last != nil || seen["num-slaves"] != strconv.Itoa(replicas) || seen["num-other-sentinels"] != strconv.Itoa(len(s.sentinels)-1) {
				return false
			}
		}
		return true
	}) {
		return fmt.Errorf("redis %s: the master has not got its replicas: %w", s.form, last)
	}
	return nil
}

// Master returns the server that is currently announced to nodes as the master, and has the ledger.
func (s *Store) Master(ctx context.Context) (*Redis, error) {
	var addr string
	switch s.form {
	case RedisSentinel:
		var failed error
		for _, r := range s.sentinels {
			err := r.withClient(ctx, func(c *redis.Client) error {
				parts, err := redis.NewStringSliceCmd(ctx, "sentinel", "get-master-addr-by-name", masterName), error(nil)
				if err = c.Process(ctx, parts); err == nil && len(parts.Val()) == 2 {
					addr = net.JoinHostPort(parts.Val()[0], parts.Val()[1])
				}
				return err
			})
			if addr != "" {
				break
			}
			failed = errors.Join(failed, err)
		}
		if addr == "" {
			return nil, failed
		}
	case RedisCluster:
		err := s.voters[0].withClient(ctx, func(c *redis.Client) error {
			shards, err := c.ClusterShards(ctx).Result()
			most := int64(0)
			for _, shard := range shards {
				slots := int64(0)
				for _, r := range shard.Slots {
					slots += r.End - r.Start + 1
				}
				for _, n := range shard.Nodes {
					if n.Role == "master" && slots > most {
						most, addr = slots, net.JoinHostPort(n.IP, strconv.FormatInt(n.Port, 10))
					}
				}
			}
			return err
		})
		if err != nil {
			return nil, err
		}
	default:
		return s.master, nil
	}
	for _, r := range s.servers {
		if r.Address() == addr {
			return r, nil
		}
	}
	return nil, fmt.Errorf("redis %s: %q is the master", s.form, addr)
}

// settings returns a node's settings for reaching the ledger.
func (s *Store) settings(n *Node) map[string]any {
	addresses := func(lists ...[]*Redis) (all []string) {
		for _, list := range lists {
			for _, r := range list {
				all = append(all, r.Address())
			}
		}
		return all
	}
	switch s.form {
	case RedisSentinel:
		return map[string]any{"redis.addrs": addresses(s.sentinels), "redis.master_name": masterName, "limits.failover_lag": failoverLag.String()}
	case RedisCluster:
		return map[string]any{"redis.addrs": addresses(s.servers, s.voters), "redis.cluster": true, "limits.failover_lag": failoverLag.String()}
	case RedisAddress:
		return map[string]any{"redis.addr": n.redis(), "limits.failover_lag": failoverLag.String()}
	}
	return map[string]any{"redis.addr": n.redis()}
}

func (s *Store) kill() error {
	var failed []error
	for _, list := range [][]*Redis{s.sentinels, s.servers, s.voters} {
		for _, r := range list {
			failed = append(failed, r.Kill())
		}
	}
	return errors.Join(failed...)
}
