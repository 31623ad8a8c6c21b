package rig

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/redis/go-redis/v9"
)

// formCluster assigns one hash slot to each voter, and all others to the first server.
func (s *Store) formCluster(ctx context.Context, fleet string) error {
	first := s.servers[0]
	err := first.withClient(ctx, func(c *redis.Client) error {
		slot, err := c.ClusterKeySlot(ctx, "{"+fleet+"}").Result()
		if err != nil {
			return err
		}
		const slots = 16384
		from := 0 // the voters' first hash slot
		if slot < voters {
			from = slots - voters
		}
		for i, v := range s.voters {
			if err := v.do(ctx, "CLUSTER", "ADDSLOTS", from+i); err != nil {
				return err
			}
		}
		if from == 0 {
			return c.ClusterAddSlotsRange(ctx, voters, slots-1).Err()
		}
		return c.ClusterAddSlotsRange(ctx, 0, from-1).Err()
	})
	if err != nil {
		return err
	}
	others := append(append([]*Redis(nil), s.servers[1:]...), s.voters...)
	for i, r := range others {
		// Distinct initial epochs avoid an epoch collision.
		if err := errors.Join(r.do(ctx, "CLUSTER", "SET-CONFIG-EPOCH", i+2), r.do(ctx, "CLUSTER", "MEET", first.host, first.port, first.bus)); err != nil {
			return err
		}
	}
	var id string
	if err := first.withClient(ctx, func(c *redis.Client) (err error) { id, err = c.ClusterMyID(ctx).Result(); return err }); err != nil {
		return err
	}
	for _, r := range s.servers[1:] {
		var last error
		if !Eventually(ctx, takeOverTimeout, func() bool { last = r.do(ctx, "CLUSTER", "REPLICATE", id); return last == nil }) {
			return last
		}
	}
	for _, r := range append(others, first) {
		if !Eventually(ctx, takeOverTimeout, func() bool {
			up := false
			_ = r.withClient(ctx, func(c *redis.Client) error {
				up = strings.Contains(c.ClusterInfo(ctx).Val(), "cluster_state:ok")
				return nil
			})
			return up
		}) {
			return fmt.Errorf("redis %s: not a whole", s.form)
		}
	}
	return nil
}

// writeSentinel writes a Sentinel's configuration and state file.
func (r *Redis) writeSentinel(master *Redis) error {
	text := fmt.Sprintf(`port %d
bind %s
dir %s
protected-mode no
sentinel monitor %[4]s %[5]s %[6]d 2
sentinel down-after-milliseconds %[4]s %[7]d
sentinel failover-timeout %[4]s 6000
sentinel parallel-syncs %[4]s %[8]d
`, r.port, r.host, r.dir, masterName, master.host, master.port, redisDeadAfter.Milliseconds(), replicas)
	r.config = filepath.Join(r.dir, "sentinel.conf")
	return os.WriteFile(r.config, []byte(text), 0o600)
}

// sentinelView returns a Sentinel's view of the master.
func (r *Redis) sentinelView(ctx context.Context) (seen map[string]string, err error) {
	err = r.withClient(ctx, func(c *redis.Client) error {
		cmd := redis.NewMapStringStringCmd(ctx, "sentinel", "master", masterName)
		err := c.Process(ctx, cmd)
		seen = cmd.Val()
		return err
	})
	return seen, err
}

// newStore prepares the Redis servers in the requested topology.
func (c *Cluster) newStore() (*Store, error) {
	form := cmp.Or(c.opts.RedisForm, RedisSingle)
	if !slices.Contains(RedisForms(), form) {
		return nil, fmt.Errorf("redis: no form %q; there are %v", form, RedisForms())
	}
	path, err := exec.LookPath("redis-server")
	if err != nil {
		return nil, fmt.Errorf("redis-server is needed: %w", err)
	}
	s := &Store{form: form, redirect: func(to string) {
		for _, n := range c.Nodes {
			n.relay.Lead(to)
		}
	}}
	network := c.opts.Network
	usual := redisPort
	add := func(list *[]*Redis, count int, extra ...string) error {
		for range count {
			name := "redis"
			if usual > redisPort {
				name = fmt.Sprint("redis-", usual)
			}
			r := &Redis{
				path: path, prefix: network.Command(0), host: network.Redis(),
				dir: filepath.Join(c.opts.Dir, name), persistence: c.opts.Persistence, extra: extra,
			}
			var err error
			if r.port, err = network.Port(usual); err != nil {
				return err
			}
			if s.form == RedisCluster {
				if r.bus, err = network.Port(usual + busOffset); err != nil {
					return err
				}
				r.extra = append([]string{"--cluster-port", strconv.Itoa(r.bus)}, extra...)
			}
			if err := os.MkdirAll(r.dir, 0o700); err != nil {
				return err
			}
			*list = append(*list, r)
			usual++
		}
		return nil
	}
	switch s.form {
	case RedisSingle:
		err = add(&s.servers, 1)
	case RedisAddress:
		err = add(&s.servers, 1+replicas, replicationSettings()...)
	case RedisSentinel:
		err = errors.Join(add(&s.servers, 1+replicas, replicationSettings()...), add(&s.sentinels, sentinels))
	case RedisCluster:
		inCluster := []string{
			"--cluster-enabled", "yes", "--cluster-node-timeout", fmt.Sprint(redisDeadAfter.Milliseconds()),
			"--cluster-replica-validity-factor", "0", "--cluster-require-full-coverage", "no", "--cluster-allow-replica-migration", "no",
		}
		err = errors.Join(add(&s.servers, 1+replicas, append(inCluster, replicationSettings()...)...), add(&s.voters, voters, inCluster...))
	}
	return s, err
}

// busOffset is the offset of the Redis Cluster bus port from the client port.
const busOffset = 10000
