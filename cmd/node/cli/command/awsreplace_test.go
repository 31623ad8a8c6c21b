package command

import (
	"crypto/tls"
	"encoding/pem"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/sandbox/redisd"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
	"sluice.internal/sluice.git/tds/testcert"
)

const (
	redisCAFile   = "redis-ca.pem"
	firstEndpoint = "primary.example.internal" // as in docker/aws/proxy.yaml
)

// startCache starts an empty Redis behind TLS, whose certificate has a CA of its own and the endpoint's name. alias is
// the address that the DNS alias stands for.
func startCache(t *testing.T, alias, endpoint string) (ca string, deleteCache func()) {
	t.Helper()
	certificate, err := testcert.New(endpoint)
	if err != nil {
		t.Fatal(err)
	}
	redis, err := redisd.Start("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(redis.Close)
	l, err := tls.Listen("tcp", alias, &tls.Config{Certificates: []tls.Certificate{certificate}, MinVersion: tls.VersionTLS12})
	if err != nil {
		t.Fatal(err)
	}
	var relays sync.WaitGroup
	pipe := func(to, from net.Conn) {
		_, _ = io.Copy(to, from)
		_ = to.Close()
		_ = from.Close()
	}
	relays.Go(func() {
		for client, err := l.Accept(); err == nil; client, err = l.Accept() {
			server, err := net.Dial("tcp", redis.Addr())
			if err != nil {
				_ = client.Close()
				continue
			}
			relays.Go(func() { pipe(client, server) })
			relays.Go(func() { pipe(server, client) })
		}
	})
	deleteCache = func() {
		_ = l.Close()
		redis.Stop(false)
		relays.Wait()
	}
	t.Cleanup(deleteCache)
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate.Certificate[0]})), deleteCache
}

// instance is an EC2 instance. Its ports stand for its private address, and its directory for its disk.
type instance struct {
	operator
	name                                   string
	clients, health, metrics, gossip, peer int
	node                                   *program
}

// newInstances reserves the ports of a fleet whose nodes are all witnesses.
func newInstances(t *testing.T) (instances []*instance) {
	t.Helper()
	for _, name := range nodetest.Names(witnessCount) {
		instances = append(instances, &instance{
			name: name, clients: nodetest.Port(t), health: nodetest.Port(t), metrics: nodetest.Port(t), gossip: gossipPort(t), peer: nodetest.Port(t),
		})
	}
	return instances
}

// copyFiles gives the instance an empty disk with another directory's configuration, and sets the node's name.
func (in *instance) copyFiles(from operator) {
	in.operator = operator{from.t, from.t.TempDir()}
	for _, file := range []string{"proxy.yaml", "buckets.yaml", serverCAFile, redisCAFile, redisPasswordFile, gossipKeyFile, recoveryKeyFile} {
		in.write(file, strings.ReplaceAll(fileText(in.t, from.dir, file), from.dir, in.dir))
	}
	in.write("sluice.env", fmt.Sprintf(`SLUICE_PROXY_INSTANCE_ID=%s
SLUICE_PROXY_LISTEN_PORT=%d
SLUICE_PROXY_HEALTH_CHECK_PORT=%d
SLUICE_PROXY_METRICS_PORT=%d
SLUICE_GOSSIP_BIND_PORT=%d
SLUICE_GOSSIP_PEER_PORT=%d
SLUICE_LIMITS_STATE_DIR=%s
SLUICE_ADMIN_TOKEN=%s
`, in.name, in.clients, in.health, in.metrics, in.gossip, in.peer, in.t.TempDir(), operatorToken))
}

// startService installs the binary, and starts it with the environment that systemd would give it.
func (in *instance) startService(flags ...string) {
	in.t.Helper()
	binary, err := builtProgram()
	if err != nil {
		in.t.Fatal(err)
	}
	in.node = &program{
		t: in.t, binary: filepath.Join(in.dir, "sluice"), log: filepath.Join(in.dir, "log"), health: fmt.Sprint("127.0.0.1:", in.health),
		config: filepath.Join(in.dir, "proxy.yaml"), flags: append(flags, "--buckets", filepath.Join(in.dir, "buckets.yaml")),
		env: append(os.Environ(), strings.Fields(fileText(in.t, in.dir, "sluice.env"))...),
	}
	in.node.installBinary(binary)
	in.node.start()
}

func (in *instance) hasMetric(line string) bool {
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: testwait.Timeout}
	r, err := client.Get(fmt.Sprintf("http://127.0.0.1:%d/metrics", in.metrics))
	if err != nil {
		return false
	}
	defer r.Body.Close()
	body, err := io.ReadAll(r.Body)
	return err == nil && slices.Contains(strings.Split(string(body), "\n"), line)
}

// awaitWholeFleet waits until status is OK. It also requires every witness, whose absence status reports only later.
func awaitWholeFleet(t *testing.T, instances []*instance) {
	t.Helper()
	for _, in := range instances {
		nodetest.Eventually(t, in.name+" hears all witnesses", func() bool { return in.hasMetric("proxy_witnesses_heard 3") })
	}
	instances[0].expect(0, []string{"status"}, "OK", "3 nodes")
}

// editor is a TDS 7.1 program with autocommit off. It never reconnects.
type editor struct {
	*tdstest.Client
	site *site
}

// logIn connects a TDS 7.1 program to the instance, and returns the error of its login.
func (in *instance) logIn(s *site, user, password string) (editor, error) {
	in.t.Helper()
	c, err := tdstest.Dial(fmt.Sprint("127.0.0.1:", in.clients))
	if err != nil {
		in.t.Fatal(err)
	}
	in.t.Cleanup(func() { _ = c.Close() })
	login := tds.Login7{Version: tds.V71, UserName: user, Password: password, Database: "app1", ServerName: s.alias, PacketSize: 4096}
	return editor{c, s}, c.Connect(tdstest.ClientConfig{Encryption: tds.EncryptNotSupported, Login: login})
}

