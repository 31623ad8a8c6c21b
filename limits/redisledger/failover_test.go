package redisledger

import (
	"context"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"sluice.internal/sluice.git/internal/testing/testport"
	"sluice.internal/sluice.git/limits"
)

// virtualAddress forwards to a server that can be switched, like a floating IP address
// or a TCP proxy. Existing connections stay with their original server.
type virtualAddress struct {
	addr string
	to   atomic.Value
}

func newVirtualAddress(t *testing.T, to string) *virtualAddress {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	v := &virtualAddress{addr: l.Addr().String()}
	v.to.Store(to)
	relay(t, l, func() string { return v.to.Load().(string) })
	return v
}

// follow makes one server a replica of the other, and waits until the ledger is replicated.
func follow(t *testing.T, replica, master *server) {
	t.Helper()
	host, port, _ := net.SplitHostPort(master.addr)
	if err := replica.client.Do(t.Context(), "REPLICAOF", host, port).Err(); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the replica has everything", func() bool { return replica.client.Exists(t.Context(), Key("f")).Val() == 1 })
}

// expectNewMaster polls until the new master replies, and logs how long that took.
func expectNewMaster(t *testing.T, l *Ledger, before limits.Reply) {
	t.Helper()
	began := time.Now()
	var last error
	eventually(t, "the new master answers", func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		r, err := l.Do(ctx, limits.Hello{})
		if err != nil {
			last = err
		}
		return err == nil && r.Status == limits.Discont && r.Epoch == before.Epoch && r.Replid != before.Replid
	})
	t.Logf("after %s; before that: %v", time.Since(began).Round(time.Millisecond), last)
}

// After a planned failover, the old master becomes a replica and its connections stay
// open. Its replies are not trusted, for reads or for writes, and the client finds the
// new master on its own.
func TestFailoverBehindAnAddress(t *testing.T) {
	old, next := startInstalled(t), startInstalled(t)
	v := newVirtualAddress(t, old.addr)
	l := expectEmptyLedger(t, Config{Addrs: []string{v.addr}, Key: Key("f")})
	before, err := l.Do(t.Context(), limits.Hello{})
	if err != nil {
		t.Fatal(err)
	}
	follow(t, next, old)
	if err := next.client.Do(t.Context(), "REPLICAOF", "NO", "ONE").Err(); err != nil {
		t.Fatal(err)
	}
	follow(t, old, next)
	for _, op := range []limits.Op{limits.Hello{}, limits.List{}, limits.Leave{Session: "a"}} {
		if r, err := l.Do(t.Context(), op); err == nil || !strings.Contains(err.Error(), "READONLY") {
			t.Errorf("%T at a replica: %+v, %v", op, r, err)
		}
	}
	v.to.Store(next.addr)
	expectNewMaster(t, l, before)
}

// After a cluster's master dies, calls resume as soon as a replica has taken over its hash slots.
func TestClusterFailover(t *testing.T) {
	if testing.Short() {
		t.Skip("a failover takes seconds")
	}
	masterBus, replicaBus := portOf(testport.Reserve(t)), portOf(testport.Reserve(t))
	master := startInstalled(t, "--cluster-enabled", "yes", "--cluster-port", masterBus)
	replica := startInstalled(t, "--cluster-enabled", "yes", "--cluster-port", replicaBus)
	if err := master.client.Do(t.Context(), "CLUSTER", "ADDSLOTSRANGE", 0, 16383).Err(); err != nil {
		t.Fatal(err)
	}
	host, port, _ := net.SplitHostPort(master.addr)
	if err := replica.client.Do(t.Context(), "CLUSTER", "MEET", host, port, masterBus).Err(); err != nil {
		t.Fatal(err)
	}
	id := master.client.Do(t.Context(), "CLUSTER", "MYID").Val()
	eventually(t, "the replica follows", func() bool {
		return replica.client.Do(t.Context(), "CLUSTER", "REPLICATE", id).Err() == nil
	})
	eventually(t, "the cluster is up", func() bool {
		return strings.Contains(master.client.Do(t.Context(), "CLUSTER", "INFO").String(), "cluster_state:ok") &&
			strings.Contains(replica.client.Info(t.Context(), "replication").Val(), "master_link_status:up")
	})
	l := expectEmptyLedger(t, Config{Addrs: []string{master.addr, replica.addr}, Cluster: true, Key: Key("f")})
	before, err := l.Do(t.Context(), limits.Hello{})
	if err != nil {
		t.Fatal(err)
	}
	eventually(t, "the replica has everything", func() bool {
		return strings.Contains(replica.client.Info(t.Context(), "keyspace").Val(), "keys=1")
	})
	master.stop()
	eventually(t, "the replica takes over", func() bool { return replica.client.Do(t.Context(), "CLUSTER", "FAILOVER", "TAKEOVER").Err() == nil })
	expectNewMaster(t, l, before)
}

func portOf(addr string) string {
	_, port, _ := net.SplitHostPort(addr)
	return port
}

// A temporary refusal is reported with the server's own message.
func TestRefusalsOfTheServer(t *testing.T) {
	s := startInstalled(t)
	l := expectEmptyLedger(t, Config{Addrs: []string{s.addr}, Key: Key("f")})
	if err := s.client.Do(t.Context(), "CONFIG", "SET", "min-replicas-to-write", 1).Err(); err != nil {
		t.Fatal(err)
	}
	epoch := limits.Epoch{N: 1, Tag: "t1"}
	if _, err := l.Do(t.Context(), limits.Join{Epoch: epoch, Session: "a", Declared: limits.Counts{"db": 5}}); err == nil || !strings.Contains(err.Error(), "NOREPLICAS") {
		t.Errorf("a master without its replicas: %v", err)
	}
}
