package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"sluice.internal/sluice.git/admin/report"
	"sluice.internal/sluice.git/scripts/internal/loop"
	"sluice.internal/sluice.git/scripts/rig"
)

const (
	nodes         = 3
	generousLimit = 300
	// settlingTime lets the nodes read the stored code, which keeps the emulator busy, before the day begins.
	settlingTime = 5 * time.Second
	// batchSize is how many trials run at the same time. More would overload a machine with two cores.
	batchSize = 16
	// tolerance is by how many percent the report's limit may exceed the lowest that serves.
	tolerance = 25
)

// A trial is one load at one limit. It has its own bucket and server, so that many trials can run at the same time.
type trial struct {
	load      load
	limit     int
	predicted report.LimitBucket
	longest   time.Duration // the longest wait of a call
}

func (t *trial) serves() bool { return t.longest <= report.SafeWait }

// result has the trials of one load. The first is at the report's lowest safe limit, and the others descend.
type result struct {
	load   load
	trials []*trial
}

// ladder returns the limits to try. They include the lowest that is within the tolerance, and the one below it.
func ladder(advised int) []int {
	tolerated := (100*advised + 100 + tolerance - 1) / (100 + tolerance)
	limits := []int{advised, (advised + tolerated) / 2, tolerated, tolerated - 1}
	slices.SortFunc(limits, func(a, b int) int { return b - a })
	return slices.DeleteFunc(slices.Compact(limits), func(limit int) bool { return limit < 1 })
}

func run(ctx context.Context, o options, dir string, progress io.Writer) (results []result, err error) {
	var generous, lower []*trial
	for _, l := range o.loads {
		generous = append(generous, &trial{load: l, limit: generousLimit})
	}
	fmt.Fprintf(progress, "measuring %d loads at a limit of %d\n", len(generous), generousLimit)
	err = runDay(ctx, o, filepath.Join(dir, "generous"), generous, func(node *rig.Node) error {
		for i, l := range o.loads {
			trials, err := plan(ctx, node, rig.BucketName(i), l)
			if err != nil {
				return fmt.Errorf("%s: %w", l.name, err)
			}
			results = append(results, result{l, trials})
			lower = append(lower, trials...)
		}
		text, err := node.Command(ctx, "report", "--limit", "40", "--min-duration", "1m")
		fmt.Fprintf(progress, "\n%s\n", text)
		return err
	})
	if err != nil {
		return nil, err
	}
	fmt.Fprintf(progress, "running them at %d lower limits\n", len(lower))
	for i, batch := range slices.Collect(slices.Chunk(lower, batchSize)) {
		if err := runDay(ctx, o, filepath.Join(dir, fmt.Sprint("lower-", i+1)), batch, func(*rig.Node) error { return nil }); err != nil {
			return nil, err
		}
	}
	return results, nil
}

// plan asks the report for the lowest safe limit of a bucket, and for its predictions at the limits to try.
func plan(ctx context.Context, node *rig.Node, bucket string, l load) (trials []*trial, _ error) {
	measured, err := predict(ctx, node, bucket, generousLimit)
	if err != nil {
		return nil, err
	}
	if measured.Answer != report.Enough {
		return nil, errors.New(measured.Summary)
	}
	for _, limit := range ladder(measured.LowestLimit) {
		t := &trial{load: l, limit: limit}
		if t.predicted, err = predict(ctx, node, bucket, limit); err != nil {
			return nil, err
		}
		trials = append(trials, t)
	}
	return trials, nil
}

func predict(ctx context.Context, node *rig.Node, bucket string, limit int) (report.LimitBucket, error) {
	out, err := node.Command(ctx, "report", "--json", "--bucket", bucket, "--limit", strconv.Itoa(limit), "--min-duration", "1m")
	if err != nil {
		return report.LimitBucket{}, err
	}
	var r report.LimitReport
	if err := json.Unmarshal(out, &r); err != nil || len(r.Buckets) != 1 {
		return report.LimitBucket{}, errors.Join(fmt.Errorf("unexpected report: %s", out), err)
	}
	return r.Buckets[0], nil
}

