package fleet

import (
	"context"
	"net"
	"sync"
	"testing"
	"time"

	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/limits"
)

// A renewal reaches Redis while another call occupies the whole connection pool.
func TestRenewalsHaveTheirOwnConnections(t *testing.T) {
	silent, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	if err := silent.SetDeadline(time.Now().Add(time.Minute)); err != nil {
		t.Fatal(err)
	}
	cfg := configs.Defaults()
	cfg.Redis.Addr, cfg.Redis.PoolSize, cfg.Redis.ReadTimeout = silent.Addr().String(), 1, time.Hour
	l, err := redisSettings{redis: cfg.Redis, clusterName: cfg.Gossip.ClusterName}.open(nil)
	if err != nil {
		t.Fatal(err)
	}
	var calls sync.WaitGroup
	defer calls.Wait()
	defer func() { _ = l.Close() }()
	for i, call := range []func(context.Context){
		func(ctx context.Context) { _, _ = l.Register("r").Load(ctx) },
		func(ctx context.Context) { _, _ = l.Renewals().Do(ctx, limits.Hello{}) },
	} {
		calls.Go(func() { call(t.Context()) })
		conn, err := silent.Accept()
		if err != nil {
			t.Fatalf("call %d got no connection: %v", i, err)
		}
		defer conn.Close()
	}
}
