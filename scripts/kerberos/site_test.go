package kerberos

import (
	"crypto/tls"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"

	"sluice.internal/sluice.git/internal/testing/realmtest"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/scripts/rig"
)

// Names and addresses in the namespace, and the service accounts.
const (
	nodeHost, nodeAddress, nodeAccount       = "proxy.sluice.test", "127.0.0.2", "svc-sluice"
	serverHost, serverAddress, serverAccount = "sql.sluice.test", "127.0.0.3", "svc-sql"

	mappedAccount, database = "svc-app", "app"
)

// Each site has a block of fixed ports, so that all SPNs can be registered at once. The
// namespace has no other listeners, and the kernel's ephemeral ports are higher.
const (
	maxSites  = 30
	relayPort = 1433 // port of the node without a keytab, whose SPN belongs to the servers' account
)

type sitePorts struct {
	node             rig.NodePorts
	primary, replica int
}

func portsOf(site int) sitePorts {
	base := 20000 + 10*site
	return sitePorts{rig.NodePorts{TDS: base, Health: base + 1, Metrics: base + 2}, base + 3, base + 4}
}

// domain is the realm, with the accounts of nodes and servers.
type domain struct {
	*realmtest.Realm
	binary                                 string
	nodeKeytab, serverKeytab, mappedKeytab string
	sites, names                           atomic.Int32
}

func newDomain(t *testing.T, binary string) *domain {
	d := &domain{Realm: realmtest.Start(t), binary: binary}
	var nodes, servers []string
	for site := range maxSites {
		p := portsOf(site)
		nodes, servers = append(nodes, spn(nodeHost, p.node.TDS)), append(servers, spn(serverHost, p.primary), spn(serverHost, p.replica))
	}
	d.AddService(t, nodeAccount, nodes...)
	d.AllowDelegation(t, nodeAccount, servers...)
	d.AddService(t, serverAccount, append(servers, spn(nodeHost, relayPort))...)
	d.AddUser(t, mappedAccount)
	d.nodeKeytab, d.serverKeytab, d.mappedKeytab = d.Keytab(t, nodeAccount), d.Keytab(t, serverAccount), d.Keytab(t, mappedAccount)
	return d
}

func (d *domain) nextPorts(t *testing.T) sitePorts {
	n := int(d.sites.Add(1))
	if n > maxSites {
		t.Fatal("too many sites; raise maxSites")
	}
	return portsOf(n - 1)
}

// name returns an account or group name that no other scenario has.
func (d *domain) name(prefix string) string { return fmt.Sprint(prefix, d.names.Add(1)) }

func spn(host string, port int) string { return fmt.Sprintf("MSSQLSvc/%s:%d", host, port) }

// site is a node in front of a primary server and its replica.
type site struct {
	*domain
	*rig.Launcher
	spn              string // the node's service principal name
	primary, replica *sandbox.Server
	// suffix is appended to the login name of new server sessions.
	suffix atomic.Pointer[string]
}

// relayingSite returns a site whose node has no keytab, and is not started yet.
func (d *domain) relayingSite(t *testing.T) *site {
	ports := d.nextPorts(t)
	ports.node.TDS = relayPort
	return d.newSite(t, ports, false)
}

// poolingSite returns a site whose node has a keytab and verifies tickets itself. The caller starts
// the node. The servers require a channel binding, so they would refuse a login that the node only
// relayed.
func (d *domain) poolingSite(t *testing.T, mode string) *site {
	s := d.newSite(t, d.nextPorts(t), true)
	s.Settings.Add(rig.Settings{"proxy.pooling": mode, "kerberos.keytab_file": d.nodeKeytab, "kerberos.kdcs": []string{d.KDC}})
	return s
}

func (d *domain) newSite(t *testing.T, ports sitePorts, requireBinding bool) *site {
	s := &site{domain: d, Launcher: rig.NewLauncher(d.binary, t.TempDir(), "node", nodeAddress, ports.node), spn: spn(nodeHost, ports.node.TDS)}
	s.suffix.Store(new(""))
	s.primary = s.startServer(t, "primary", ports.primary, nil, requireBinding)
	s.replica = s.startServer(t, "replica", ports.replica, s.primary, requireBinding)
	s.replica.SetRole(sandbox.RoleSecondary)
	s.Buckets = []rig.Settings{{
		"id": "b", "host": serverHost, "port": ports.primary, "databases": []string{database}, "max_connections": 10,
		"failover_hosts": []string{fmt.Sprintf("%s:%d", serverHost, ports.replica)}, "connection_timeout": "3m",
	}}
	// Keep timeouts from expiring on a slow machine, and idle connections from being closed.
	s.Settings.Add(rig.Settings{
		"proxy.login_timeout": "3m", "proxy.login_wait": "3m", "proxy.queue_timeout": "3m", "pool.clean_timeout": "3m",
		"proxy.idle_timeout": "1h", "proxy.health_check_interval": "0s", "pool.dead_server_timeout": "0s",
		"shutdown_timeout": "1s", "log.format": "text",
	})
	return s
}

func (s *site) startServer(t *testing.T, name string, port int, replicaOf *sandbox.Server, requireBinding bool) *sandbox.Server {
	verifier := realmtest.Verifier{Realm: s.Realm, Keytab: s.serverKeytab, RequireBinding: requireBinding}
	server, err := sandbox.Start(sandbox.Options{
		Addr: fmt.Sprintf("%s:%d", serverAddress, port), ServerName: name, ReplicaOf: replicaOf, Databases: []string{database},
		LoginTimeout: hangTimeout, KeepEvents: 1 << 16,
		SSPI: &sandbox.SSPI{Verify: func(token []byte, state *tls.ConnectionState) (string, []byte, error) {
			login, reply, err := verifier.Verify(token, state)
			return login + *s.suffix.Load(), reply, err
		}},
	})
	check(t, err)
	t.Cleanup(func() { check(t, server.Close()) })
	return server
}

// start starts the node, and stops it when the test ends.
func (s *site) start(t *testing.T) {
	t.Helper()
	p, err := s.Launch(t.Context())
	check(t, err)
	t.Cleanup(func() {
		if t.Failed() {
			log := s.log()
			t.Logf("the node's log ends with:\n%s", log[max(0, len(log)-6000):])
		}
		check(t, p.End(syscall.SIGTERM, hangTimeout))
	})
}

func (s *site) log() string {
	text, err := os.ReadFile(filepath.Join(s.Dir, s.Name+".log"))
	if err != nil {
		return err.Error()
	}
	return string(text)
}

// failOver makes the replica primary, and waits until the node has lost its connections.
func (s *site) failOver(t *testing.T) {
	t.Helper()
	s.primary.SetRole(sandbox.RoleSecondary)
	s.primary.KillAll()
	testwait.Within(t, hangTimeout, "the node has no connections", func() bool {
		page, err := s.Get(t.Context(), s.Ports.Metrics, "/metrics")
		open, found := rig.ParseMetrics(page)[`proxy_connections_open{bucket_id="b"}`]
		return err == nil && found && open == 0
	})
	s.replica.SetRole(sandbox.RolePrimary)
}

// sessionsOf returns the number of sessions that an account has on a server.
func sessionsOf(server *sandbox.Server, account string) int {
	open := map[uint32]bool{}
	for _, e := range server.Events() {
		switch {
		case e.Kind == sandbox.EventLogin && e.User == realmtest.LoginName(account):
			open[e.Connection] = true
		case e.Kind == sandbox.EventLogout:
			delete(open, e.Connection)
		}
	}
	return len(open)
}
