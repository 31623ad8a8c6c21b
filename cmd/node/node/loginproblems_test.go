package node_test

import (
	"crypto/tls"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
)

func hasProblemWith(n *nodetest.Node, kind, text string) bool {
	return slices.ContainsFunc(n.Status().Symptoms().Problems, func(p status.Problem) bool { return p.Kind == kind && strings.Contains(p.Text, text) })
}

// The client's own login can read the stored code, so nobody is pinned.
func TestRejectedBucketLoginIsAlwaysAProblem(t *testing.T) {
	nodetest.InVirtualTime(t, func(t *testing.T) {
		c := procedureConfig(nodetest.Server(t, sandbox.Options{}), configs.PoolingTransaction, 5)
		c.Buckets[0].Username, c.Buckets[0].Password = "reader", "Mistyped-1"
		n := nodetest.Start(t, c)
		mustExec(t, n.Conn(t, "app1"), "CREATE PROCEDURE dbo.orders AS SELECT 1", "EXEC dbo.orders")
		nodetest.Eventually(t, "the status has the problem", func() bool { return hasProblemWith(n, "bucket_login", "bucket-001") })
	})
}

func TestSessionPoolingChecksTheBucketsLogin(t *testing.T) {
	nodetest.InVirtualTime(t, func(t *testing.T) {
		s := nodetest.Server(t, sandbox.Options{})
		runDirectly(t, s, "CREATE LOGIN reader WITH PASSWORD = 'other'")
		c := procedureConfig(s, configs.PoolingSession, 5)
		c.Buckets[0].Username, c.Buckets[0].Password = "reader", "configured"
		n := nodetest.Start(t, c)
		expect := func(after time.Duration, problem bool, failedLogins int) {
			t.Helper()
			testwait.Pause(t.Context(), after)
			if has, failed := hasProblemWith(n, "bucket_login", "bucket-001"), int(s.Stats().FailedLogins); has != problem || failed != failedLogins {
				t.Fatalf("problem: %v, after %d failed logins; want %v and %d", has, failed, problem, failedLogins)
			}
		}
		expect(time.Minute, false, 0) // no client uses the server
		program := n.Conn(t, "app1")
		expect(time.Minute, true, 2)
		expect(55*time.Minute, true, 2)
		expect(10*time.Minute, true, 3)
		runDirectly(t, s, "ALTER LOGIN reader WITH PASSWORD = 'configured'")
		n.ReloadWith(t, c)
		expect(time.Minute, false, 3)
		runDirectly(t, s, "ALTER LOGIN reader WITH PASSWORD = 'other'")
		expect(65*time.Minute, true, 5)
		nodetest.One[int](t, program, "SELECT 1")
	})
}

func TestClientThatRejectsForcedEncryptionIsAProblem(t *testing.T) {
	t.Parallel()
	c, _, _ := forcingAndPlain(t)
	n := nodetest.Start(t, c)

	// Neither a scanner that sends only PRELOGIN counts, nor a client that has asked for encryption.
	if got := answerToEncryptFalse(t, n); got != tds.EncryptRequired {
		t.Fatalf("the answer is %v", got)
	}
	if n.Open(t, "app2", "encrypt", "true", "TrustServerCertificate", "false").PingContext(t.Context()) == nil {
		t.Fatal("the client trusts the self-signed certificate")
	}
	nodetest.Eventually(t, "both have left", func() bool { return n.Clients() == 0 })
	if hasProblemWith(n, "client_errors", "") {
		t.Fatal(n.Status().Symptoms().Problems)
	}

	conn, err := net.Dial("tcp", n.TDS().String())
	if err != nil {
		t.Fatal(err)
	}
	_, err = (&tds.ClientHandshake{Encryption: tds.EncryptOff, Budget: 1 << 16, TLS: &tls.Config{ServerName: "sluice.example.test"}}).Greet(conn)
	nodetest.MustClose(t, conn)
	if err == nil {
		t.Fatal("the client trusts the self-signed certificate")
	}
	nodetest.Eventually(t, "the status names the cause", func() bool { return hasProblemWith(n, "client_errors", "forces encryption") })
}
