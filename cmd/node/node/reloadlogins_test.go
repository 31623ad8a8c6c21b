package node_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/analysis/inspect"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/sandbox"
)

// loginWarnings reloads n with c, and returns the warnings about changed logins.
func loginWarnings(t *testing.T, n *nodetest.Node, c *configs.Config) []string {
	t.Helper()
	n.Next = c
	r, err := n.ReloadAndDescribe(0)
	if err != nil {
		t.Fatal(err)
	}
	return slices.DeleteFunc(r.Warnings, func(w string) bool { return !strings.Contains(w, "changed login") })
}

// reloadError reloads n with c, which must fail, and returns the message.
func reloadError(t *testing.T, n *nodetest.Node, c *configs.Config) string {
	t.Helper()
	n.Next = c
	err := n.Reload()
	if err == nil {
		t.Fatal("the reload succeeded")
	}
	return err.Error()
}

// The operator reloads the new password before ALTER LOGIN, and then follows the error.
func TestReloadKeepsTheLoginIfTheNewOneIsRejected(t *testing.T) {
	t.Parallel()
	for name, databases := range map[string][]string{"listed database": {"app1"}, "default database": nil} {
		t.Run(name, nodetest.Virtual(func(t *testing.T) {
			s := nodetest.Server(t, sandbox.Options{})
			direct := nodetest.Conn(t, nodetest.DSN(s.Addr(), "master"))
			executeAll(t, direct, "CREATE LOGIN monitor WITH PASSWORD = 'first'", "GRANT VIEW SERVER STATE TO monitor", "USE app1 CREATE USER monitor FOR LOGIN monitor")
			config := func(password configs.Secret) *configs.Config {
				c := inspectingConfig(s, 4, true)
				c.Buckets[0].Databases = databases
				c.Buckets[0].Username = "monitor"
				c.Buckets[0].Password = password
				return c
			}
			n := nodetest.Start(t, config("first"))
			inspector := n.Status().Buckets()[0].Inspector
			spid := nodetest.One[uint16](t, direct, "CREATE TABLE orders (a int) BEGIN TRAN INSERT orders VALUES (1) SELECT @@SPID")

			for reload := 1; reload <= 2; reload++ {
				text := reloadError(t, n, config("second"))
				if !strings.Contains(text, "bucket-001: the server rejects") || !strings.Contains(text, "reload again") || strings.Contains(text, "second") {
					t.Errorf("reload %d fails with %q", reload, text)
				}
			}
			question := inspector.Ask(spid, false, time.Hour, nil)
			defer question.Withdraw()
			testwait.Pause(t.Context(), 4*time.Minute)
			if failed := s.Stats().FailedLogins; failed != 2 {
				t.Errorf("%d logins have failed, want one for each reload", failed)
			}
			if question.Answer().State != inspect.NotEmpty {
				t.Errorf("inspection with the previous login: %+v", inspector.Status())
			}

			runDirectly(t, s, "ALTER LOGIN monitor WITH PASSWORD = 'second'")
			if w := loginWarnings(t, n, config("second")); len(w) > 0 {
				t.Errorf("the correction warns of %q", w)
			}
			next := inspector.Ask(spid, false, time.Hour, nil)
			defer next.Withdraw()
			testwait.Pause(t.Context(), 2*time.Second)
			if next.Answer().State != inspect.NotEmpty {
				t.Errorf("2 s after the correction: %+v", inspector.Status())
			}
			executeAll(t, direct, "ROLLBACK")
		}))
	}
}

func TestReloadTestsALoginWithinTheLimit(t *testing.T) {
	nodetest.InVirtualTime(t, func(t *testing.T) {
		s := nodetest.Server(t, sandbox.Options{KeepEvents: 100})
		config := func(password configs.Secret) *configs.Config {
			c := inspectingConfig(s, 1, false)
			c.Buckets[0].Password = password
			return c
		}
		n := nodetest.Start(t, config(nodetest.Password))
		holder := n.Conn(t, "app1")
		if text := reloadError(t, n, config("wrong")); !strings.Contains(text, "the server rejects") {
			t.Errorf("with an idle connection in the only slot, the reload fails with %q", text)
		}
		executeAll(t, holder, "CREATE TABLE #left (a int)"+nodetest.KeepingPin)
		if w := loginWarnings(t, n, config(nodetest.Password)); len(w) > 0 {
			t.Errorf("with the same login, the reload warns of %q", w)
		}
		if text := reloadError(t, n, config("wrong")); !strings.Contains(text, "not tested") || !strings.Contains(text, "--redirect untested=apply") {
			t.Errorf("in a full pool, the reload fails with %q", text)
		}
		if r, err := n.ReloadAndDescribe(0, "untested=apply"); err != nil || !strings.Contains(fmt.Sprint(r.Warnings), "login was not tested") {
			t.Errorf("the confirmed reload gives %q, %v", r.Warnings, err)
		}
		executeAll(t, holder, "DROP TABLE #left")
		if w := loginWarnings(t, n, config("wrong")); len(w) != 1 || !strings.Contains(w[0], "rejects") {
			t.Errorf("the next reload warns of %q", w)
		}
		n.Next = config("also wrong")
		if _, err := n.ReloadAndDescribe(0, "untested=apply"); err == nil {
			t.Error("the confirmation has overridden a rejection")
		}
		// In virtual time, the peak of connections may still include a rejected one that both sides have closed.
		for _, e := range s.Events() {
			if e.Kind == sandbox.EventConnect && e.Sessions > 0 {
				t.Errorf("a connection was opened beside a session: %+v", e)
			}
		}
		nodetest.MustClose(t, s)
		n.ReloadWith(t, config("also wrong"))
	})
}

