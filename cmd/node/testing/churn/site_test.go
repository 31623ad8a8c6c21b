package churn

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/cmd/node/node"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
)

const (
	mainDatabase  = "app1"
	addedDatabase = "app2" // of the bucket that each round adds and removes
	// maxConnections is below the number of clients, so that they wait and connections are replaced.
	maxConnections = 10
)

// A site is a node with two servers.
type site struct {
	t           *testing.T
	node        *nodetest.Node
	main, added *sandbox.Server
	caFile      string
}

func startSite(t *testing.T, rounds int) *site {
	logins := map[string]sandbox.Login{nodetest.User: {Password: nodetest.Password}}
	for round := range rounds {
		for i := range usersPerRound {
			logins[userName(round, i)] = sandbox.Login{Password: nodetest.Password}
		}
	}
	s := &site{t: t, caFile: filepath.Join(t.TempDir(), "ca.pem")}
	s.main = nodetest.Server(t, sandbox.Options{Logins: logins, Databases: []string{mainDatabase}})
	s.added = nodetest.Server(t, sandbox.Options{Logins: logins, Databases: []string{addedDatabase}, ServerName: "ADDED"})
	s.must(os.WriteFile(s.caFile, append(s.main.CertificatePEM(), s.added.CertificatePEM()...), 0o600))
	s.node = nodetest.Start(t, s.config(), resolver(nodetest.Bucket("", s.main, 0).Host, nodetest.Bucket("", s.added, 0).Host))
	return s
}

func (s *site) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// resolver resolves the main bucket's host name to mainIP, and all others to addedIP.
func resolver(mainIP, addedIP string) nodetest.Option {
	return func(o *node.Options) {
		o.LookupHost = func(_ context.Context, host string) ([]string, error) {
			if strings.HasPrefix(host, "main.") {
				return []string{mainIP}, nil
			}
			return []string{addedIP}, nil
		}
	}
}

func newBucket(id string, server *sandbox.Server, database string) configs.Bucket {
	b := nodetest.Bucket(id, server, maxConnections, database)
	b.Host = id + ".test"
	b.Username, b.Password = nodetest.User, nodetest.Password
	return b
}

// config returns the settings of the AWS guide with short lifetimes. Some applications use the other pooling modes.
func (s *site) config(more ...configs.Bucket) *configs.Config {
	c := nodetest.ConsoleConfig(append([]configs.Bucket{newBucket("main", s.main, mainDatabase)}, more...)...)
	c.Proxy.Pooling = configs.PoolingTransaction
	c.Proxy.QueueTimeout = 3 * time.Minute
	c.Pool.InspectTransactions = true
	c.Pool.MaxIdleTime = 5 * time.Second
	c.Pool.MaxLifetime = 20 * time.Second
	c.BackendTLS.Mode, c.BackendTLS.CAFile, c.BackendTLS.ServerName = configs.BackendTLSVerifyFull, s.caFile, "localhost"
	c.Routes = []configs.Route{
		{AppName: observedApp + "*", Pooling: configs.PoolingObserve},
		{AppName: sessionApp + "*", Pooling: configs.PoolingSession},
		{IgnoresErrors: new(true)},
	}
	c.Log.Level = "info"
	return c
}

// runRound calls whileBusy at several moments when clients are connected.
func (s *site) runRound(round int, whileBusy func()) {
	added := newBucket(fmt.Sprintf("added-%03d", round), s.added, addedDatabase)
	s.node.ReloadWith(s.t, s.config(added))
	s.changeProcedures(round, "CREATE PROCEDURE %s AS SELECT name FROM goods")
	programs := s.connectPrograms(round)
	s.failLogins(round)
	s.runAll(programs, (*program).work)
	s.watch()
	whileBusy()

	s.restartServer()
	s.runAll(programs, (*program).work)

	added.MaxConnections--
	s.node.ReloadWith(s.t, s.config(added))
	s.runAll(programs, (*program).work)
	whileBusy()
	s.changeProcedures(round, "DROP PROCEDURE %s")

	s.node.ReloadWith(s.t, s.config()) // the removed bucket still has clients
	s.runAll(programs, (*program).leave)
}

// changeProcedures runs a statement for the round's procedure in each database.
func (s *site) changeProcedures(round int, format string) {
	for _, database := range []string{mainDatabase, addedDatabase} {
		c, err := s.connect(tds.Login7{UserName: nodetest.User, Password: nodetest.Password, Database: database}, false)
		s.must(err)
		s.must(execute(c, "IF OBJECT_ID('goods') IS NULL CREATE TABLE goods (id int, name nvarchar(20))", fmt.Sprintf(format, procedureName(round))))
		s.must(c.Close())
	}
}

// failLogins tries a wrong password, an unknown user and an unknown database, and hangs up before a login.
func (s *site) failLogins(round int) {
	unknown := fmt.Sprintf("unknown%03d", round)
	for _, l := range []tds.Login7{
		{UserName: userName(round, 0), Password: unknown, Database: mainDatabase},
		{UserName: unknown, Password: nodetest.Password, Database: mainDatabase},
		{UserName: userName(round, 1), Password: nodetest.Password, Database: unknown},
	} {
		l.AppName, l.HostName = unknown, unknown
		c, err := s.connect(l, false)
		if err == nil {
			s.t.Fatalf("%s has logged in to %s", l.UserName, l.Database)
		}
		_ = c.Close()
	}
	s.must(s.node.Dial(s.t).Close())
}

func (s *site) restartServer() {
	address := s.main.Addr().String()
	s.must(s.main.Crash())
	testwait.Pause(s.t.Context(), 3*time.Second)
	s.must(s.main.Restart(address))
}

// watch reads the pages and the console, which may cache what they show.
func (s *site) watch() {
	s.node.Metrics(s.t)
	for _, page := range []string{"/health", "/debug/actors", "/debug/status", "/debug/tenants", "/debug/report"} {
		if code, body := s.node.Get(s.t, "health", page); code != http.StatusOK {
			s.t.Errorf("%s: %d %s", page, code, body)
		}
	}
	console, err := s.connect(tds.Login7{UserName: configs.RoleAdmin, Password: nodetest.Password, Database: "sluice"}, false)
	s.must(err)
	s.must(execute(console, "SHOW CLIENTS", "SHOW STATEMENTS", "SHOW TENANTS", "SHOW ERRORS"))
	s.must(console.Close())
}
