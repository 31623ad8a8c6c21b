package redisledger

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"sluice.internal/sluice.git/internal/testing/testport"
	"sluice.internal/sluice.git/internal/testing/testredis"
	"sluice.internal/sluice.git/limits"
	"sluice.internal/sluice.git/limits/ledgertest"
	"sluice.internal/sluice.git/sandbox/redisd"
)

// server is a Redis server that a test has started.
type server struct {
	addr         string
	client       *redis.Client // the test's own client, separate from the ledger's
	changeReplid func()        // changes the replication ID, and may close connections
	stop         func()        // kills the server
	slow         bool
}

// startEmbedded starts a Redis inside the test.
func startEmbedded(t testing.TB) *server {
	t.Helper()
	s, err := redisd.Start("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	return &server{addr: s.Addr(), client: testredis.Client(t, s.Addr()), slow: true, changeReplid: func() {
		if err := s.Restart(true); err != nil {
			t.Fatal(err)
		}
	}}
}

// startInstalled starts redis-server, 7.0 or newer, on a free port of the loopback
// interface.
func startInstalled(t testing.TB, args ...string) *server {
	t.Helper()
	return start(t, "redis-server", args...)
}

// startValkey starts valkey-server, which is compatible with redis-server.
func startValkey(t testing.TB) *server {
	t.Helper()
	return start(t, "valkey-server")
}

func start(t testing.TB, program string, args ...string) *server {
	t.Helper()
	addr := testport.Reserve(t)
	stop := testredis.Launch(t, program, addr, append([]string{"--save", "", "--appendonly", "no", "--enable-debug-command", "local", "--dir", t.TempDir()}, args...)...)
	s := &server{addr: addr, client: testredis.Client(t, addr), stop: stop}
	s.changeReplid = func() {
		if err := s.client.Do(t.Context(), "DEBUG", "CHANGE-REPL-ID").Err(); err != nil {
			t.Fatal(err)
		}
	}
	return s
}

func eventually(t testing.TB, what string, done func() bool) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for !done() {
		select {
		case <-tick.C:
		case <-ctx.Done():
			t.Fatalf("not within a minute: %s", what)
		}
	}
}

// store adapts a ledger on a server to ledgertest.Store.
type store struct {
	*server
	ledger *Ledger
	key    string
	replid string
	saved  map[string]string
}

// open returns an empty ledger on s.
func (s *server) open(t testing.TB, name string) *store {
	t.Helper()
	key := Key(name)
	l, err := Open(Config{Addrs: []string{s.addr}, Key: key, ReadTimeout: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	st := &store{server: s, ledger: l, key: key}
	st.recordReplid(t)
	return st
}

// recordReplid waits until the ledger replies, and records its replication ID.
func (s *store) recordReplid(t testing.TB) {
	t.Helper()
	eventually(t, "the ledger answers", func() bool {
		r, err := s.ledger.Do(t.Context(), limits.Hello{})
		s.replid = r.Replid
		return err == nil
	})
	info, err := s.client.Info(t.Context(), "replication").Result()
	if err != nil || !strings.Contains(info, "master_replid:"+s.replid+"\r\n") {
		t.Fatalf("%v: the ledger says %q, INFO\n%s", err, s.replid, info)
	}
}

func (s *store) Do(t testing.TB, op limits.Op) limits.Reply {
	t.Helper()
	r, err := s.ledger.Do(t.Context(), op)
	if err != nil {
		t.Fatalf("%T %+v: %v", op, op, err)
	}
	return r
}

func (s *store) Replid(testing.TB) string { return s.replid }

func (s *store) Save(t testing.TB) {
	t.Helper()
	all, err := s.client.HGetAll(t.Context(), s.key).Result()
	if err != nil {
		t.Fatal(err)
	}
	s.saved = all
}

func (s *store) Restart(t testing.TB, c ledgertest.Content) {
	t.Helper()
	s.changeReplid()
	if c != ledgertest.Kept {
		s.Wipe(t)
	}
	if c == ledgertest.Saved && len(s.saved) > 0 {
		if err := s.client.HSet(t.Context(), s.key, s.saved).Err(); err != nil {
			t.Fatal(err)
		}
	}
	s.recordReplid(t)
}

func (s *store) Wipe(t testing.TB) {
	t.Helper()
	if err := s.client.Del(t.Context(), s.key).Err(); err != nil {
		t.Fatal(err)
	}
}

func TestContract(t *testing.T) {
	t.Run("embedded", func(t *testing.T) {
		if raceEnabled {
			t.Skip("its interpreter of scripts takes long with the race detector: see raceEnabled")
		}
		s := startEmbedded(t)
		ledgertest.Run(t, func(t *testing.T) ledgertest.Store { return s.open(t, t.Name()) })
	})
	t.Run("redis-server", func(t *testing.T) {
		s := startInstalled(t)
		ledgertest.Run(t, func(t *testing.T) ledgertest.Store { return s.open(t, t.Name()) })
	})
	t.Run("valkey-server", func(t *testing.T) {
		s := startValkey(t)
		ledgertest.Run(t, func(t *testing.T) ledgertest.Store { return s.open(t, t.Name()) })
	})
}

// walk runs random sequences of ops, and fewer of them with -short or the race detector.
func walk(t *testing.T, s *server, walks, steps int) {
	t.Helper()
	if testing.Short() || raceEnabled {
		walks /= 10
	}
	seen := map[limits.Status]int{}
	for seed := range uint64(walks) {
		for status, n := range ledgertest.Lockstep(t, s.open(t, fmt.Sprint("walk", seed)), seed, steps) {
			seen[status] += n
		}
	}
	t.Logf("%d walks of %d steps: %v", walks, steps, seen)
}

func TestLockstep(t *testing.T) {
	t.Run("embedded", func(t *testing.T) { walk(t, startEmbedded(t), 10, 100) })
	t.Run("redis-server", func(t *testing.T) { walk(t, startInstalled(t), 300, 150) })
	t.Run("valkey-server", func(t *testing.T) { walk(t, startValkey(t), 100, 150) })
}
