package configs

import (
	"slices"
	"testing"
	"time"

	"github.com/spf13/pflag"
)

// A key without a value keeps the earlier layer's value or list, and its origin.
func TestKeyWithoutValueIsNotSet(t *testing.T) {
	c := mustParse(t,
		"proxy: {listen_port: 1001, pooling: , pinning_mode: transaction}\nbuckets: [{id: b1, host: db, port: , max_connections: 5}]\n",
		"proxy: {listen_port: , pinning_mode: }\nproxy.metrics_port:\nbuckets:\nredis:\nfallback: {enabled: }\n",
		"proxy: {pooling: session, pinning_mode: }\n")
	if c.Proxy.ListenPort != 1001 || c.Proxy.MetricsPort != 9090 || c.Proxy.Pooling != PoolingSession || len(c.Buckets) != 1 || c.Buckets[0].Port != 1433 {
		t.Errorf("got %v", c)
	}
	for key, want := range map[string]string{"proxy.listen_port": "a.yaml:1", "proxy.pooling": "c.yaml:1", "buckets[0].host": "a.yaml:2", "buckets[0].port": ""} {
		if got := c.origins[key].String(); got != want {
			t.Errorf("%s is from %q, want %q", key, got, want)
		}
	}
	for _, part := range []string{"replaced as a whole", "fallback.enabled"} {
		if hasWarning(c, part) {
			t.Errorf("warns of %q: %q", part, c.Warnings)
		}
	}
}

// "proxy.listen_port: 1" is the same as "proxy: {listen_port: 1}".
func TestKeysWrittenWithTheirGroup(t *testing.T) {
	c := mustParse(t,
		"proxy: {listen_addr: 127.0.0.1}\nproxy.listen_port: 1001\nproxy.metrics_port: 1002\nproxy.pinning_mode: transaction\nRedis.Addr: 'r:6379'\n"+
			"buckets: [{id: b1, host: db, max_connections: 5, backend_tls.mode: verify-full, pins.silence: cursor}]\n",
		"proxy: {listen_port: 1003}\n", gossipKey)
	if p := c.Proxy; p.ListenAddr != "127.0.0.1" || p.ListenPort != 1003 || p.MetricsPort != 1002 || p.Pooling != PoolingTransaction || c.Redis.Addr != "r:6379" {
		t.Errorf("got %v", c)
	}
	if b, _ := c.Bucket("b1"); b.BackendTLS.Mode != BackendTLSVerifyFull || !slices.Equal(b.Pins.Silence, []string{"cursor"}) {
		t.Errorf("got %+v", b)
	}
	for _, tt := range []struct{ yaml, key, value, want string }{
		{"proxy.listen_port: x", "proxy.listen_port", "x", "whole number"},
		{"proxy.listen_prot: 5", "proxy.listen_prot", "", "did you mean listen_port?"},
		{"proxy: 5\nproxy.listen_port: 5", "proxy", "", "group of keys"},
		{"buckets[].host: db", "buckets[].host", "", "unknown key"},
		{"buckets[0]: {host: db}", "buckets[0]", "", "unknown key"},
		{"redis: {proxy.pinning_mode: session}", "redis.proxy.pinning_mode", "", "unknown key"},
	} {
		_, err := parse(t, oneBucket, tt.yaml)
		wantProblem(t, err, "b.yaml", tt.key, tt.value, tt.want)
	}
}

// Each layer may set part of a group.
func TestGroupsAreMergedKeyByKey(t *testing.T) {
	t.Setenv("SLUICE_REDIS_PASSWORD", "from-env")
	t.Setenv("SLUICE_AUTH_MODE", "mapped")
	flags := pflag.NewFlagSet("test", pflag.ContinueOnError)
	RegisterFlags(flags)
	if err := flags.Parse([]string{"--redis.db=3", "--gossip.advertise_addr="}); err != nil {
		t.Fatal(err)
	}
	var ps problems
	c, err := load([]file{
		{"a", []byte("redis: {addr: 'r:6379', username: a, password: from-a, db: 1}\ngossip: {join: [n1, n2], advertise_addr: 10.0.0.1, secret_key: MDEyMzQ1Njc4OWFiY2RlZg==}\n")},
		{"b", []byte("REDIS: {Username: b, dial_timeout: 1}\ngossip: {join: 'n3'}\nauth: {users: [{user: u, password: p, backend_user: v}]}\n")},
		{"c", []byte(oneBucket)},
	}, flags, &ps)
	if err != nil {
		t.Fatal(err)
	}
	if r := c.Redis; r.Addr != "r:6379" || r.Username != "b" || r.Password != "from-env" || r.DB != 3 || r.DialTimeout != time.Second || r.PoolSize != 20 {
		t.Errorf("redis: %+v", r)
	}
	if g := c.Gossip; !slices.Equal(g.Join, []string{"n3"}) || g.AdvertiseAddr != "" || g.SecretKey != "MDEyMzQ1Njc4OWFiY2RlZg==" || g.BindPort != 7946 {
		t.Errorf("gossip: %+v", g)
	}
	if c.Auth.Mode != AuthMapped || len(c.Auth.Users) != 1 {
		t.Errorf("auth: %+v", c.Auth)
	}
	for key, want := range map[string]string{
		"redis.addr": "a:1", "redis.username": "b:1", "redis.password": "SLUICE_REDIS_PASSWORD", "redis.db": "--redis.db",
		"gossip.join": "b:2", "gossip.join[0]": "", "gossip.secret_key": "a:2",
	} {
		if got := c.origins[key].String(); got != want {
			t.Errorf("%s is from %q, want %q", key, got, want)
		}
	}
}
