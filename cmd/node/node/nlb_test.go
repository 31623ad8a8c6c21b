package node_test

import (
	"net/http"
	"os"
	"slices"
	"testing"
	"time"

	"go.yaml.in/yaml/v3"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
)

// nlbLag is how long an NLB keeps routing by a target's former health. AWS documents no figure; this
// is the longest that its users report.
const nlbLag = 2 * time.Minute

// nlb imitates an AWS Network Load Balancer in virtual time. It never retries another target.
type nlb struct {
	Path      string `yaml:"HealthCheckPath"`
	Interval  int    `yaml:"HealthCheckIntervalSeconds"`
	Healthy   int    `yaml:"HealthyThresholdCount"`
	Unhealthy int    `yaml:"UnhealthyThresholdCount"`

	t               *testing.T
	now             time.Duration
	targets         []*nlbTarget
	served, refused int
}

type nlbTarget struct {
	node    *nodetest.Node
	stopped bool
	healthy bool
	streak  int           // consecutive checks that contradict healthy
	changed time.Duration // when healthy last changed
	routed  bool
}

func (b *nlb) check(target *nlbTarget) {
	passed := false
	if !target.stopped {
		code, _ := target.node.Get(b.t, "health", b.Path)
		passed = code == http.StatusOK
	}
	target.streak++
	switch {
	case passed == target.healthy:
		target.streak = 0
	case passed && target.streak == b.Healthy, !passed && target.streak == b.Unhealthy:
		target.healthy = passed
		target.streak = 0
		target.changed = b.now
	}
	if b.now-target.changed >= nlbLag {
		target.routed = target.healthy
	}
}

// advance runs the health checks of a period. After each round, a client connects. It gets the
// oldest target in service, which is the next to stop, and so the worst choice.
func (b *nlb) advance(period time.Duration) {
	interval := time.Duration(b.Interval) * time.Second
	for range period / interval {
		b.now += interval
		for _, target := range b.targets {
			b.check(target)
		}
		i := slices.IndexFunc(b.targets, func(target *nlbTarget) bool { return target.routed })
		if i < 0 || b.targets[i].stopped {
			b.refused++
			continue
		}
		n := b.targets[i].node
		db := nodetest.Open(b.t, nodetest.DSN(n.TDS(), "app1", "encrypt=disable"))
		nodetest.One[int](b.t, db, "SELECT 1")
		nodetest.MustClose(b.t, db)
		b.served++
	}
}

func readAWSFile(t *testing.T, name string, into any) {
	t.Helper()
	text, err := os.ReadFile("../../../docker/aws/" + name)
	if err == nil {
		err = yaml.Unmarshal(text, into)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// awsSettings are the shipped settings that matter in a restart.
type awsSettings struct {
	Delay    time.Duration `yaml:"shutdown_delay"`
	Patience time.Duration `yaml:"shutdown_patience"`
	Proxy    struct {
		Pooling      configs.PoolingMode
		KeepPortOpen bool `yaml:"keep_port_open"`
	}
}

// restartBehindNLB replaces the first of three nodes in turn, each at a new address. The nodes share
// no ledger, because joining and leaving a fleet takes real time.
func restartBehindNLB(t *testing.T, s awsSettings, restarts int) *nlb {
	t.Helper()
	b := &nlb{t: t}
	readAWSFile(t, "target-group.json", b)
	server := nodetest.Server(t, sandbox.Options{})
	start := func(name string) *nlbTarget {
		c := nodetest.Config(nodetest.Bucket("bucket-001", server, 4, "app1"))
		c.Proxy.InstanceID = name
		c.ShutdownDelay = s.Delay
		c.ShutdownPatience = s.Patience
		c.Proxy.Pooling = s.Proxy.Pooling
		c.Proxy.KeepPortOpen = s.Proxy.KeepPortOpen
		target := &nlbTarget{node: nodetest.Start(t, c)}
		nodetest.Eventually(t, name+" is ready", func() bool { return target.node.Status().Unready() == "" })
		b.targets = append(b.targets, target)
		return target
	}
	names := nodetest.Names(3)
	for _, name := range names {
		target := start(name)
		target.healthy = true
		target.routed = true
	}
	for i, name := range names[:restarts] {
		old := b.targets[i]
		old.node.End(func() {
			if interrupted := old.node.ShutDownWith(b.advance); interrupted > 0 {
				t.Errorf("%s interrupted %d clients", name, interrupted)
			}
		})
		old.stopped = true
		// The readiness gate, or the operator, waits until the NLB reports the new target as healthy.
		next := start(name)
		nodetest.Eventually(t, name+" is healthy", func() bool {
			b.advance(time.Duration(b.Interval) * time.Second)
			return next.healthy
		})
	}
	return b
}

func TestRollingRestartBehindAnNLB(t *testing.T) {
	t.Parallel()
	var shipped awsSettings
	readAWSFile(t, "proxy.yaml", &shipped)
	t.Run("shipped settings", func(t *testing.T) {
		t.Parallel()
		if b := restartBehindNLB(t, shipped, 3); b.refused > 0 || b.served == 0 {
			t.Errorf("%d connections were refused, and %d served", b.refused, b.served)
		}
	})
	t.Run("a short delay is detected", func(t *testing.T) {
		t.Parallel()
		short := shipped
		short.Delay = 5 * time.Second
		if b := restartBehindNLB(t, short, 1); b.refused == 0 {
			t.Error("no connection was refused")
		}
	})
}
