package command

import (
	"context"
	"crypto/tls"
	"database/sql"
	"fmt"
	"maps"
	"net"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	mssql "github.com/microsoft/go-mssqldb"
	"go.yaml.in/yaml/v3"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/internal/testing/testdriver"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/sandbox/redisd"
)

const (
	programsPerSite = 4
	siteLimit       = 20 // max_connections
)

// site is a server, its DNS alias, and the programs that use the alias. They never reconnect.
type site struct {
	t         *testing.T
	server    *sandbox.Server
	alias     string
	target    net.Addr // where the alias points
	options   []string // of the connection string
	programs  []*sql.Conn
	pools     []*sql.DB
	confirmed int // writes that have succeeded
}

// HostName makes the site an mssql.HostDialer, so that the driver does not look the alias up.
func (s *site) HostName() string { return s.alias }

func (s *site) DialContext(ctx context.Context, network, _ string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, network, s.target.String())
}

func (s *site) open() *sql.DB {
	s.t.Helper()
	c, err := mssql.NewConnector(strings.Replace(nodetest.DSN(s.target, "app1", s.options...), s.target.String(), s.alias+":1433", 1))
	if err != nil {
		s.t.Fatal(err)
	}
	c.Dialer = s
	db := testdriver.OpenDB(c)
	s.t.Cleanup(func() { _ = db.Close() })
	return db
}

// restartPrograms points the alias at a target, and replaces the programs.
func (s *site) restartPrograms(target net.Addr) {
	s.t.Helper()
	for i, c := range s.programs {
		nodetest.MustClose(s.t, c)
		nodetest.MustClose(s.t, s.pools[i])
	}
	s.target, s.programs, s.pools = target, nil, nil
	for range programsPerSite {
		db := s.open()
		c, err := db.Conn(s.t.Context())
		if err != nil {
			s.t.Fatalf("%s: %v", s.alias, err)
		}
		s.t.Cleanup(func() { _ = c.Close() })
		s.programs, s.pools = append(s.programs, c), append(s.pools, db)
	}
}

// write lets each program write a row, and returns the server sessions that they have used.
func (s *site) write() (spids []int) {
	s.t.Helper()
	for _, c := range s.programs {
		spids = append(spids, nodetest.One[int](s.t, c, "INSERT orders VALUES ('"+s.alias+"') SELECT SESSION_ID()"))
		s.confirmed++
	}
	return spids
}

// workForAReport sends the 100 requests that a report needs. All programs but one stay idle, so that pooling saves
// connections at any speed of the machine.
func (s *site) workForAReport() {
	s.t.Helper()
	for range 120 {
		nodetest.One[int](s.t, s.programs[0], "INSERT orders VALUES ('"+s.alias+"') SELECT 1")
		s.confirmed++
	}
}

// checkRows verifies that the server has each write of its own programs, and no other.
func (s *site) checkRows() {
	s.t.Helper()
	direct := nodetest.Conn(s.t, nodetest.DSN(s.server.Addr(), "app1", s.options...))
	all := nodetest.One[int](s.t, direct, "SELECT COUNT(*) FROM orders")
	if own := nodetest.One[int](s.t, direct, "SELECT COUNT(*) FROM orders WHERE alias = @p1", s.alias); all != own || own != s.confirmed {
		s.t.Errorf("the server of %s has %d rows, %d of them its own, for %d writes", s.alias, all, own, s.confirmed)
	}
}

// initForAWS runs the guide's init command.
func initForAWS(o operator, list, caFile string) {
	o.t.Helper()
	o.write(serverCAFile, fileText(o.t, caFile))
	o.write(redisPasswordFile, "token\n")
	command := regexp.MustCompile(`(?s)sluice (init --preset .*?)--dir /etc/sluice servers.csv`).FindStringSubmatch(fileText(o.t, repositoryRoot, "docs/aws.md"))
	if command == nil {
		o.t.Fatal("the guide has no init command")
	}
	args := strings.Fields(strings.ReplaceAll(command[1], "\\\n", ""))
	o.do(0, append(args, "--max-connections", fmt.Sprint(siteLimit), o.write("servers.csv", list)))
}

// installForAWS installs the binary, and replaces AWS's services and the other nodes in init's files.
func installForAWS(o operator) (p *program, clients net.Addr) {
	t := o.t
	t.Helper()
	r, err := redisd.Start("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(r.Close)
	port, health := nodetest.Port(t), nodetest.Port(t)
	written, servers, _ := strings.Cut(fileText(t, o.dir, "buckets.yaml"), "\n\n")
	var settings, local map[string]any
	if err := yaml.Unmarshal([]byte(written), &settings); err != nil {
		t.Fatal(err)
	}
	if err := yaml.Unmarshal(fmt.Appendf(nil, `
proxy: {instance_id: node-1, listen_addr: 127.0.0.1, admin_addr: 127.0.0.1, listen_port: %d, health_check_port: %d, metrics_port: 0}
redis: {addr: %q}
gossip: {bind_addr: 127.0.0.1, bind_port: 0, peer_port: 0, preset: local, secret_key_file: %q}
limits: {state_dir: %q, bootstrap: true}
shutdown_delay: 0s
shutdown_patience: 0s
`, port, health, r.Addr(), filepath.Join(o.dir, gossipKeyFile), o.dir), &local); err != nil {
		t.Fatal(err)
	}
	maps.Copy(local["proxy"].(map[string]any), settings["proxy"].(map[string]any))
	maps.Copy(settings, local)
	text, err := yaml.Marshal(settings)
	if err != nil {
		t.Fatal(err)
	}
	binary, err := builtProgram()
	if err != nil {
		t.Fatal(err)
	}
	p = &program{
		t: t, binary: filepath.Join(o.dir, "sluice"), log: filepath.Join(o.dir, "log"), health: fmt.Sprint("127.0.0.1:", health),
		config: filepath.Join(o.dir, "proxy.yaml"), flags: []string{"--buckets", o.write("buckets.yaml", string(text)+servers)},
	}
	p.installBinary(binary)
	return p, &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: port}
}

