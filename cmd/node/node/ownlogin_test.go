package node_test

import (
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/analysis/inspect"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/sandbox"
)

// An hour of refusals costs few failed logins, and a reload of the same configuration ends the pause.
func TestReloadEndsThePauseAfterALastingRefusal(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		fault, repair, advice string
		maxFailedLogins       int
	}{
		"password": {"ALTER LOGIN monitor WITH PASSWORD = 'old'", "ALTER LOGIN monitor WITH PASSWORD = 'new'", "then reload", 7},
		"database": {"ALTER DATABASE home SET OFFLINE", "ALTER DATABASE home SET ONLINE", "default database", 330},
	} {
		t.Run(name, nodetest.Virtual(func(t *testing.T) {
			s := nodetest.Server(t, sandbox.Options{Databases: []string{"app1", "home"}})
			direct := nodetest.Conn(t, nodetest.DSN(s.Addr(), "master"))
			executeAll(t, direct, "CREATE LOGIN monitor WITH PASSWORD = 'new'", "ALTER LOGIN monitor WITH DEFAULT_DATABASE = home")
			executeAll(t, direct, "GRANT VIEW SERVER STATE TO monitor", c.fault)
			config := func() *configs.Config {
				cfg := inspectingConfig(s, 4, true)
				cfg.Buckets[0].Username = "monitor"
				cfg.Buckets[0].Password = "new"
				return cfg
			}
			n := nodetest.Start(t, config())
			inspector := n.Status().Buckets()[0].Inspector
			spid := nodetest.One[uint16](t, direct, "CREATE TABLE app1.dbo.orders (a int) BEGIN TRAN INSERT app1.dbo.orders VALUES (1) SELECT @@SPID")
			question := inspector.Ask(spid, false, time.Hour, nil)
			defer question.Withdraw()
			testwait.Pause(t.Context(), time.Hour)
			if failed := s.Stats().FailedLogins; failed == 0 || failed > c.maxFailedLogins {
				t.Errorf("%d failed logins in an hour, want 1 to %d", failed, c.maxFailedLogins)
			}
			if status := inspector.Status(); !strings.Contains(status.Detail, c.advice) {
				t.Errorf("the status lacks %q: %+v", c.advice, status)
			}

			runDirectly(t, s, c.repair)
			n.ReloadWith(t, config())
			testwait.Pause(t.Context(), 2*time.Second)
			if question.Answer().State != inspect.NotEmpty {
				t.Errorf("2 s after the reload: %+v", inspector.Status())
			}
			executeAll(t, direct, "ROLLBACK")
		}))
	}
}

// While the directory is not read, a new tenant can go to the wrong server. So the reads must resume by themselves.
func TestDirectoryReadsResumeAfterARejectedLogin(t *testing.T) {
	t.Parallel()
	catalog := nodetest.Server(t, sandbox.Options{})
	runDirectly(t, catalog, "CREATE LOGIN reader WITH PASSWORD = 'right'")
	c := newTenantConfig(t, "")
	c.Directory.File = ""
	c.Directory.ConnectionString = configs.Secret(nodetest.DSN(catalog.Addr(), "app1", "user", "reader", "password", "right"))
	c.Directory.Query = "SELECT 'app1', 'b2'"
	c.Directory.RefreshInterval = time.Millisecond
	n := nodetest.Start(t, c)
	began := time.Now()
	runDirectly(t, catalog, "ALTER LOGIN reader WITH PASSWORD = 'other'")
	const beforeFirstPause = 21
	nodetest.Eventually(t, "the pauses begin", func() bool { return catalog.Stats().FailedLogins >= beforeFirstPause })
	testwait.Pause(t.Context(), 100*c.Directory.RefreshInterval)
	if failed := int(catalog.Stats().FailedLogins); failed > beforeFirstPause+int(time.Since(began)/time.Second) {
		t.Errorf("%d failed logins in %v, want one per second after the first %d", failed, time.Since(began), beforeFirstPause)
	}
	runDirectly(t, catalog, "ALTER LOGIN reader WITH PASSWORD = 'right'")
	logins := catalog.TotalLogins()
	nodetest.Eventually(t, "periodic reads have resumed", func() bool { return catalog.TotalLogins() > logins+1 })
	if !strings.Contains(n.Log.String(), "failed to read directory") {
		t.Error("the failure was not logged")
	}
}
