package node_test

import (
	"context"
	"database/sql"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/internal/testing/testdriver"
	"sluice.internal/sluice.git/sandbox"
)

func twoLogins() map[string]sandbox.Login {
	return map[string]sandbox.Login{nodetest.User: {Password: nodetest.Password}, "app": {Password: nodetest.Password}}
}

// Each user's access restrictions and client and connection limits are enforced.
func TestUsersHaveTheirBounds(t *testing.T) {
	t.Parallel()
	one := nodetest.Server(t, sandbox.Options{Logins: twoLogins(), Databases: []string{"app1", "app2"}})
	two := nodetest.Server(t, sandbox.Options{Logins: twoLogins(), Databases: []string{"other"}})
	c := nodetest.Config(nodetest.Bucket("bucket-001", one, 5, "app1", "app2"), nodetest.Bucket("bucket-002", two, 5, "other"))
	c.Proxy.QueueTimeout = 300 * time.Millisecond
	c.Users = []configs.UserRule{{User: "app", Buckets: []string{"bucket-001"}, Databases: []string{"app1"}, MaxConnections: 2}}
	n := nodetest.Start(t, c)
	ping := func(database, user string) error {
		return n.Open(t, database, "user", user).PingContext(t.Context())
	}
	wantNumbers(t, ping("other", "app"), refusal.CannotOpenDatabase, int32(refusal.BucketForbidden))
	wantNumbers(t, ping("app2", "app"), refusal.CannotOpenDatabase, int32(refusal.BucketForbidden))
	wantNumbers(t, ping("other", "APP"), refusal.CannotOpenDatabase, int32(refusal.BucketForbidden))
	for _, db := range []string{"app2", "other"} {
		if err := ping(db, nodetest.User); err != nil {
			t.Errorf("another user in %s: %v", db, err)
		}
	}

	for range 2 {
		n.Conn(t, "app1", "user", "app")
	}
	wantNumbers(t, ping("app1", "app"), int32(refusal.QueueTimeout))
	if err := ping("app1", nodetest.User); err != nil {
		t.Errorf("another user has to wait for the first: %v", err)
	}

	// The new limit counts only the clients that log in after the reload.
	fewer := *c
	fewer.Users = []configs.UserRule{{User: "app", MaxClients: 1}}
	n.ReloadWith(t, &fewer)
	last := n.Open(t, "app1", "user", "app")
	if err := last.PingContext(t.Context()); err != nil {
		t.Fatal(err)
	}
	wantNumbers(t, ping("app1", "app"), int32(refusal.TooManyClients))
	wantNumbers(t, ping("app1", "App"), int32(refusal.TooManyClients))
	if err := last.Close(); err != nil {
		t.Fatal(err)
	}
	nodetest.Eventually(t, "there is room for another", func() bool { return ping("app1", "app") == nil })
}

func TestQueuedRequestsFollowAChangedLimit(t *testing.T) {
	t.Parallel()
	const clients = 5
	ofUser := func(c *configs.Config, limit int) {
		c.Users = []configs.UserRule{{User: nodetest.User, MaxConnections: limit}}
	}
	ofTenant := func(c *configs.Config, limit int) {
		c.Fairness.Tenant, c.Fairness.MaxConnections = configs.TenantDatabase, limit
	}
	for name, tc := range map[string]struct {
		set         func(*configs.Config, int)
		limit, want int
	}{
		"user, raised": {ofUser, 4, 4}, "user, removed": {ofUser, 0, clients},
		"tenant, raised": {ofTenant, 4, 4}, "tenant, removed": {ofTenant, 0, clients},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := nodetest.Config(nodetest.Bucket("bucket-001", nodetest.Server(t, sandbox.Options{}), 20, "app1"))
			c.Proxy.Pooling, c.Proxy.QueueTimeout = configs.PoolingTransaction, time.Hour
			tc.set(c, 1)
			n := nodetest.Start(t, c)
			var conns []*sql.Conn
			for range clients {
				conns = append(conns, n.Conn(t, "app1"))
			}
			ctx, cancel := context.WithCancel(t.Context())
			var requests sync.WaitGroup
			defer requests.Wait()
			defer cancel()
			for _, conn := range conns {
				requests.Go(func() { _, _ = conn.ExecContext(ctx, "WAITFOR DELAY '01:00:00'") })
			}
			running := func(want int) func() bool {
				return func() bool { return n.InUse() == want && n.Gauges().Waiting.Load() == int64(clients-want) }
			}
			nodetest.Eventually(t, "one request runs", running(1))
			changed := *c
			tc.set(&changed, tc.limit)
			n.ReloadWith(t, &changed)
			nodetest.Eventually(t, "the new limit applies", running(tc.want))
		})
	}
}

