package node_test

import (
	"errors"
	"net"
	"slices"
	"strings"
	"testing"

	mssql "github.com/microsoft/go-mssqldb"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
)

// forcingAndPlain returns a configuration in which the server of app1 forces encryption, and that of app2 does not.
func forcingAndPlain(t *testing.T) (_ *configs.Config, forcing, plain *sandbox.Server) {
	forcing = nodetest.Server(t, sandbox.Options{Encryption: sandbox.EncryptionRequired})
	plain = nodetest.Server(t, sandbox.Options{Databases: []string{"app2"}})
	return nodetest.Config(nodetest.Bucket("forcing", forcing, 1, "app1"), nodetest.Bucket("plain", plain, 1, "app2")), forcing, plain
}

// answerToEncryptFalse returns the node's PRELOGIN response to a client that would encrypt only its login.
func answerToEncryptFalse(t *testing.T, n *nodetest.Node) tds.Encryption {
	t.Helper()
	return answerTo(t, n, tds.EncryptOff)
}

func answerTo(t *testing.T, n *nodetest.Node, asked tds.Encryption) tds.Encryption {
	t.Helper()
	conn, err := net.Dial("tcp", n.TDS().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	greeted, err := (&tds.ClientHandshake{Encryption: asked}).Greet(conn)
	if !greeted.Server.Has(tds.OptEncryption) {
		t.Fatal(err)
	}
	return greeted.Server.Encryption
}

// answerToNoTLS returns the node's PRELOGIN response to a client that supports no TLS.
func answerToNoTLS(t *testing.T, n *nodetest.Node) tds.Encryption {
	t.Helper()
	return answerTo(t, n, tds.EncryptNotSupported)
}

func logInWithoutTLS(t *testing.T, n *nodetest.Node, database string, options ...string) error {
	t.Helper()
	db := n.Open(t, database, append(options, "encrypt", "disable")...)
	defer nodetest.MustClose(t, db)
	return db.PingContext(t.Context())
}

func wantForcedRefusal(t *testing.T, err error) {
	t.Helper()
	refused, ok := errors.AsType[mssql.Error](err)
	if !ok || refused.Number != 50008 || !strings.Contains(refused.Message, "SQL Server forces encryption, and the client uses no TLS") {
		t.Errorf("a client without TLS gets %v", err)
	}
}

func TestAClientWithoutTLSSendsNoPasswordIfAllServersForceEncryption(t *testing.T) {
	t.Parallel()
	both, _, _ := forcingAndPlain(t)
	one, unencrypted := *both, *both
	one.Buckets = both.Buckets[:1]
	unencrypted.Buckets = slices.Clone(both.Buckets)
	unencrypted.Buckets[1].BackendTLS = &configs.BackendTLS{Mode: configs.BackendTLSOff}
	n := nodetest.Start(t, &one)
	if got := answerToNoTLS(t, n); got != tds.EncryptRequired {
		t.Errorf("the first client's answer is %v", got)
	}
	for _, c := range []*configs.Config{both, &unencrypted} {
		n.ReloadWith(t, c)
		if err := logInWithoutTLS(t, n, "app2"); err != nil {
			t.Error("with a server that does not force encryption:", err)
		}
	}
}

func TestTheFirstClientIsEncryptedIfAServerForcesIt(t *testing.T) {
	t.Parallel()
	c, forcing, plain := forcingAndPlain(t)
	n := nodetest.Start(t, c)
	if got := answerToEncryptFalse(t, n); got != tds.EncryptRequired {
		t.Errorf("the answer is %v", got)
	}
	nodetest.One[int](t, n.Conn(t, "app1", "encrypt", "false", "TrustServerCertificate", "true"), "SELECT 1")
	if err := logInWithoutTLS(t, n, "app2"); err != nil {
		t.Error("the other server's client without TLS:", err)
	}
	if a, b := forcing.Stats().PeakConnections, plain.Stats().PeakConnections; a != 1 || b != 1 {
		t.Errorf("the servers had %d and %d connections, and the limit is 1", a, b)
	}

	without := *c
	without.Buckets = c.Buckets[1:]
	n.ReloadWith(t, &without)
	if got := answerToEncryptFalse(t, n); got != tds.EncryptOff {
		t.Errorf("without the forcing server, the answer is %v", got)
	}
}

// The client's own login is the node's first contact with the server.
func TestTheFirstClientWithoutTLSIsRefused(t *testing.T) {
	t.Parallel()
	for _, pooling := range []configs.PoolingMode{configs.PoolingSession, configs.PoolingTransaction} {
		for _, options := range [][]string{nil, {"change password", "Another!123"}} { // the second needs a dedicated connection
			c, _, _ := forcingAndPlain(t)
			c.Proxy.Pooling = pooling
			n := nodetest.Start(t, c)
			for range 2 {
				wantForcedRefusal(t, logInWithoutTLS(t, n, "app1", options...))
			}
			nodetest.One[int](t, n.Conn(t, "app1", "encrypt", "true", "TrustServerCertificate", "true"), "SELECT 1")
		}
	}
}

func TestAnExplicitModeAdmitsClientsWithoutTLS(t *testing.T) {
	t.Parallel()
	for _, mode := range []configs.TLSMode{configs.TLSOn, configs.TLSOff} {
		c, _, _ := forcingAndPlain(t)
		c.TLS.Mode = mode
		if err := logInWithoutTLS(t, nodetest.Start(t, c), "app1"); err != nil {
			t.Errorf("tls.mode %s: %v", mode, err)
		}
	}
}

func TestARestartedServerIsAskedAgain(t *testing.T) {
	t.Parallel()
	address := &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: nodetest.Port(t)}
	start := func(e sandbox.Encryption) *sandbox.Server {
		return nodetest.Server(t, sandbox.Options{Addr: address.String(), Encryption: e})
	}
	server := start(sandbox.EncryptionOn)
	n := nodetest.Start(t, nodetest.Config(nodetest.Bucket("b", server, 1, "app1")))
	if err := logInWithoutTLS(t, n, "app1"); err != nil {
		t.Fatal(err)
	}
	nodetest.Eventually(t, "the connection is idle", func() bool { return n.Gauges().Idle.Load() == 1 })
	nodetest.MustClose(t, server)
	nodetest.Eventually(t, "the connection is lost", func() bool { return n.Gauges().Idle.Load() == 0 })
	server = start(sandbox.EncryptionRequired)
	wantForcedRefusal(t, logInWithoutTLS(t, n, "app1"))

	nodetest.Eventually(t, "the connection is idle", func() bool { return n.Gauges().Idle.Load() == 1 })
	nodetest.MustClose(t, server)
	nodetest.Eventually(t, "the connection is lost", func() bool { return n.Gauges().Idle.Load() == 0 })
	start(sandbox.EncryptionOn)
	nodetest.Eventually(t, "clients without TLS are admitted again", func() bool { return logInWithoutTLS(t, n, "app1") == nil })
}
