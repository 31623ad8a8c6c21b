package redisledger

import (
	"strings"
	"testing"
	"time"
)

// rights are the ACL permissions that the ledger's user needs on a standalone server.
var rights = []any{"~sluice:*", "+eval", "+evalsha", "+hget", "+hmget", "+hset", "+hdel", "+hkeys", "+info"}

func TestProbe(t *testing.T) {
	t.Run("embedded", func(t *testing.T) {
		s := startEmbedded(t)
		expectFindings(t, s, Config{}, "", "")
	})
	s := startInstalled(t)
	user := func(t *testing.T, rights ...any) Config {
		t.Helper()
		if err := s.client.Do(t.Context(), append([]any{"ACL", "SETUSER", "ledger", "reset", "on", ">secret"}, rights...)...).Err(); err != nil {
			t.Fatal(err)
		}
		return Config{Username: "ledger", Password: "secret"}
	}
	set := func(t *testing.T, name, value, back string) {
		t.Helper()
		if err := s.client.ConfigSet(t.Context(), name, value).Err(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { s.client.ConfigSet(t.Context(), name, back) })
	}
	t.Run("all rights", func(t *testing.T) { expectFindings(t, s, user(t, rights...), "", "") })
	t.Run("two commands are missing", func(t *testing.T) {
		c := user(t, append(rights[:len(rights):len(rights)], "-hkeys", "-info")...)
		expectFindings(t, s, c, "", "refused: HKEYS", "INFO (")
	})
	t.Run("no scripts", func(t *testing.T) { expectFindings(t, s, user(t, "~sluice:*", "+hget"), "", "NOPERM") })
	t.Run("wrong password", func(t *testing.T) {
		c := user(t, rights...)
		c.Password = "other"
		expectFindings(t, s, c, "", "WRONGPASS")
	})
	t.Run("eviction", func(t *testing.T) {
		set(t, "maxmemory-policy", "allkeys-lru", "noeviction")
		expectFindings(t, s, Config{}, "maxmemory-policy is allkeys-lru", "")
	})
	t.Run("replica without a minimum", func(t *testing.T) {
		host, port, _ := strings.Cut(s.addr, ":")
		startInstalled(t, "--replicaof", host+" "+port)
		eventually(t, "the replica is there", func() bool {
			return strings.Contains(s.client.Info(t.Context(), "replication").Val(), "connected_slaves:1")
		})
		expectFindings(t, s, Config{}, "min-replicas-to-write is 0", "")
		found := Probe(t.Context(), Config{Addrs: []string{s.addr}, Key: Key("f")}, time.Millisecond)
		if found[len(found)-1].Replicas != 1 {
			t.Errorf("the replica was not counted: %+v", found)
		}
	})
	t.Run("idle connections are ended", func(t *testing.T) {
		c := user(t, rights...)
		c.Addrs, c.Key = []string{s.addr}, Key("f")
		found := probe(t.Context(), c, time.Hour, func(idle time.Duration) <-chan time.Time {
			if idle != time.Hour {
				t.Errorf("the probe idles for %v", idle)
			}
			set(t, "timeout", "1", "0")
			eventually(t, "Redis has closed the idle connection", func() bool {
				clients, err := s.client.ClientList(t.Context()).Result()
				return err == nil && !strings.Contains(clients, "user=ledger")
			})
			return time.After(0)
		})
		if last := found[len(found)-1]; !strings.Contains(last.Warning, "must reconnect") {
			t.Fatalf("%+v", found)
		}
	})
	if keys := s.client.Keys(t.Context(), "*").Val(); len(keys) > 0 {
		t.Errorf("left behind: %q", keys)
	}
}

func TestReplicaWarning(t *testing.T) {
	for _, c := range []struct {
		replicas, required int
		want               string
	}{{0, 0, ""}, {2, 0, "is 0"}, {1, 1, "another replica"}, {2, 2, "another replica"}, {2, 1, ""}} {
		if got := replicaWarning(c.replicas, c.required); (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%+v: %q", c, got)
		}
	}
}

// expectFindings probes s, and expects the given warning and error substrings. An empty string expects none.
func expectFindings(t *testing.T, s *server, c Config, warning string, fault ...string) {
	t.Helper()
	c.Addrs, c.Key = []string{s.addr}, Key("f")
	warnings, faults := "", ""
	for _, f := range Probe(t.Context(), c, time.Millisecond) {
		warnings += f.Warning
		if f.Err != nil {
			faults += f.Err.Error()
		}
	}
	if warning == "" && warnings != "" || !strings.Contains(warnings, warning) {
		t.Errorf("warnings %q, want %q", warnings, warning)
	}
	for _, want := range fault {
		if want == "" && faults != "" || !strings.Contains(faults, want) {
			t.Errorf("fault %q, want %q", faults, want)
		}
	}
}
