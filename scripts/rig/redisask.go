package rig

import (
	"context"
	"fmt"
	"time"

	"github.com/redis/go-redis/v9"
)

func (r *Redis) info(ctx context.Context, section string) (text string, err error) {
	err = r.withClient(ctx, func(c *redis.Client) (err error) { text, err = c.Info(ctx, section).Result(); return err })
	return text, err
}

func (r *Redis) do(ctx context.Context, words ...any) error {
	return r.withClient(ctx, func(c *redis.Client) error { return c.Do(ctx, words...).Err() })
}

// withClient calls a function with a client for the server.
func (r *Redis) withClient(_ context.Context, what func(*redis.Client) error) error {
	c := redis.NewClient(&redis.Options{
		Addr: r.Address(), Protocol: 2, DisableIdentity: true, MaxRetries: -1, DialerRetries: 1,
		DialTimeout: time.Second, ReadTimeout: redisStopTimeout, PoolSize: 1,
	})
	defer c.Close() //nolint:errcheck // no command is pending
	if err := what(c); err != nil {
		return fmt.Errorf("redis %s: %w", r.Address(), err)
	}
	return nil
}
