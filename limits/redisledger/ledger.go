package redisledger

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"

	"sluice.internal/sluice.git/limits"
)

// Ledger is the ledger in Redis. It is safe for concurrent use.
type Ledger struct {
	client  redis.UniversalClient
	config  atomic.Pointer[Config] // has the credentials and TLS settings for new connections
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
	l := &Ledger{scripts: scripts, key: c.Key, observe: observe}
	l.Use(c)
	l.client = c.client(
		func() (username, password string) { return l.config.Load().credentials() },
		func(ctx context.Context, network, addr string) (net.Conn, error) {
			return l.config.Load().dial(ctx, network, addr)
		},
	)
	return l, nil
}

// Close closes all connections. Calls in progress fail.
func (l *Ledger) Close() error { return l.client.Close() }

// Do executes op. After an error the outcome is unknown: the op may have taken effect,
// may do so later, or may never, and must be retried unchanged. The error wraps
// [errRange], [errData], a [*formatError] or a connection error. A key that holds other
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
		return limits.Reply{}, fmt.Errorf("%w: no reply", errData)
	case err != nil:
		return limits.Reply{}, err
	}
	return decode([]byte(text))
}
