package rig

import (
	"context"
	"errors"
	"fmt"
	"strings"
)

// replica returns a running replica.
func (s *Store) replica(ctx context.Context, master *Redis) (*Redis, error) {
	for _, r := range s.servers {
		if r == master || !r.proc.Running() {
			continue
		}
		if info, err := r.info(ctx, "replication"); err == nil && strings.Contains(info, "role:slave") {
			return r, nil
		}
	}
	return nil, errNoReplica
}

// FailOver performs a planned failover, in which the old master becomes a replica. It returns when
// the new master is available.
func (s *Store) FailOver(ctx context.Context) error {
	old, err := s.Master(ctx)
	if err != nil {
		return err
	}
	next, err := s.replica(ctx, old)
	if err != nil {
		return err
	}
	switch s.form {
	case RedisAddress:
		if err := old.do(ctx, "FAILOVER", "TO", next.host, next.port, "TIMEOUT", takeOverTimeout.Milliseconds()); err != nil {
			return err
		}
		return s.takeOver(ctx, next)
	case RedisSentinel:
		err = s.sentinels[0].do(ctx, "SENTINEL", "FAILOVER", masterName)
	case RedisCluster:
		err = next.do(ctx, "CLUSTER", "FAILOVER")
	}
	if err != nil {
		return err
	}
	return s.awaitNewMaster(ctx, old)
}

// Crash kills the master. A replica takes over, and the old master returns as a replica.
func (s *Store) Crash(ctx context.Context) (comeBack func() error, err error) {
	old, err := s.Master(ctx)
	if err != nil {
		return nil, err
	}
	if err := old.Kill(); err != nil {
		return nil, err
	}
	ctx = context.WithoutCancel(ctx)
	if s.form == RedisAddress {
		// Simulate failure detection before the address moves.
		Sleep(ctx, redisDeadAfter)
		next, err := s.replica(ctx, old)
		if err == nil {
			err = errors.Join(next.do(ctx, "REPLICAOF", "NO", "ONE"), s.takeOver(ctx, next))
		}
		if err != nil {
			return nil, errors.Join(err, old.Start(ctx))
		}
	}
	return func() error {
		if s.form != RedisCluster {
			master, err := s.Master(ctx)
			if err != nil {
				return errors.Join(err, old.Start(ctx))
			}
			if old.replicaOf = master; master == old {
				old.replicaOf = nil // it returned before a replica took over
			}
		}
		return old.Start(ctx)
	}, nil
}

// takeOver waits until next is a master, makes the others its replicas, and points the address to
// it.
func (s *Store) takeOver(ctx context.Context, next *Redis) error {
	if !Eventually(ctx, takeOverTimeout, func() bool {
		info, err := next.info(ctx, "replication")
		return err == nil && strings.Contains(info, "role:master")
	}) {
		return fmt.Errorf("%w: %s", errNoReplica, next.Address())
	}
	var failed []error
	for _, r := range s.servers {
		if r != next && r.proc.Running() {
			failed = append(failed, r.do(ctx, "REPLICAOF", next.host, next.port))
		}
	}
	s.master = next
	s.redirect(next.Address())
	return errors.Join(failed...)
}

// awaitNewMaster waits until a server other than old is the master.
func (s *Store) awaitNewMaster(ctx context.Context, old *Redis) error {
	if !Eventually(ctx, takeOverTimeout, func() bool { m, err := s.Master(ctx); return err == nil && m != old }) {
		return fmt.Errorf("redis %s: %s is still the master", s.form, old.Address())
	}
	return nil
}
