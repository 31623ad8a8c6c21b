package web_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/admin/fleetsummary"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/stats/clienterrors"
	"sluice.internal/sluice.git/sandbox"
)

// summaries returns the first and the last line of /debug/status.
func summaries(t *testing.T, n *nodetest.Node) (first, last fleetsummary.Snapshot) {
	t.Helper()
	_, body := n.Get(t, "health", "/debug/status")
	lines := strings.Split(strings.TrimSpace(body), "\n")
	if json.Unmarshal([]byte(lines[0]), &first) != nil || json.Unmarshal([]byte(lines[len(lines)-1]), &last) != nil {
		t.Fatal(body)
	}
	return first, last
}

func TestFailingClientsAreAProblemButTheNodeStaysReady(t *testing.T) {
	t.Parallel()
	s := nodetest.Server(t, sandbox.Options{})
	n := nodetest.Start(t, nodetest.Config(nodetest.Bucket("b1", s, 2, "app1"), nodetest.Bucket("b2", s, 2, "missing")))
	nodetest.Eventually(t, "SHOW ERRORS lists both logins", func() bool {
		for _, database := range []string{"missing", "unrouted"} {
			if n.Open(t, database).PingContext(t.Context()) == nil {
				t.Fatal("logged in to", database)
			}
		}
		_, list := n.Get(t, "health", "/debug/actors?show=errors&format=csv")
		if strings.Contains(list, nodetest.Password) {
			t.Fatal(list)
		}
		return strings.Contains(list, "login_refused,4060") && strings.Contains(list, "b2,sa,missing") && strings.Contains(list, "no_route,50002")
	})
	nodetest.Eventually(t, "the summary and the metric have the problem", func() bool {
		// Record the errors directly, because a busy machine may not manage enough logins in a minute.
		for range clienterrors.Threshold {
			n.Status().Sessions.Metrics.Errors.Add(time.Now(), clienterrors.Key{Source: clienterrors.Source{Cause: "no_route"}}, "")
		}
		_, got := summaries(t, n)
		metric, _ := n.Metric(t, `proxy_problems{kind="client_errors"}`)
		return metric > 0 && len(got.Errors) > 0 && strings.Contains(strings.Join(got.ProblemTexts(), "\n"), "node-1: clients failed with no_route")
	})
	if code, h := n.Health(t); code != http.StatusOK || strings.Contains(strings.Join(h.Problems(), ""), "no_route") {
		t.Errorf("/health: %d %+v", code, h)
	}
	if code, body := n.Get(t, "health", "/health/ready"); code != http.StatusOK {
		t.Errorf("/health/ready: %d %s", code, body)
	}
}

func TestExpiredCertificateIsAProblem(t *testing.T) {
	t.Parallel()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{NotAfter: time.Date(2020, 1, 2, 0, 0, 0, 0, time.UTC)}
	certificate, certificateErr := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	private, keyErr := x509.MarshalPKCS8PrivateKey(key)
	if err := errors.Join(certificateErr, keyErr); err != nil {
		t.Fatal(err)
	}
	c := nodetest.Config(nodetest.Bucket("b1", nodetest.Server(t, sandbox.Options{}), 2, "app1"))
	c.TLS.Mode, c.TLS.CertFile, c.TLS.KeyFile = configs.TLSOn, filepath.Join(t.TempDir(), "cert"), filepath.Join(t.TempDir(), "key")
	writeBackdated(t, c.TLS.CertFile, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate})))
	writeBackdated(t, c.TLS.KeyFile, string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})))
	code, h := nodetest.Start(t, c).Health(t)
	if code != http.StatusOK || h.Status != "degraded" || !strings.Contains(strings.Join(h.Problems(), ""), "certificate expired at 2020-01-02") {
		t.Errorf("/health: %d %+v", code, h)
	}
}

func TestSummaryCoversOlderAndSilentNodes(t *testing.T) {
	t.Parallel()
	f := nodetest.NewFleet(t, 4)
	for _, name := range nodetest.Names(2) {
		f.Start(f.Config(name))
	}
	f.AwaitGrants()
	asked, other := f.Nodes[0], f.Nodes[1]
	has := func(s fleetsummary.Snapshot, text string) bool {
		return strings.Contains(strings.Join(s.ProblemTexts(), "\n"), text)
	}

	if other.Reload() == nil {
		t.Fatal("a reload without a configuration succeeded")
	}
	nodetest.Eventually(t, "another node's problem is listed", func() bool {
		_, s := summaries(t, asked)
		return has(s, "node-2: the last reload was refused")
	})

	silence(other)
	nodetest.Eventually(t, "an interim line precedes the timeout", func() bool {
		first, last := summaries(t, asked)
		return len(first.Buckets) == 1 && first.Time.Before(last.Time) && has(last, "node-2: no status")
	})
}
