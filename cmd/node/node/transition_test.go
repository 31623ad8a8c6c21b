package node_test

import (
	"database/sql"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
)

// transitions is a relay in front of a server without TLS. While active is set, it answers the logins to app1, which is
// also the default database, as SQL Server does during ALTER DATABASE ... WITH ROLLBACK IMMEDIATE: with error 18456 alone.
type transitions struct {
	server   *sandbox.Server
	listener net.Listener
	active   atomic.Bool
	refused  atomic.Int64
}

func newTransitions(t *testing.T) *transitions {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	contained := []sandbox.ContainedUser{{Database: "app1", Name: "inner", Password: "old"}}
	r := &transitions{server: nodetest.Server(t, sandbox.Options{Databases: []string{"app1", "app2"}, Contained: contained}), listener: l}
	runDirectly(t, r.server, "CREATE LOGIN joe WITH PASSWORD = 'old'")
	var relays sync.WaitGroup
	t.Cleanup(func() {
		l.Close()
		relays.Wait()
	})
	relays.Go(func() {
		for client, err := l.Accept(); err == nil; client, err = l.Accept() {
			relays.Go(func() { r.relay(client) })
		}
	})
	return r
}

func (r *transitions) relay(client net.Conn) {
	defer client.Close()
	server, err := net.Dial("tcp", r.server.Addr().String())
	if err != nil {
		return
	}
	var responses sync.WaitGroup
	defer responses.Wait()
	defer server.Close()
	responses.Go(func() {
		_, _ = io.Copy(client, server)
		client.Close()
	})
	for range 2 { // PRELOGIN and LOGIN7
		m, err := tds.ReadMessage(client, nil, 1<<16)
		if err != nil {
			return
		}
		if l, err := tds.DecodeLogin7(m.Payload); m.Type == tds.PacketLogin7 && err == nil && r.active.Load() && (l.Database == "app1" || l.Database == "") {
			r.refused.Add(1)
			refusal := (&tds.ServerError{Number: 18456, Class: 14, State: 1, Text: "Login failed for user."}).Append(nil, tds.V74)
			_, _ = client.Write(tds.AppendMessage(nil, tds.PacketReply, 0, 0, tds.DefaultPacketSize, tds.Done{Status: tds.DoneError}.Append(refusal, tds.V74)))
			return
		}
		_, _ = server.Write(tds.AppendMessage(nil, m.Type, 0, 0, tds.DefaultPacketSize, m.Payload))
	}
	_, _ = io.Copy(server, client)
}

func (r *transitions) config() *configs.Config {
	b := nodetest.Bucket("bucket-001", r.server, 5, "app1", "app2")
	b.Port = r.listener.Addr().(*net.TCPAddr).Port
	c := nodetest.Config(b)
	c.Proxy.Pooling, c.BackendTLS.Mode = configs.PoolingTransaction, configs.BackendTLSOff
	return c
}

func (r *transitions) begin(t *testing.T, n *nodetest.Node) {
	t.Helper()
	r.active.Store(true)
	r.server.KillAll()
	nodetest.Eventually(t, "the node has no connection", func() bool { return n.Gauges().Open.Load() == 0 })
}

func TestARequestWaitsOutATransition(t *testing.T) {
	t.Parallel()
	r := newTransitions(t)
	c := r.config()
	c.Pool.ShareDatabases = true // so the node knows that master accepts this user
	n := nodetest.Start(t, c)
	connect := func() *sql.Conn { return n.Conn(t, "app1", "user", "joe", "password", "old") }
	busy, idle := connect(), connect()
	r.begin(t, n)

	late := n.Open(t, "app1", "user", "joe", "password", "old", "app name", "late")
	if err := late.PingContext(t.Context()); nodetest.SQLError(err) != 18456 {
		t.Errorf("a new login gets %v, and not the server's error", err)
	}
	before, done := r.refused.Load(), make(chan error, 1)
	go func() {
		_, err := busy.ExecContext(t.Context(), "SELECT 1")
		done <- err
	}()
	nodetest.Eventually(t, "the login is repeated", func() bool { return r.refused.Load() >= before+3 || len(done) > 0 })
	r.active.Store(false)
	if err := <-done; err != nil {
		t.Error("the request during the transition:", err)
	}
	nodetest.One[int](t, idle, "SELECT 1")
	if failed := r.server.Stats().FailedLogins; failed > 0 {
		t.Errorf("the server has rejected %d logins", failed)
	}
}

