package main

import (
	"context"
	"fmt"
	"time"

	"sluice.internal/sluice.git/scripts/internal/loop"
)

const (
	slowLogin      = 20 * time.Millisecond
	connectClients = 16
)

// connectsTitle returns the name of a connection benchmark.
func connectsTitle(clients int, delay time.Duration) string {
	return fmt.Sprintf("connects, %d at a time, login %v", clients, delay)
}

// connects measures a cycle of connecting, logging in, running SELECT 1 and closing, in three
// cases:
//
//   - 16 clients and instant logins, which shows the machine's capacity;
//   - 16 clients and slow logins;
//   - one client and slow logins, which shows the gain for a single connection.
func connects(ctx context.Context, r *report, targets []target, s sizes) error {
	for _, v := range []struct {
		clients int
		delay   time.Duration
	}{{connectClients, 0}, {connectClients, slowLogin}, {1, slowLogin}} {
		if err := connectsOf(ctx, r, targets, s, v.clients, v.delay); err != nil {
			return err
		}
	}
	return nil
}

func connectsOf(ctx context.Context, r *report, targets []target, s sizes, clients int, delay time.Duration) error {
	measure := connectsTitle(clients, delay)
	rates := make([][]float64, len(targets))
	err := rounds(ctx, s.connectBlocks, len(targets), func(i int) error {
		t := targets[i]
		address, l := t.address, t.login
		if delay > 0 {
			address, l = t.slow, t.slowCredentials
		}
		block, err := loop.Repeat(ctx, loop.Config{Clients: clients, Duration: s.connectTime}, func(int) error {
			return connectOnce(ctx, address, l, t.encrypt)
		})
		if err != nil {
			return fmt.Errorf("%s: %w", t.name, err)
		}
		rates[i] = append(rates[i], block.Rate())
		return nil
	})
	if err != nil {
		return err
	}
	for i, t := range targets {
		r.add(measure, t.name, "rate", "1/s", rates[i]...)
		compare(r, measure, targets, rates, i)
	}
	return nil
}

// connectOnce connects, logs in, runs SELECT 1 and disconnects.
func connectOnce(ctx context.Context, address string, l login, encrypt bool) error {
	c, err := dial(ctx, address, l, encrypt, idleReadSize)
	if err != nil {
		return err
	}
	defer c.close()
	_, err = c.exec(selectOne)
	return err
}
