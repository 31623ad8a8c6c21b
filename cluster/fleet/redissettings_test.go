package fleet_test

import (
	"crypto/tls"
	"encoding/pem"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"sluice.internal/sluice.git/admin/console"
	"sluice.internal/sluice.git/cluster/fleet"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/tds/testcert"
)

// tlsRedis is a node whose Redis is behind TLS, with a certificate that the test can replace.
type tlsRedis struct {
	*nodetest.Fleet
	t           *testing.T
	node        *nodetest.Node
	files       configs.Config // what the next reload reads
	certificate atomic.Pointer[tls.Certificate]
}

func startTLSRedis(t *testing.T) *tlsRedis {
	r := &tlsRedis{Fleet: nodetest.NewFleet(t, 4), t: t}
	c := r.Config("node-1")
	c.Redis.TLS, c.Redis.TLSServerName, c.Redis.TLSCAFile = true, "old.test", filepath.Join(t.TempDir(), "ca.pem")
	c.Redis.Addr = r.listen()
	r.writeCA(c.Redis.TLSCAFile, r.present("old.test"))
	r.node = r.Start(c)
	r.files = *c
	r.awaitLedger()
	return r
}

func (r *tlsRedis) listen() string {
	l, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return r.certificate.Load(), nil }})
	if err != nil {
		r.t.Fatal(err)
	}
	var relays sync.WaitGroup
	r.t.Cleanup(func() {
		l.Close()
		relays.Wait()
	})
	relay := func(to, from net.Conn) {
		relays.Go(func() {
			_, _ = io.Copy(to, from)
			to.Close()
			from.Close()
		})
	}
	relays.Go(func() {
		for {
			client, err := l.Accept()
			if err != nil {
				return
			}
			server, err := net.Dial("tcp", r.Redis.Addr())
			if err != nil {
				client.Close()
				continue
			}
			relay(client, server)
			relay(server, client)
		}
	})
	return l.Addr().String()
}

// present gives Redis a new self-signed certificate for new connections.
func (r *tlsRedis) present(name string) tls.Certificate {
	c, err := testcert.New(name)
	if err != nil {
		r.t.Fatal(err)
	}
	r.certificate.Store(&c)
	return c
}

func (r *tlsRedis) writeCA(path string, c tls.Certificate) {
	if err := os.WriteFile(path, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Leaf.Raw}), 0o600); err != nil {
		r.t.Fatal(err)
	}
}

func (r *tlsRedis) reload() (console.Reloaded, error) {
	files := r.files
	r.node.Next = &files
	return r.node.ReloadAndDescribe(0)
}

// reconnect restarts Redis, which closes all connections.
func (r *tlsRedis) reconnect() {
	if err := r.Redis.Restart(true); err != nil {
		r.t.Fatal(err)
	}
}

// awaitLedger waits until both of the node's connection pools reach Redis.
func (r *tlsRedis) awaitLedger() {
	r.t.Helper()
	renewals := func() float64 {
		n, _ := r.node.Metric(r.t, `proxy_redis_operations_total{operation="sync",status="OK"}`)
		return n
	}
	nodetest.Eventually(r.t, "a register is read", func() bool {
		_, err := r.node.Fleet().Register("test").Load(r.t.Context())
		return err == nil
	})
	before := renewals()
	nodetest.Eventually(r.t, "the slots are renewed", func() bool { return renewals() > before })
}

func mentions(lines []string, text string) bool {
	return slices.ContainsFunc(lines, func(line string) bool { return strings.Contains(line, text) })
}

// The operator reloads too early. The node keeps its settings, and takes the same files once Redis fits them.
func TestRejectedRedisSettingsAreTriedAgain(t *testing.T) {
	t.Parallel()
	r := startTLSRedis(t)
	old, next := r.certificate.Load(), r.present("new.test")
	r.certificate.Store(old)
	r.writeCA(r.files.Redis.TLSCAFile, next)
	r.files.Redis.TLSServerName, r.files.Proxy.MaxClientConnections = "new.test", 77
	for range 2 {
		if _, err := r.reload(); !errors.Is(err, fleet.ErrRedisRejected) || !strings.Contains(err.Error(), "certificate") {
			t.Fatalf("the reload returned %v", err)
		}
	}
	if now := r.node.Status().Config(); now.Redis.TLSServerName != "old.test" || now.Proxy.MaxClientConnections != 77 {
		t.Errorf("in effect are %s and %d", now.Redis.TLSServerName, now.Proxy.MaxClientConnections)
	}
	if ok, _ := r.node.Metric(t, "proxy_config_last_reload_successful"); ok != 0 {
		t.Error("the reload counts as successful")
	}
	r.reconnect()
	r.awaitLedger()

	r.certificate.Store(&next)
	got, err := r.reload()
	if err != nil || !slices.Equal(got.Changed, []string{"redis.tls_server_name old.test -> new.test", "Redis CA certificates replaced"}) || len(got.NeedsRestart)+len(got.Warnings) > 0 {
		t.Fatalf("%+v, %v", got, err)
	}
	r.reconnect()
	r.awaitLedger()
}

func TestRedisSettingsChangeDuringAnOutage(t *testing.T) {
	t.Parallel()
	r := startTLSRedis(t)
	r.Redis.Stop(true)
	r.files.Redis.TLSServerName, r.files.Redis.TLSCAFile = "mistake.test", filepath.Join(t.TempDir(), "new.pem")
	r.writeCA(r.files.Redis.TLSCAFile, r.present("new.test"))
	if got, err := r.reload(); err != nil || !mentions(got.Warnings, "untested") {
		t.Fatalf("without Redis: %+v, %v", got, err)
	}
	r.reconnect()
	if _, err := r.reload(); !errors.Is(err, fleet.ErrRedisRejected) {
		t.Fatalf("the same files, with Redis: %v", err)
	}
	r.files.Redis.TLSServerName = "new.test"
	if got, err := r.reload(); err != nil || mentions(got.Warnings, "untested") {
		t.Fatalf("corrected: %+v, %v", got, err)
	}
	r.awaitLedger()
}

func TestUnusableRedisCAChangesNothing(t *testing.T) {
	t.Parallel()
	r := startTLSRedis(t)
	if err := os.WriteFile(r.files.Redis.TLSCAFile, []byte("no certificate"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, r.files.Redis.TLSCAFile = range []string{r.files.Redis.TLSCAFile, filepath.Join(t.TempDir(), "missing.pem")} {
		if _, err := r.reload(); err == nil || errors.Is(err, fleet.ErrRedisRejected) || !strings.Contains(err.Error(), "redis.tls_ca_file") {
			t.Errorf("%s: %v", r.files.Redis.TLSCAFile, err)
		}
	}
	r.reconnect()
	r.awaitLedger()
}

// Settings that come with another address wait for it, even while Redis cannot reject them. Other startup keys delay nothing.
func TestSettingsForAnotherRedisWait(t *testing.T) {
	t.Parallel()
	r := startTLSRedis(t)
	addr := r.files.Redis.Addr
	r.Redis.Stop(true)
	r.files.Redis.Addr, r.files.Redis.TLSServerName = "127.0.0.1:1", "localhost"
	if got, err := r.reload(); err != nil || len(got.Changed) > 0 || !mentions(got.Warnings, "not applied") {
		t.Errorf("with another address: %+v, %v", got, err)
	}
	r.reconnect()
	r.files.Redis.Addr, r.files.Redis.PoolSize = addr, 9
	if got, err := r.reload(); err != nil || !mentions(got.Changed, "-> localhost") {
		t.Errorf("with another pool size: %+v, %v", got, err)
	}
}