// Sluice cannot try these users in master, which would reject a contained one.
func TestARequestGetsASecondAttemptAfterATransition(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		user      string
		databases []string
	}{
		"contained user":    {"inner", []string{"app1"}},
		"one database":      {"joe", []string{"app1"}},
		"several databases": {"joe", []string{"app2", "app1"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newTransitions(t)
			n := nodetest.Start(t, r.config())
			var program *sql.Conn
			for _, database := range test.databases {
				program = n.Conn(t, database, "user", test.user, "password", "old")
			}
			r.begin(t, n)
			if err := r.during(t, func() error { _, err := program.ExecContext(t.Context(), "SELECT 1"); return err }); err != nil {
				t.Error("the request during the transition:", err)
			}
			if refused, failed := r.refused.Load(), r.server.Stats().FailedLogins; refused != 1 || failed > 0 {
				t.Errorf("%d logins in the transition, and %d with a wrong password", refused, failed)
			}
		})
	}
}

// during runs f, and ends the transition once it has refused a login.
func (r *transitions) during(t *testing.T, f func() error) error {
	done := make(chan error, 1)
	go func() { done <- f() }()
	nodetest.Eventually(t, "a login is refused", func() bool { return r.refused.Load() > 0 })
	r.active.Store(false)
	return <-done
}

func TestANewBucketLoginOutlastsATransition(t *testing.T) {
	t.Parallel()
	withLogin := func(r *transitions, user string) *configs.Config {
		c := r.config()
		c.Buckets[0].Username, c.Buckets[0].Password = user, "old"
		return c
	}
	for _, user := range []string{"joe", "inner"} {
		t.Run("start as "+user, func(t *testing.T) {
			t.Parallel()
			r := newTransitions(t)
			code := nodetest.Start(t, withLogin(r, user)).Status().Buckets()[0].Code
			r.active.Store(true)
			if r.during(t, func() error { return code.TestLogin(t.Context(), "app1") }) == nil {
				t.Fatal("the login works in the transition")
			}
			nodetest.Eventually(t, "the login works", func() bool { return code.TestLogin(t.Context(), "app1") == nil })
		})
		t.Run("reload as "+user, func(t *testing.T) {
			t.Parallel()
			r := newTransitions(t)
			n := nodetest.Start(t, r.config())
			n.Next = withLogin(r, user)
			r.active.Store(true)
			if err := r.during(t, n.Reload); err != nil {
				t.Error(err)
			}
		})
	}
}

func TestTheBucketsLoginOutlastsATransitionOfItsDefaultDatabase(t *testing.T) {
	t.Parallel()
	r := newTransitions(t)
	c := r.config()
	c.Buckets[0].Username, c.Buckets[0].Password = "joe", "old"
	n := nodetest.Start(t, c)
	code := n.Status().Buckets()[0].Code
	logIn := func(when string, want bool) {
		t.Helper()
		if err := code.TestLogin(t.Context(), ""); (err == nil) != want {
			t.Fatalf("%s: %v", when, err)
		}
	}
	logIn("at first", true)
	r.begin(t, n)
	logIn("in the transition", false)
	logIn("later in the transition", false)
	r.active.Store(false)
	logIn("after the transition", true)

	runDirectly(t, r.server, "ALTER LOGIN joe WITH PASSWORD = 'new'")
	r.server.KillAll()
	nodetest.Eventually(t, "the node has no connection", func() bool { return n.Gauges().Open.Load() == 0 })
	for _, database := range []string{"", "app1", "app2", ""} {
		if code.TestLogin(t.Context(), database) == nil {
			t.Errorf("the old password works in %q", database)
		}
	}
	if failed := r.server.Stats().FailedLogins; failed != 2 {
		t.Errorf("a wrong password has caused %d failed logins, want 2", failed)
	}
}