// newCluster prepares a fleet with the settings of the AWS guide. It restores the default values of the timeouts that
// package rig shortens.
func newCluster(ctx context.Context, o options, dir string, trials []*trial) (*rig.Cluster, error) {
	knows, err := rig.AskCapabilities(o.sluice)
	if err = errors.Join(err, rig.RunDir(dir)); err != nil {
		return nil, err
	}
	return rig.NewCluster(ctx, rig.Options{
		Dir: dir, Sluice: o.sluice, Knows: knows, Network: rig.NewLoopback(), Name: "prediction", LogLevel: "info",
		Nodes: nodes, Witnesses: nodes, Bootstrap: true, Buckets: len(trials), Persistence: rig.PersistNone,
		Hold: 45 * time.Second, Loan: 10 * time.Second, Heartbeat: 3 * time.Second, QueueTimeout: 3 * time.Minute,
		Set: []string{
			"proxy.pooling=transaction", "pool.inspect_transactions=true", "proxy.idle_timeout=1m", "proxy.health_check_interval=15s",
			"pool.clean_timeout=5s", "redis.dial_timeout=5s", "redis.read_timeout=3s", "redis.write_timeout=3s",
		},
		BucketSettings: func(i int) rig.Settings {
			return rig.Settings{"max_connections": trials[i].limit, "ignores_errors": true, "username": rig.User, "password": rig.Password}
		},
	})
}

// runDay runs the trials on a new fleet, and then calls evening while the programs are still connected.
func runDay(ctx context.Context, o options, dir string, trials []*trial, evening func(*rig.Node) error) (err error) {
	cluster, err := newCluster(ctx, o, dir, trials)
	if err != nil {
		return err
	}
	programs := make([][]program, len(trials))
	defer func() {
		for _, p := range slices.Concat(programs...) {
			p.close()
		}
		err = errors.Join(err, cluster.Close())
	}()
	if err := cluster.Start(ctx); err != nil {
		return err
	}
	err = loop.Each(ctx, len(trials), 2, func(i int) error {
		programs[i] = make([]program, trials[i].load.programs)
		return connectAll(ctx, cluster, rig.Database(i), trials[i].load, o.seed, programs[i])
	})
	if err != nil {
		return err
	}
	dawn := time.Now().Add(settlingTime)
	if err := loop.All(trials, func(i int, t *trial) error { return t.run(ctx, programs[i], dawn) }); err != nil {
		return err
	}
	if !loop.Sleep(ctx, time.Until(dawn.Add(dayLength))) {
		return context.Cause(ctx)
	}
	return evening(cluster.Nodes[0])
}

// connectAll spreads the programs over the nodes at random, as a load balancer does.
func connectAll(ctx context.Context, cluster *rig.Cluster, database string, l load, seed uint64, programs []program) error {
	for i := range programs {
		r := rand.New(rand.NewPCG(seed, uint64(i)))
		node := cluster.Nodes[r.IntN(nodes)]
		programs[i] = program{number: i, script: l.script(i, r)}
		if err := programs[i].connect(ctx, node.Addr(node.Ports.TDS), database); err != nil {
			return fmt.Errorf("%s: connecting program %d: %w", l.name, i, err)
		}
	}
	return nil
}

func (t *trial) run(ctx context.Context, programs []program, dawn time.Time) error {
	ctx, abandon := context.WithCancel(ctx)
	defer abandon()
	err := loop.Each(context.WithoutCancel(ctx), len(programs), len(programs), func(i int) error {
		programs[i].longest = 0
		err := programs[i].work(ctx, dawn)
		if errors.Is(err, os.ErrDeadlineExceeded) {
			abandon()
			return nil
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("%s at a limit of %d: %w", t.load.name, t.limit, err)
	}
	for _, p := range programs {
		t.longest = max(t.longest, p.longest)
	}
	return nil
}