// startSites starts servers that have the same database and login, and returns their list for init.
func startSites(t *testing.T, count int) (sites []*site, list, caFile string) {
	t.Helper()
	caFile, keyFile := nodetest.CertificateFiles(t)
	certificate, err := tls.LoadX509KeyPair(caFile, keyFile)
	if err != nil {
		t.Fatal(err)
	}
	list = "Server,Alias,User,Password,HostNameInCertificate\n"
	for i := range count {
		server := nodetest.Server(t, sandbox.Options{ServerName: fmt.Sprint("SQL", i+1), Certificate: &certificate})
		s := &site{t: t, server: server, alias: fmt.Sprintf("erp%d.example.test", i+1)}
		s.restartPrograms(server.Addr())
		nodetest.One[int](t, s.programs[0], "CREATE TABLE orders (alias varchar(40)) SELECT 1")
		nodetest.One[int](t, s.programs[0], "CREATE LOGIN sluice WITH PASSWORD = '"+bucketPassword+"' SELECT 1")
		list += fmt.Sprintf("%s,%s,sluice,%s,localhost\n", server.Addr(), s.alias, bucketPassword)
		sites = append(sites, s)
	}
	return sites, list, caFile
}

// This test follows "Nodes on EC2" and "Rehearse and cut over" in docs/aws.md.
func TestProgramFollowsTheAWSGuide(t *testing.T) {
	t.Parallel()
	o := operator{t, t.TempDir()}
	sites, list, caFile := startSites(t, 3)
	pilot := sites[0]
	initForAWS(o, list, caFile)
	p, node := installForAWS(o)
	step := func(command string, texts ...string) {
		t.Helper()
		o.do(0, strings.Fields(command), texts...)
		if t.Failed() {
			t.FailNow()
		}
	}
	buckets := filepath.Join(o.dir, "buckets.yaml")
	awaitClients := func(bucket string, want int) {
		t.Helper()
		nodetest.Eventually(t, fmt.Sprintf("%s has %d clients", bucket, want), func() bool {
			out, exit := o.try("console", "--format", "csv", "--columns", "bucket", "FLEET SHOW CLIENTS")
			return exit == 0 && strings.Count(out, bucket) == want
		})
	}

	step("check --connect", "tenants.csv: 3 names", "bucket bucket-003: ok")
	p.start()
	o.expect(0, []string{"status"}, "OK", "3 buckets")

	t.Log("observe the pilot server")
	pilot.restartPrograms(node)
	pilot.workForAReport()
	unlisted := &site{t: t, alias: "erp4.example.test", target: node}
	if _, err := unlisted.open().ExecContext(t.Context(), "INSERT orders VALUES ('unlisted')"); !slices.Contains(nodetest.SQLErrors(err), 50002) {
		t.Errorf("an unlisted alias got %v", err)
	}
	o.expect(0, []string{"report"}, "Ready for transaction pooling", "pooling: transaction")

	t.Log("pool the pilot server, and cut over the others")
	edit(t, buckets, "pooling: observe", "pooling: transaction")
	step("reload --fleet", "pooling")
	for i, s := range sites {
		s.restartPrograms(node)
		s.write()
		awaitClients(fmt.Sprint("bucket-00", i+1), programsPerSite)
	}
	fullLimit, lowLimit := fmt.Sprintln("max_connections:", siteLimit), fmt.Sprintln("max_connections:", programsPerSite/2)
	edit(t, buckets, fullLimit, lowLimit) // the pilot server's limit is the first in the file
	step("reload --fleet", "bucket-001: max_connections")
	distinct := func(spids []int) int { return len(slices.Compact(slices.Sorted(slices.Values(spids)))) }
	nodetest.Eventually(t, "the pilot's programs share server sessions", func() bool {
		return distinct(pilot.write()) <= programsPerSite/2
	})

	t.Log("return the pilot server to session pooling")
	edit(t, buckets, lowLimit, fullLimit)
	edit(t, buckets, "id: bucket-001\n", "id: bucket-001\n    pooling: session\n")
	step("reload --fleet", "pooling")
	nodetest.Eventually(t, "the pilot's programs are pinned", func() bool {
		pilot.write()
		out, exit := o.try("console", "--format", "csv", "--columns", "bucket", "SHOW PINS")
		return exit == 0 && strings.Count(out, "bucket-001") == programsPerSite
	})
	own := pilot.write()
	if distinct(own) != programsPerSite {
		t.Errorf("the pilot's programs have the server sessions %v", own)
	}

	binary, err := builtProgram()
	if err != nil {
		t.Fatal(err)
	}
	for _, action := range []string{"upgrade", "roll back"} {
		t.Log(action)
		before := p.status().PID
		p.installBinary(binary)
		step("upgrade --keep-clients")
		if p.status().PID == before {
			t.Fatal("the same process serves")
		}
		if now := pilot.write(); !slices.Equal(now, own) {
			t.Errorf("the pilot's programs had the server sessions %v, and now have %v", own, now)
		}
		sites[1].write()
		sites[2].write()
	}

	t.Log("withdraw the pilot server")
	pilot.restartPrograms(pilot.server.Addr())
	awaitClients("bucket-001", 0)
	for _, s := range sites {
		s.write()
		s.checkRows()
	}
	p.stop()
}
