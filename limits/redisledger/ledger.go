package redisledger

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"

	"sluice.internal/sluice.git/limits"
)

// Ledger is the ledger in Redis. It is safe for concurrent use.
type Ledger struct {
	client  redis.UniversalClient
	config  Config
	login   atomic.Pointer[[2]string] // user name and password for new connections
	scripts map[string]*redis.Script
	key     string
	observe func(operation, status string, took time.Duration)
}

// Open validates c and returns its ledger, which connects on the first call. The caller
// must Close it.
func Open(c Config) (*Ledger, error) {
	if err := c.check(); err != nil {
		return nil, fmt.Errorf("redisledger: %w", err)
	}
	scripts, err := loadScripts()
	if err != nil {
		return nil, fmt.Errorf("redisledger: %w", err)
	}
	observe := c.Observe
	if observe == nil {
		observe = func(string, string, time.Duration) {}
	}
	l := &Ledger{config: c, scripts: scripts, key: c.Key, observe: observe}
	l.login.Store(&[2]string{c.Username, c.Password})
	l.client = c.client(func() (username, password string) {
		now := l.login.Load()
		return now[0], now[1]
	})
	return l, nil
}

// LogIn changes the credentials for new connections; open connections are kept. If
// Redis rejects the credentials, LogIn returns an error and changes nothing.
func (l *Ledger) LogIn(ctx context.Context, username, password string) error {
	next := [2]string{username, password}
	if *l.login.Load() == next {
		return nil
	}
	c := l.config
	c.PoolSize = 1
	trial := c.client(func() (string, string) { return next[0], next[1] })
	defer func() { _ = trial.Close() }()
	// Only an authentication error counts: an unreachable server says nothing about the
	// password.
	if err := trial.Info(ctx, "server").Err(); redis.IsAuthError(err) {
		return fmt.Errorf("ledger: %w", err)
	}
	l.login.Store(&next)
	return nil
}

// Close closes all connections. Calls in progress fail.
func (l *Ledger) Close() error { return l.client.Close() }

// Do executes op. After an error the outcome is unknown: the op may have taken effect,
// may do so later, or may never, and must be retried unchanged. The error wraps
// [ErrRange], [ErrData], a [*FormatError] or a connection error. A key that holds other
// data yields the status [limits.WrongType], not an error.
func (l *Ledger) Do(ctx context.Context, op limits.Op) (limits.Reply, error) {
	name, began := limits.OpName(op), time.Now()
	r, err := l.do(ctx, name, op)
	if err != nil {
		l.observe(name, "ERROR", time.Since(began))
		return limits.Reply{}, fmt.Errorf("ledger: %s: %w", name, err)
	}
	l.observe(name, string(r.Status), time.Since(began))
	return r, nil
}

func (l *Ledger) do(ctx context.Context, name string, op limits.Op) (limits.Reply, error) {
	if err := checkRanges(op); err != nil {
		return limits.Reply{}, err
	}
	arg, err := json.Marshal(op)
	if err != nil {
		return limits.Reply{}, err
	}
	text, err := l.scripts[name].Run(ctx, l.client, []string{l.key}, arg).Text()
	switch {
	case errors.Is(err, redis.Nil): // these scripts never return nil
		return limits.Reply{}, fmt.Errorf("%w: no reply", ErrData)
	case err != nil:
		return limits.Reply{}, err
	}
	return decode([]byte(text))
}