// Clients per address, and logins per address or user, are limited. The test does not run in
// parallel, because other tests would slow its logins.
func TestStormsHaveTheirBounds(t *testing.T) {
	for name, tt := range map[string]struct {
		set  func(*configs.Config)
		want refusal.Cause
	}{
		"clients.max_per_address":    {func(c *configs.Config) { c.Clients.MaxPerAddress = 2 }, refusal.TooManyClients},
		"clients.logins_per_address": {func(c *configs.Config) { c.Clients.LoginsPerAddress = 2 }, refusal.TooManyLogins},
		"users[].logins_per_second": {func(c *configs.Config) {
			c.Users = []configs.UserRule{{User: nodetest.User, LoginsPerSecond: 2}}
		}, refusal.TooManyLogins},
	} {
		t.Run(name, func(t *testing.T) {
			c := nodetest.Config(nodetest.Bucket("bucket-001", nodetest.Server(t, sandbox.Options{}), 50, "app1"))
			tt.set(c)
			n := nodetest.Start(t, c)
			for served := range 2 {
				if err := n.Open(t, "app1").PingContext(t.Context()); err != nil {
					t.Fatalf("only %d clients are let in: %v", served, err)
				}
			}
			// Log in concurrently, because sequential logins on a busy machine would stay below the rate limit.
			results := make([]error, 48)
			var burst sync.WaitGroup
			for i := range results {
				db := n.Open(t, "app1")
				burst.Go(func() { results[i] = db.PingContext(t.Context()) })
			}
			burst.Wait()
			refused := slices.DeleteFunc(results, func(err error) bool { return err == nil })
			if len(refused) == 0 {
				t.Error("50 clients are let in")
			}
			for _, err := range refused {
				wantNumbers(t, err, int32(tt.want))
			}
		})
	}
}

// wantNumbers checks that the error numbers appear in the text or the fields of err.
func wantNumbers(t *testing.T, err error, numbers ...int32) {
	t.Helper()
	got := nodetest.SQLErrors(err)
	for _, want := range numbers {
		found := false
		for _, n := range got {
			found = found || n == want
		}
		if !found {
			t.Errorf("got %v (%v), want %d", err, got, want)
		}
	}
}

// In a flood of logins with wrong passwords, only a few reach the server, and clients with the
// right password are still served.
func TestWrongPasswordsAreHeldOff(t *testing.T) {
	t.Parallel()
	s := nodetest.Server(t, sandbox.Options{Logins: twoLogins(), LoginDelay: 5 * time.Millisecond})
	c := nodetest.Config(nodetest.Bucket("bucket-001", s, 10, "app1"))
	c.Clients.FailedLogins = 10
	n := nodetest.Start(t, c)
	if err := n.Open(t, "app1", "user", "app").PingContext(t.Context()); err != nil {
		t.Fatal(err)
	}
	before := s.Stats().TotalLogins + s.Stats().FailedLogins
	counts := map[int32]int{}
	var mu sync.Mutex
	var wg sync.WaitGroup
	for worker := range 50 {
		wg.Go(func() {
			for i := range 20 {
				password := "guess-" + strings.Repeat("x", worker) + strings.Repeat("y", i)
				db, err := testdriver.Open(nodetest.DSN(n.TDS(), "app1", "user", "app", "password", password))
				if err != nil {
					t.Error(err)
					return
				}
				numbers := nodetest.SQLErrors(db.PingContext(context.Background()))
				nodetest.MustClose(t, db)
				mu.Lock()
				for _, number := range numbers {
					counts[number]++
				}
				mu.Unlock()
			}
		})
	}
	wg.Wait()
	reached := s.Stats().TotalLogins + s.Stats().FailedLogins - before
	t.Logf("of 1000 wrong passwords %d reached the server; errors by number: %v", reached, counts)
	if reached > 50 {
		t.Errorf("%d wrong passwords reached the server", reached)
	}
	if counts[refusal.LoginFailed] < 1000 || counts[int32(refusal.TooManyFailedLogins)] < 900 {
		t.Errorf("errors by number: %v", counts)
	}
	for _, database := range []string{"app1", "master"} {
		if err := n.Open(t, database, "user", "app").PingContext(t.Context()); err != nil {
			t.Errorf("the right password for %s: %v", database, err)
		}
	}
	if err := n.Open(t, "app1").PingContext(t.Context()); err != nil {
		t.Errorf("another user: %v", err)
	}
}

// An application with a wrong password does not lock out another that has the right password for
// the same user, even if both have the same address and neither has logged in yet.
func TestWrongPasswordKeepsNobodyOut(t *testing.T) {
	t.Parallel()
	s := nodetest.Server(t, sandbox.Options{Logins: twoLogins()})
	n := nodetest.Start(t, nodetest.Config(nodetest.Bucket("bucket-001", s, 10, "app1")))
	ping := func(password string) []int32 {
		db, err := testdriver.Open(nodetest.DSN(n.TDS(), "app1", "user", "app", "password", password))
		if err != nil {
			t.Fatal(err)
		}
		defer nodetest.MustClose(t, db)
		return nodetest.SQLErrors(db.PingContext(t.Context()))
	}
	var last []int32
	for range 100 {
		last = ping("of last year")
	}
	if !slices.Contains(last, int32(refusal.TooManyFailedLogins)) { // the throttle periodically admits an attempt
		last = ping("of last year")
	}
	if reached := s.Stats().FailedLogins; reached > 20 || !slices.Contains(last, int32(refusal.TooManyFailedLogins)) {
		t.Errorf("%d times the server was asked about one wrong password; the last answer was %v", reached, last)
	}
	if err := n.Open(t, "app1", "user", "app").PingContext(t.Context()); err != nil {
		t.Errorf("the right password: %v", err)
	}
}
