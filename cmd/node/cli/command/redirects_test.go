package command

import (
	"database/sql"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
)

// siblings is a fleet of two nodes with two buckets, whose servers have the same databases and login. The programs
// of alias erp1 use only node-2, and those of erp2 only node-1.
type siblings struct {
	operator
	fleet   *nodetest.Fleet
	servers []*sandbox.Server // SQL1, SQL2, and SQL3, which has no bucket
	sites   []*site
	guarded bool
	hosts   [2]int // the index of each bucket's server
	routes  []configs.Route
	aliases string // the path of the directory

	newHosts bool // confirm_new_hosts
}

func startSiblings(t *testing.T, guarded bool, routes ...configs.Route) *siblings {
	t.Helper()
	s := &siblings{fleet: nodetest.NewFleet(t, 6), guarded: guarded, hosts: [2]int{0, 1}, routes: routes, aliases: filepath.Join(t.TempDir(), "tenants.csv")}
	s.t = t
	for i := range 3 {
		logins := map[string]sandbox.Login{nodetest.User: {Password: nodetest.Password}, "acme": {Password: nodetest.Password}}
		server := nodetest.Server(t, sandbox.Options{ServerName: fmt.Sprint("SQL", i+1), Logins: logins, Databases: []string{"app1", "own1", "own2"}})
		s.servers = append(s.servers, server)
	}
	s.mapAliases("bucket-001")
	s.fleet.Start(s.config(0))
	s.fleet.Start(s.config(1))
	s.fleet.AwaitGrants()
	s.operator = operatorOf(t, s.fleet.Nodes[0])
	s.edit()
	for i := range 2 {
		site := &site{t: t, alias: fmt.Sprint("erp", i+1)}
		site.restartPrograms(s.fleet.Nodes[1-i].TDS())
		s.sites = append(s.sites, site)
	}
	return s
}

func (s *siblings) config(node int) *configs.Config {
	c := s.fleet.Config(fmt.Sprint("node-", node+1))
	c.Buckets = []configs.Bucket{nodetest.Bucket("bucket-001", s.servers[s.hosts[0]], 6), nodetest.Bucket("bucket-002", s.servers[s.hosts[1]], 6)}
	c.Proxy.Pooling, c.Admin.Token, c.ConfirmRedirects, c.Routes = configs.PoolingTransaction, operatorToken, s.guarded, s.routes
	c.ConfirmNewHosts = s.newHosts
	c.Directory.Key, c.Directory.File = configs.DirectoryByServerName, s.aliases
	return c
}

// edit changes the files of all nodes.
func (s *siblings) edit() {
	for i, n := range s.fleet.Nodes {
		n.Next = s.config(i)
	}
}

func (s *siblings) mapAliases(bucketOfERP1 string) {
	s.t.Helper()
	writeSettled(s.t, s.aliases, "server_name,bucket\nerp1,"+bucketOfERP1+"\nerp2,bucket-002\n")
}

// writeSettled replaces a directory's file with one that is old enough to be read immediately.
func writeSettled(t *testing.T, path, text string) {
	t.Helper()
	past := time.Now().Add(-time.Hour)
	for _, err := range []error{os.WriteFile(path+".new", []byte(text), 0o600), os.Chtimes(path+".new", past, past), os.Rename(path+".new", path)} {
		if err != nil {
			t.Fatal(err)
		}
	}
}

func wantServerName(t *testing.T, want string, clients ...*sql.Conn) {
	t.Helper()
	for _, c := range clients {
		if got := nodetest.One[string](t, c, "SELECT @@SERVERNAME"); got != want {
			t.Fatalf("a client has reached %s instead of %s", got, want)
		}
	}
}

func reloadFleet(redirects ...string) []string {
	args := []string{"reload", "--fleet"}
	for _, r := range redirects {
		args = append(args, "--redirect", r)
	}
	return args
}

// This test follows "Redirects" in docs/tenants.md.
func TestConfirmARedirectInAFleet(t *testing.T) {
	t.Parallel()
	s := startSiblings(t, true)
	first, second := "bucket-001="+s.servers[1].Addr().String(), "bucket-002="+s.servers[0].Addr().String()
	erp1 := s.sites[0].programs

	t.Log("exchanged addresses")
	s.hosts = [2]int{1, 0}
	s.edit()
	found := fmt.Sprintf("bucket bucket-001, with 4 clients, gets the address %s of bucket bucket-002", s.servers[1].Addr())
	s.do(1, reloadFleet(), found, "--redirect "+first+" --redirect "+second)
	s.expect(2, []string{"status"}, "the last reload was refused because of a redirect", "refused redirect: bucket bucket-001, with 4 clients")
	s.do(0, []string{"console", "--format", "csv", "--columns", "state,confirmation", "SHOW REDIRECTS"}, "refused,"+first, "refused,"+second)
	s.do(1, reloadFleet(first, "bucket-002="+s.servers[2].Addr().String()), "--redirect "+second)
	request, _ := http.NewRequestWithContext(t.Context(), http.MethodPost, fmt.Sprintf("http://%s/debug/reload", s.fleet.Nodes[1].Addr("health")), nil)
	request.Header.Set("Authorization", "Bearer "+operatorToken)
	request.Close = true
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	nodetest.MustClose(t, response.Body)
	if response.StatusCode == http.StatusOK || s.fleet.Nodes[1].Metrics(t)[`proxy_config_reloads_total{result="refused"}`] != 3 {
		t.Errorf("a reload over HTTP got %s", response.Status)
	}
	wantServerName(t, "SQL1", erp1...)
	s.do(0, reloadFleet(first, second), "warning: redirect: "+found)
	wantServerName(t, "SQL2", erp1...)
	s.hosts = [2]int{0, 1}
	s.edit()
	s.do(0, reloadFleet())
	wantServerName(t, "SQL1", erp1...)

	t.Log("a wrong bucket in the directory")
	s.mapAliases("bucket-002")
	found = `"erp1", with 4 clients, moves from bucket bucket-001 to bucket bucket-002`
	s.do(0, inConsole("FLEET PAUSE bucket-001 30"))             // it does not hold a client that gets another bucket
	s.do(1, []string{"reload"}, found, "sluice reload --fleet") // node-1 has none of these clients
	s.do(0, inConsole("FLEET RESUME bucket-001"))
	s.do(1, reloadFleet("erp2=bucket-002"), found, "--redirect erp1=bucket-002")
	late := &site{t: t, alias: "erp1"}
	late.restartPrograms(s.fleet.Nodes[0].TDS())
	wantServerName(t, "SQL1", append(late.programs, erp1...)...)
	if _, health := s.fleet.Nodes[0].Get(t, "health", "/health"); strings.Contains(health, "erp1") {
		t.Errorf("/health shows a tenant's name: %s", health)
	}
	s.do(0, inConsole("FLEET RELOAD REDIRECT 'erp1=bucket-002'"))
	wantServerName(t, "SQL2", append(late.programs, erp1...)...)
}

