package configs

import (
	"errors"
	"fmt"
	"testing"
)

// gossipKey is a file with the key that a fleet needs.
const gossipKey = "gossip: {secret_key: MDEyMzQ1Njc4OWFiY2RlZg==}\n"

func TestCertificatesAreValidatedExceptOnLoopback(t *testing.T) {
	for server, onLoopback := range map[string]bool{
		"host: sql1": false, "host: 10.0.0.1": false, "host: 0.0.0.0": false, "host: localhost.example.com": false, "host: 127.0.0.1.example.com": false,
		"host: localhost, failover_hosts: [sql2]": false, "host: sql1, failover_hosts: [localhost]": false,

		"host: 127.0.0.2": true, "host: '::1'": true, `host: LOCALHOST\SQLEXPRESS`: true, "host: localhost, failover_hosts: ['[::1]:1500', '::1']": true,
	} {
		buckets := fmt.Sprintf("buckets: [{id: b, max_connections: 1, %s}]", server)
		want := BackendTLSVerifyFull
		if onLoopback {
			want = BackendTLSRequired
		}
		if b := mustParse(t, buckets).EffectiveBuckets()[0]; b.BackendTLS.Mode != want || b.TrustsOnlyLoopback != onLoopback {
			t.Errorf("%s: mode %s, trusts only loopback: %v", server, b.BackendTLS.Mode, b.TrustsOnlyLoopback)
		}
		if b := mustParse(t, "backend_tls: {mode: verify-full}", buckets).EffectiveBuckets()[0]; b.BackendTLS.Mode != BackendTLSVerifyFull {
			t.Errorf("%s: verify-full has become %s", server, b.BackendTLS.Mode)
		}
		for _, mode := range []BackendTLSMode{BackendTLSRequired, BackendTLSLogin} {
			setting := fmt.Sprintf("backend_tls: {mode: %s}", mode)
			if _, err := parse(t, setting, buckets); !onLoopback {
				wantProblem(t, err, "a.yaml", "backend_tls.mode", string(mode), "in each such bucket: "+setting)
			} else if err != nil {
				t.Errorf("%s: %v", server, err)
			}
			exception := fmt.Sprintf("buckets: [{id: b, max_connections: 1, %s, %s}]", server, setting)
			if b := mustParse(t, setting, exception).EffectiveBuckets()[0]; b.BackendTLS.Mode != mode || b.TrustsOnlyLoopback {
				t.Errorf("%s: the exception %s gives %+v", server, mode, b)
			}
		}
	}
}

func TestAFleetNeedsAKeyExceptOnLoopback(t *testing.T) {
	const fleet = "redis: {addr: '127.0.0.1:6379'}\n"
	for _, gossip := range []string{"", "gossip: {secret_key: ''}", "gossip: {bind_addr: 10.0.0.1}", "gossip: {advertise_addr: 127.0.0.1}"} {
		c, err := parse(t, oneBucket+fleet+gossip)
		if invalid, ok := errors.AsType[*Error](err); c != nil || !ok || invalid.Problems[0].Key != "gossip.secret_key" {
			t.Errorf("%q: %v", gossip, err)
		}
		mustParse(t, oneBucket+gossip)
		mustParse(t, oneBucket+fleet+gossip, gossipKey)
	}
	mustParse(t, oneBucket+fleet+"gossip: {bind_addr: 127.0.0.1}")
	mustParse(t, oneBucket+fleet+"gossip: {bind_addr: '::1'}")
}