func (in *instance) connect(s *site) editor {
	in.t.Helper()
	return in.connectAs(s, nodetest.User, nodetest.Password)
}

// connectAs starts a program, which begins an edit.
func (in *instance) connectAs(s *site, user, password string) editor {
	in.t.Helper()
	e, err := in.logIn(s, user, password)
	if err != nil {
		in.t.Fatal(err)
	}
	e.run("SET IMPLICIT_TRANSACTIONS ON")
	e.edit()
	return e
}

func (e editor) run(text string) {
	e.site.t.Helper()
	r, err := e.Query(text)
	if err != nil || r.Err() != nil {
		e.site.t.Fatalf("%s: %v, %v", text, err, r.Err())
	}
}

// edit writes a row, and leaves the transaction open.
func (e editor) edit() {
	e.site.t.Helper()
	e.run("INSERT orders VALUES ('" + e.site.alias + "')")
	e.site.confirmed++
}

// guideFiles writes docker/aws/proxy.yaml and the files that it names. buckets.yaml replaces AWS's addresses.
func guideFiles(t *testing.T, instances []*instance, sites []*site, serverCA, redisAlias, redisCA string) operator {
	t.Helper()
	o := operator{t, t.TempDir()}
	o.write("proxy.yaml", strings.ReplaceAll(fileText(t, repositoryRoot, "docker/aws/proxy.yaml"), "/etc/sluice", o.dir))
	o.write(serverCAFile, fileText(t, serverCA))
	o.write(redisCAFile, redisCA)
	o.write(redisPasswordFile, "token\n")
	o.write(gossipKeyFile, strings.Repeat("A", 43)+"=\n")
	o.write(recoveryKeyFile, strings.Repeat("E", 43)+"=\n")
	var seeds, buckets, routes []string
	for _, in := range instances {
		seeds = append(seeds, fmt.Sprintf("'127.0.0.1:%d'", in.gossip))
	}
	for i, s := range sites {
		buckets = append(buckets, fmt.Sprintf("{id: b%d, host: localhost, port: %d, max_connections: %d, username: sluice, password: %s}",
			i, s.server.Addr().(*net.TCPAddr).Port, siteLimit, bucketPassword))
		routes = append(routes, fmt.Sprintf("{server_name: %s, bucket: b%d, ignores_errors: true}", s.alias, i))
	}
	o.write("buckets.yaml", fmt.Sprintf(`
proxy: {listen_addr: 127.0.0.1, admin_addr: 127.0.0.1}
redis: {addr: %q, tls_ca_file: %q}
gossip: {bind_addr: 127.0.0.1, advertise_addr: 127.0.0.1, join: [%s]}
shutdown_delay: 0s
buckets: [%s]
routes: [%s]
`, redisAlias, filepath.Join(o.dir, redisCAFile), strings.Join(seeds, ", "), strings.Join(buckets, ", "), strings.Join(routes, ", ")))
	return o
}

// This test follows "Replace the ElastiCache cluster" and "Replace an instance" in docs/fleet.md.
func TestProgramReplacesRedisAndEveryInstance(t *testing.T) {
	t.Parallel()
	instances := newInstances(t)
	sites, _, serverCA := startSites(t, len(instances)) // one for each editor, because the emulator locks whole databases
	alias := fmt.Sprint("127.0.0.1:", nodetest.Port(t))
	redisCA, deleteCache := startCache(t, alias, firstEndpoint)
	files := guideFiles(t, instances, sites, serverCA, alias, redisCA)
	var editors []editor
	for i, in := range instances {
		in.copyFiles(files)
		in.startService(fmt.Sprint("--limits.bootstrap=", i == 0))
		editors = append(editors, in.connect(sites[i]))
	}
	awaitWholeFleet(t, instances)
	editAll := func() {
		t.Helper()
		for _, e := range editors {
			e.edit()
		}
	}

	t.Log("replace the ElastiCache cluster")
	deleteCache()
	instances[0].expect(2, []string{"status"}, "the ledger is unreachable")
	editAll()
	const endpoint = "second.example.internal"
	redisCA, _ = startCache(t, alias, endpoint)
	for _, in := range instances {
		edit(t, filepath.Join(in.dir, "proxy.yaml"), firstEndpoint, endpoint)
		in.write(redisCAFile, redisCA)
		in.write(redisPasswordFile, "second token\n")
	}
	instances[0].do(0, []string{"reload", "--fleet"})
	for _, in := range instances {
		nodetest.Eventually(t, in.name+" uses the new ledger", func() bool { return in.node.status().Ledger == "open" })
	}
	awaitWholeFleet(t, instances)
	editAll()

	for i, in := range instances {
		t.Log("replace", in.name)
		in.node.signal(syscall.SIGTERM)
		in.node.awaitLog("until shutdown_patience ends")
		editAll()
		editors[i].run("COMMIT")
		nodetest.MustClose(t, editors[i])
		if err := in.node.wait(); err != nil {
			t.Fatal(err)
		}
		in.node.awaitNoProcess()
		in.copyFiles(instances[(i+1)%len(instances)].operator)
		if out, exit := in.try("check", "--connect"); exit != 0 || strings.Contains(out, "witnesses is missing") {
			t.Fatalf("check exits with %d:\n%s", exit, out)
		}
		in.startService()
		editors[i] = in.connect(sites[i])
		awaitWholeFleet(t, instances)
	}

	for i, e := range editors {
		e.run("COMMIT")
		sites[i].checkRows()
		nodetest.MustClose(t, e)
	}
	for _, in := range instances {
		in.node.stop()
	}
}
