package command

import (
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/cmd/node/cli/connstring"
	"sluice.internal/sluice.git/cmd/node/node"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
)

// rdsEndpoint is passed only to functions that use no network.
const rdsEndpoint = "db1.example.us-east-1.rds.amazonaws.com"

func TestPlatformWarnings(t *testing.T) {
	t.Parallel()
	const session, transaction = configs.PoolingSession, configs.PoolingTransaction
	for name, c := range map[string]struct {
		host           string
		pooling, route configs.PoolingMode
		tried          node.Trial
		want           string
	}{
		"2008":                    {"sql1", transaction, "", node.Trial{MajorVersion: 10}, "2012 or later"},
		"2008 with a route":       {"sql1", session, transaction, node.Trial{MajorVersion: 10}, "2012 or later"},
		"2008 in session pooling": {"sql1", session, "", node.Trial{MajorVersion: 10}, ""},
		"2012":                    {"sql1", transaction, "", node.Trial{MajorVersion: 11}, ""},
		"unknown version":         {"sql1", transaction, "", node.Trial{}, ""},
		"RDS without its CA":      {rdsEndpoint, session, "", node.Trial{}, "backend_tls.ca_file"},
		"RDS with a trusted CA":   {rdsEndpoint, session, "", node.Trial{Address: "reached"}, ""},
		"RDS behind an alias":     {"sql1", transaction, "", node.Trial{RDS: true}, "queue_timeout is 30s"},
	} {
		cfg := nodetest.Config(configs.Bucket{ID: "b", Host: c.host, MaxConnections: 5, Pooling: c.pooling})
		cfg.BackendTLS.Mode = configs.BackendTLSVerifyFull
		cfg.Routes = []configs.Route{{Bucket: "B", Pooling: c.route}}
		got := platformWarnings(cfg, cfg.EffectiveBuckets()[0], c.tried, nil)
		if len(got) != min(len(c.want), 1) || !strings.Contains(strings.Join(got, ""), c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestCheckRecognizesRDSByItsDatabase(t *testing.T) {
	t.Parallel()
	logins := map[string]sandbox.Login{"granted": {Password: nodetest.Password}, "plain": {Password: nodetest.Password, ExecuteOnly: true}}
	managed := nodetest.Server(t, sandbox.Options{Logins: logins, Databases: []string{"app1", "rdsadmin"}})
	other := nodetest.Server(t, sandbox.Options{Logins: logins})
	for i, c := range []struct {
		server    *sandbox.Server
		user      string
		databases []string
		grants    bool
	}{
		{managed, "plain", []string{"app1"}, true},
		{managed, "granted", []string{"app1", "inaccessible"}, true},
		{managed, "granted", []string{"app1"}, false},
		{other, "plain", []string{"app1"}, false},
	} {
		cfg := nodetest.Config(nodetest.Bucket("b", c.server, 5, c.databases...))
		cfg.Proxy.Pooling = configs.PoolingTransaction
		cfg.Proxy.QueueTimeout = 3 * time.Minute
		cfg.Buckets[0].Username = c.user
		cfg.Buckets[0].Password = nodetest.Password
		var out strings.Builder
		err := check(t.Context(), cfg, true, false, &out)
		if (err != nil) != (len(c.databases) > 1) || strings.Contains(out.String(), "CREATE USER ["+c.user+"]") != c.grants {
			t.Errorf("case %d: %v\n%s", i, err, &out)
		}
	}
}

func TestCheckTestsTheGrantForInspection(t *testing.T) {
	t.Parallel()
	server := nodetest.Server(t, sandbox.Options{Logins: map[string]sandbox.Login{
		"granted": {Password: nodetest.Password}, "plain": {Password: nodetest.Password, ExecuteOnly: true},
	}})
	for _, c := range []struct {
		user          string
		inspect, warn bool
	}{{"plain", true, true}, {"plain", false, false}, {"granted", true, false}} {
		cfg := nodetest.Config(nodetest.Bucket("b", server, 5))
		cfg.Proxy.Pooling = configs.PoolingTransaction
		cfg.Pool.InspectTransactions = c.inspect
		cfg.Buckets[0].Username = c.user
		cfg.Buckets[0].Password = nodetest.Password
		var out strings.Builder
		err := check(t.Context(), cfg, true, false, &out)
		if err != nil || strings.Contains(out.String(), "has no effect") != c.warn || strings.Contains(out.String(), "GRANT VIEW SERVER STATE") != c.warn {
			t.Errorf("%+v: %v\n%s", c, err, &out)
		}
		if c.warn {
			expectText(t, "the advice", out.String(), `login "plain" lacks`)
			expectText(t, "the advice", out.String(), "must not be an application's")
		}
	}
}

func TestCheckFindsClientsOfTheInspectingLogin(t *testing.T) {
	t.Parallel()
	s := nodetest.Server(t, sandbox.Options{Logins: map[string]sandbox.Login{"app": {Password: nodetest.Password}, "sluice": {Password: nodetest.Password}}})
	b := nodetest.Bucket("b1", s, 2, "app1")
	n := nodetest.Start(t, nodetest.Config(b)) // it does not inspect yet
	n.Conn(t, "app1", "user", "app")
	o := operator{t, t.TempDir()}
	for login, warns := range map[string]bool{"app": true, "sluice": false} {
		o.write("buckets.yaml", fmt.Sprintf("proxy: {health_check_port: %d, pooling: transaction}\npool: {inspect_transactions: true}\n"+
			"buckets: [{id: b1, host: %s, port: %d, max_connections: 2, connection_timeout: 2m, username: %s, password: %q}]",
			n.Addr("health").(*net.TCPAddr).Port, b.Host, b.Port, login, nodetest.Password))
		if out, exit := o.try("check", "--connect"); exit != 0 || strings.Contains(out, "bucket b1: clients use the bucket's login") != warns {
			t.Errorf("with the login %s, check exits with %d:\n%s", login, exit, out)
		}
	}
}

func TestInitAdvisesGrantsThatWorkOnRDS(t *testing.T) {
	t.Parallel()
	for host, managed := range map[string]bool{rdsEndpoint: true, "sql1": false} {
		var p plan
		for _, tenant := range []string{"a", "b"} {
			c, err := connstring.Parse("Server=" + host + ",1433;Password=p;Database=" + tenant + ";User Id=" + tenant)
			if err != nil {
				t.Fatal(err)
			}
			p.add(c, tenant)
		}
		p.finish(5)
		var notes strings.Builder
		for _, n := range p.notes {
			notes.WriteString(n.String())
		}
		if text := notes.String(); strings.Contains(text, "CONNECT ANY") == managed || strings.Contains(text, "CREATE USER") != managed {
			t.Errorf("%s: %s", host, text)
		}
	}
}
