package redisledger

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"sync"

	"github.com/redis/go-redis/v9"
)

// ErrRejected means that Redis refused the credentials, or that its certificate does not match the TLS settings.
var ErrRejected = errors.New("connection rejected")

// Use takes the Username, Password and TLS of c for new connections. Open connections are kept.
func (l *Ledger) Use(c Config) { l.config.Store(&c) }

// Try reads from the ledger on a new connection, and returns when ctx ends at the latest. An error
// that does not wrap [ErrRejected] says nothing about the settings: Redis is unreachable or not ready.
func Try(ctx context.Context, c Config) error {
	if err := c.check(); err != nil {
		return err
	}
	var trials sync.WaitGroup
	defer trials.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	// Each address has its own trial. A client with several addresses can report the failure of an
	// unreachable one, and drop the rejection by another.
	results := make(chan error, len(c.Addrs))
	for _, addr := range c.Addrs {
		trials.Go(func() { results <- c.tryAddress(ctx, addr) })
	}
	var failure error
	for range c.Addrs {
		switch err := <-results; {
		case err == nil:
			return nil
		case isRejection(err):
			failure = fmt.Errorf("%w: %w", ErrRejected, err)
		case failure == nil:
			failure = err
		}
	}
	return failure
}

// tryAddress reads from the server that has the ledger. addr is that server, a Sentinel or a Cluster node.
func (c Config) tryAddress(ctx context.Context, addr string) error {
	c.Addrs, c.PoolSize = []string{addr}, 1
	// The library dials, and asks Sentinels, under its own timeouts. Tie every connection to ctx instead.
	client := c.client(c.credentials, func(_ context.Context, network, to string) (net.Conn, error) {
		conn, err := c.dial(ctx, network, to)
		if err == nil {
			context.AfterFunc(ctx, func() { _ = conn.Close() })
		}
		return conn, err
	})
	defer func() { _ = client.Close() }()
	if err := client.HGet(ctx, c.Key, "trial").Err(); !errors.Is(err, redis.Nil) {
		return err
	}
	return nil
}

func isRejection(err error) bool {
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	op, ok := errors.AsType[*net.OpError](err)
	alert := ok && op.Op == "remote error" // how crypto/tls reports the server's refusal of a handshake
	return untrusted || alert || redis.IsAuthError(err) || redis.IsPermissionError(err)
}