func TestRedirectWithoutTheKeyIsReported(t *testing.T) {
	t.Parallel()
	s := startSiblings(t, false)
	s.mapAliases("bucket-002")
	s.hosts[1] = 0
	s.edit()
	const address = "bucket bucket-002, with 4 clients on this node, gets the address"
	s.do(0, reloadFleet(), "warning: redirect: "+address, "of bucket bucket-001")
	s.expect(0, []string{"status"}, "OK", address)
	s.mapAliases("bucket-001")
	s.hosts[1] = 1
	s.edit()
	s.do(0, reloadFleet())
	if out := s.expect(0, []string{"status"}, "OK"); strings.Contains(out, address) {
		t.Errorf("the status reports a redirect that was undone:\n%s", out)
	}

	s.mapAliases("bucket-002")
	const name = "with 4 clients on this node, moves from bucket bucket-001 to bucket bucket-002"
	s.do(0, reloadFleet())
	s.expect(0, []string{"status"}, "OK", name)
	expectText(t, "the log", s.fleet.Nodes[1].Log.String(), name)
	wantServerName(t, "SQL2", s.sites[0].programs...)
}

// This test follows each move in docs/moves.md. None needs a confirmation, and none stops
// the programs of the other server.
func TestMovesBetweenServersWithTheSameDatabaseAndLogin(t *testing.T) {
	t.Parallel()
	s := startSiblings(t, true,
		configs.Route{Database: "own1", Bucket: "bucket-001"}, configs.Route{Database: "own2", Bucket: "bucket-001"}, configs.Route{User: "acme", Bucket: "bucket-001"})
	s.newHosts = true
	node, erp1, erp2 := s.fleet.Nodes[1], s.sites[0].programs, s.sites[1].programs
	own1, own2 := node.Conn(t, "own1"), node.Conn(t, "own2")
	acme := nodetest.Conn(t, strings.Replace(nodetest.DSN(node.TDS(), "app1"), "//"+nodetest.User+":", "//acme:", 1))
	remap := func(bucket string, routes ...int) {
		s.routes = append([]configs.Route(nil), s.routes...)
		for _, i := range routes {
			s.routes[i].Bucket = bucket
		}
	}
	for _, move := range []struct {
		pause, resume string
		edit          func()
		moved, others []*sql.Conn // others stay on SQL1
		server        string
	}{
		{"PAUSE DATABASE own1", "RESUME DATABASE own1 TO bucket-002", func() { remap("bucket-002", 0) }, []*sql.Conn{own1}, erp1, "SQL2"},
		{"PAUSE USER acme", "RESUME USER acme TO bucket-002", func() { remap("bucket-002", 2) }, []*sql.Conn{acme}, erp1, "SQL2"},
		{"PAUSE DATABASE own1, own2 5", "RESUME DATABASE own1, own2 TO bucket-002", func() { remap("bucket-002", 0, 1) }, []*sql.Conn{own1, own2}, erp1, "SQL2"},
		{"FLEET PAUSE bucket-001 30", "FLEET RESUME bucket-001", func() { s.hosts[0] = 2 }, erp1, nil, "SQL3"},
	} {
		t.Log(move.pause)
		s.do(0, inConsole(move.pause))
		waited := make(chan string, 1)
		go func() {
			var name string
			if err := move.moved[0].QueryRowContext(t.Context(), "SELECT @@SERVERNAME").Scan(&name); err != nil {
				name = err.Error()
			}
			waited <- name
		}()
		wantServerName(t, "SQL2", erp2...)
		wantServerName(t, "SQL1", move.others...)
		move.edit()
		s.edit()
		s.do(0, reloadFleet())
		s.do(0, inConsole(move.resume))
		if got := <-waited; got != move.server {
			t.Fatalf("the request that waited got %s", got)
		}
		wantServerName(t, move.server, move.moved...)
		wantServerName(t, "SQL2", erp2...)
	}
	if out := s.expect(0, []string{"status"}, "OK"); strings.Contains(out, "redirect") {
		t.Errorf("the status reports a move as a redirect:\n%s", out)
	}
}
