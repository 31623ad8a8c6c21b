package redisledger

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/internal/testing/testport"
	"sluice.internal/sluice.git/limits"
)

// deployments returns the settings for a single server, a Sentinel and a Cluster. Each has the users ledger and stranger.
// The last two also list an address where nothing listens.
func deployments(t *testing.T) map[string]Config {
	single := startInstalled(t)
	cluster := startInstalled(t, "--cluster-enabled", "yes", "--cluster-port", portOf(testport.Reserve(t)))
	if err := cluster.client.Do(t.Context(), "CLUSTER", "ADDSLOTSRANGE", 0, 16383).Err(); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the cluster is up", func() bool {
		return strings.Contains(cluster.client.Do(t.Context(), "CLUSTER", "INFO").String(), "cluster_state:ok")
	})
	for _, s := range []*server{single, cluster} {
		for _, user := range [][]any{{"ledger", "~*"}, {"stranger", "~other:*"}} {
			if err := s.client.Do(t.Context(), "ACL", "SETUSER", user[0], "on", ">secret", user[1], "+@all").Err(); err != nil {
				t.Fatal(err)
			}
		}
	}
	down := testport.Reserve(t)
	return map[string]Config{
		"single":   {Addrs: []string{single.addr}},
		"sentinel": {Addrs: []string{down, sentinelOf(t, single.addr)}, MasterName: "m"},
		"cluster":  {Addrs: []string{down, cluster.addr}, Cluster: true},
	}
}

func TestTryLogins(t *testing.T) {
	for name, c := range deployments(t) {
		c.Key = Key("f")
		for login, want := range map[[2]string]error{{"ledger", "secret"}: nil, {"ledger", "wrong"}: ErrRejected, {"stranger", "secret"}: ErrRejected} {
			c.Username, c.Password = login[0], login[1]
			if err := Try(t.Context(), c); !errors.Is(err, want) {
				t.Errorf("%s, %v: %v, want %v", name, login, err, want)
			}
		}
	}
}

// Every kind of client verifies its next connection with the settings that it was given last.
func TestUseChangesTLS(t *testing.T) {
	cert, roots := certificate(t)
	addr := behindTLS(t, startEmbedded(t).addr, cert)
	for name, c := range map[string]Config{"single": {}, "sentinel": {MasterName: "m"}, "cluster": {Cluster: true}} {
		c.Addrs, c.Key = []string{addr}, Key("f")
		c.TLS = &tls.Config{RootCAs: x509.NewCertPool(), ServerName: "redis.test"}
		l, err := Open(c)
		if err != nil {
			t.Fatal(err)
		}
		for _, step := range []struct {
			tls      *tls.Config
			rejected bool
		}{{c.TLS, true}, {&tls.Config{RootCAs: roots, ServerName: "other.test"}, true}, {&tls.Config{RootCAs: roots, ServerName: "redis.test"}, false}} {
			c.TLS = step.tls
			if err := Try(t.Context(), c); errors.Is(err, ErrRejected) != step.rejected {
				t.Errorf("%s: the trial of %s returned %v", name, c.TLS.ServerName, err)
			}
			l.Use(c)
			// The embedded server is no Sentinel, so a call may fail after the handshake.
			eventually(t, name+" uses the settings for "+c.TLS.ServerName, func() bool {
				_, err := l.Do(t.Context(), limits.Hello{})
				return isRejection(err) == step.rejected
			})
		}
		_ = l.Close()
	}
}

// A server that is down or hangs rejects nothing, and the trial ends with its context.
func TestTryWithoutAnAnswer(t *testing.T) {
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	for name, c := range map[string]Config{"single": {}, "sentinel": {MasterName: "m"}, "cluster": {Cluster: true}} {
		for _, addr := range []string{silent.Addr().String(), testport.Reserve(t)} {
			for _, c.TLS = range []*tls.Config{nil, {ServerName: "redis.test"}} {
				c.Addrs, c.Key, c.DialTimeout, c.ReadTimeout = []string{addr}, Key("f"), time.Hour, time.Hour
				ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
				if err := Try(ctx, c); err == nil || errors.Is(err, ErrRejected) {
					t.Errorf("%s: %v", name, err)
				}
				cancel()
			}
		}
	}
}