func TestFullPoolDoesNotPreventTheRepairOfALogin(t *testing.T) {
	nodetest.InVirtualTime(t, func(t *testing.T) {
		s := nodetest.Server(t, sandbox.Options{})
		wrong := inspectingConfig(s, 1, false)
		wrong.Buckets[0].Password = "wrong"
		n := nodetest.Start(t, wrong)
		holder := n.Conn(t, "app1")
		code := n.Status().Buckets()[0].Code
		nodetest.Eventually(t, "the login is rejected", func() bool {
			return code.TestLogin(t.Context(), "app1") != nil && code.Status().RejectedUser != ""
		})
		executeAll(t, holder, "CREATE TABLE #left (a int)"+nodetest.KeepingPin)
		n.ReloadWith(t, inspectingConfig(s, 1, false))
		executeAll(t, holder, "DROP TABLE #left")
		nodetest.Eventually(t, "the new login works", func() bool { return code.TestLogin(t.Context(), "app1") == nil })
	})
}

// The node gives up its slots during a pause, and must ask the fleet for one.
func TestReloadTestsTheLoginOfAPausedBucket(t *testing.T) {
	t.Parallel()
	f := nodetest.NewFleet(t, 1)
	config := func(name string, password configs.Secret) *configs.Config {
		c := f.Config(name)
		c.Proxy.Pooling = configs.PoolingTransaction
		c.Buckets[0].Username, c.Buckets[0].Password = nodetest.User, password
		return c
	}
	runDirectly(t, f.SQL, "CREATE LOGIN joe WITH PASSWORD = 'old'")
	names := nodetest.Names(2)
	for _, name := range names {
		f.Start(config(name, nodetest.Password))
		f.AwaitGrants()
	}
	f.Nodes[1].Conn(t, "app1") // the only slot has an idle connection
	for i, n := range f.Nodes {
		if err := n.Status().Buckets()[0].Governor.Tell(bucket.Pause{}); err != nil {
			t.Fatal(err)
		}
		next := config(names[i], "old")
		next.Buckets[0].Username = "joe"
		if w := loginWarnings(t, n, next); len(w) > 0 {
			t.Errorf("node %d warns of %q", i, w)
		}
	}
}

func TestReloadOfManyRejectedLogins(t *testing.T) {
	nodetest.InVirtualTime(t, func(t *testing.T) {
		s := nodetest.Server(t, sandbox.Options{})
		config := func(password configs.Secret) *configs.Config {
			c := nodetest.Config()
			for i := range 120 {
				b := nodetest.Bucket(fmt.Sprint("b", i), s, 2, fmt.Sprint("app", i))
				b.Username = nodetest.User
				b.Password = password
				c.Buckets = append(c.Buckets, b)
			}
			return c
		}
		n := nodetest.Start(t, config(nodetest.Password))
		if lines := strings.Split(reloadError(t, n, config("wrong")), "\n"); len(lines) != 12 || !strings.Contains(lines[10], "110 more buckets") {
			t.Errorf("the reload fails with %q", lines)
		}
	})
}

// A new bucket's login is tested too. Its database may not exist yet, as before a move.
func TestReloadTestsTheLoginOfANewBucket(t *testing.T) {
	nodetest.InVirtualTime(t, func(t *testing.T) {
		first, second := nodetest.Server(t, sandbox.Options{}), nodetest.Server(t, sandbox.Options{})
		n := nodetest.Start(t, inspectingConfig(first, 4, false))
		config := func(password configs.Secret) *configs.Config {
			c, added := inspectingConfig(first, 4, false), nodetest.Bucket("added", second, 2, "not_restored_yet")
			added.Username = nodetest.User
			added.Password = password
			c.Buckets = append(c.Buckets, added)
			return c
		}
		if text := reloadError(t, n, config("wrong")); !strings.Contains(text, "bucket added: the server rejects") || len(n.Status().Buckets()) != 1 {
			t.Errorf("the reload fails with %q, and leaves %d buckets", text, len(n.Status().Buckets()))
		}
		if w := loginWarnings(t, n, config(nodetest.Password)); len(w) > 0 || len(n.Status().Buckets()) != 2 {
			t.Errorf("the corrected reload warns of %q, and leaves %d buckets", w, len(n.Status().Buckets()))
		}
	})
}

// A login that cannot open its database must not replace one that can.
func TestReloadRefusesALoginWithoutItsDatabase(t *testing.T) {
	nodetest.InVirtualTime(t, func(t *testing.T) {
		s := nodetest.Server(t, sandbox.Options{})
		executeAll(t, nodetest.Conn(t, nodetest.DSN(s.Addr(), "master")),
			"CREATE DATABASE dropped", "CREATE LOGIN monitor WITH PASSWORD = 'first', DEFAULT_DATABASE = dropped", "DROP DATABASE dropped")
		n, c := nodetest.Start(t, inspectingConfig(s, 4, true)), inspectingConfig(s, 4, true)
		c.Buckets[0].Databases = nil
		c.Buckets[0].Username = "monitor"
		c.Buckets[0].Password = "first"
		if text := reloadError(t, n, c); !strings.Contains(text, "Cannot open") {
			t.Errorf("the reload fails with %q", text)
		}
	})
}
