package main

import (
	"fmt"
	"os"
	"runtime"
	"time"

	"sluice.internal/sluice.git/scripts/rig"
)

// cpuTimes are the CPU times of a run's processes, apart from the nodes.
type cpuTimes struct {
	rig   time.Duration // this process: the programs and the server
	redis time.Duration
}

// cpuTimes omits Redis in the variants that may restart it meanwhile.
func (r *legacyRun) cpuTimes() cpuTimes {
	t := cpuTimes{rig: rig.UsageOf(os.Getpid()).CPU}
	if r.fleet.realRedis != nil && r.guide != nil && !r.hasFaults() {
		t.redis = r.fleet.realRedis.Usage().CPU
	}
	return t
}

// cpuUse says how many cores the run's processes used in the measured period.
func (r legacyResult) cpuUse() string {
	seconds := (r.last.at - r.first.at).Seconds()
	own := (r.last.cpu.rig - r.first.cpu.rig).Seconds() / seconds
	nodes := (r.last.nodes.Sum(cpuMetric) - r.first.nodes.Sum(cpuMetric)) / seconds
	redis := (r.last.cpu.redis - r.first.cpu.redis).Seconds() / seconds
	return fmt.Sprintf("%.2f of %d (programs and server %.2f, nodes %.2f, Redis %.2f)", own+nodes+redis, runtime.NumCPU(), own, nodes, redis)
}
