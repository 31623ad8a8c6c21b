package brief

import (
	"bytes"
	"encoding/base64"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/internal/testing/gobuild"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/sandbox/redisd"
	"sluice.internal/sluice.git/scripts/rig"
)

const fleetConnections = 50

func BenchmarkBriefFaults(b *testing.B) {
	binary := filepath.Join(b.TempDir(), "sluice")
	if err := (gobuild.Program{Package: "sluice.internal/sluice.git/cmd/node"}).Write(b.Context(), binary); err != nil {
		b.Fatal(err)
	}
	measure := func(f fault, run func(*fleet)) {
		b.Run(f.name, func(b *testing.B) {
			if b.N > 1 {
				b.Skip("needs -benchtime 1x; repeat it with -count")
			}
			fl := startFleet(b, binary, f)
			run(fl)
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(slowestCall(fl.programs).took.Seconds(), "s/slowest-call")
		})
	}
	// If the control fails, the machine is too slow for the load, and the other results mean nothing.
	control := fault{name: "no fault", trigger: programRequest, limit: margin}
	redisStall := fault{name: "Redis stall", trigger: redisCall, affects: redisCall, limit: delayLimit}
	for _, f := range []fault{control, redisStall, serverStall, catalogStall, error701} {
		measure(f, func(fl *fleet) { fl.run(func() {}) })
	}
	measure(fault{name: "peer stall", trigger: programRequest, limit: delayLimit}, (*fleet).runWithStalledPeer)
}

// A fleet is a trial with three processes.
type fleet struct {
	*trial
	processes []*rig.Process
	addresses []string
}

func startFleet(b *testing.B, binary string, f fault) *fleet {
	fl := &fleet{trial: startTrial(b, f, 1)}
	redis, err := redisd.Start("127.0.0.1:0")
	fl.must(err)
	b.Cleanup(redis.Close)
	redisRelay := startRelay(b, redis.Addr(), fl.fault.forwardRedis)
	names, ports, dir := nodetest.Names(3), rig.NewPortPicker(), b.TempDir()
	var first *rig.Launcher
	for _, name := range names {
		l, err := ports.Launcher(binary, dir, name)
		fl.must(err)
		if first == nil {
			first = l
		}
		l.JoinFleet(redisRelay.String(), first)
		l.Settings.Add(rig.Settings{
			"proxy.pooling": "transaction", "proxy.queue_timeout": "3m", "proxy.keep_port_open": true,
			"pool.inspect_transactions": true, "backend_tls.mode": "off", "limits.witnesses": names, "limits.failover_lag": "12s",
			"gossip.secret_key": base64.StdEncoding.EncodeToString(bytes.Repeat([]byte("test"), 8)),
		})
		l.Buckets = []rig.Settings{{
			"id": "main", "host": fl.relay.IP.String(), "port": fl.relay.Port, "max_connections": fleetConnections,
			"ignores_errors": true, "databases": []string{database}, "username": nodetest.User, "password": nodetest.Password,
		}}
		fl.launch(l)
	}
	for _, address := range fl.addresses {
		fl.addPrograms(address)
	}
	return fl
}

func (fl *fleet) launch(l *rig.Launcher) {
	p, err := l.Launch(fl.t.Context())
	fl.must(err)
	fl.t.Cleanup(func() {
		if fl.t.Failed() {
			fl.t.Logf("log of %s:\n%s", l.Name, p.Tail())
		}
		fl.must(p.End(syscall.SIGTERM, testwait.Timeout))
	})
	fl.processes = append(fl.processes, p)
	fl.addresses = append(fl.addresses, l.Addr(l.Ports.TDS))
}

// runWithStalledPeer suspends the first process during the fault. The delay of its own programs shows that it has stalled.
func (fl *fleet) runWithStalledPeer() {
	fl.run(func() {
		fl.awaitFault()
		fl.must(fl.processes[0].Signal(syscall.SIGSTOP))
		fl.fault.awaitEnd(fl.t.Context())
		fl.must(fl.processes[0].Signal(syscall.SIGCONT))
	})
	split := *programsPerNode
	if own := slowestCall(fl.programs[:split]).took; own < faultLength-time.Second {
		fl.t.Errorf("the stalled node has delayed its programs by only %v", own)
	}
	fl.t.Logf("the slowest call on the other nodes took %v", slowestCall(fl.programs[split:]).took.Round(time.Millisecond))
}
