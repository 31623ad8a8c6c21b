package main

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"sluice.internal/sluice.git/scripts/internal/publish"
	"sluice.internal/sluice.git/scripts/rig"
	"sluice.internal/sluice.git/scripts/stats"
)

// writeDocument writes the page of docs/results.
func writeDocument(w io.Writer, o options, stamp publish.Stamp, r result) {
	signal := "SIGTERM"
	if o.kill {
		signal = "SIGKILL"
	}
	fmt.Fprintf(w, `# Moving tenants in a large fleet

Three nodes with Redis serve %d buckets of %d connections, a directory of %d tenants, and %d transaction-pooled clients that each write every %v. %d tenants with %d clients each move to another bucket, and one node is restarted with %s during a move. The servers are emulated, not Microsoft SQL Server, and there is no TLS. [scripts/tenants](../../scripts/tenants/README.md) explains the method.

%s Clients, nodes, Redis and servers share the machine, so times include waiting for a CPU.
`, o.buckets, o.connections, o.entries, o.clients, o.interval, o.moves, o.moveClients, signal,
		stamp.Sentence())
	r.writeVerdict(w)
	r.writePhases(w)
	r.writeNodes(w)
	r.writeMoves(w)
}

func (r result) writeVerdict(w io.Writer) {
	verdict, acknowledged, atLimit := "passed", 0, 0
	if len(r.violations) > 0 {
		verdict = "FAILED"
	}
	for _, report := range r.reports {
		acknowledged += len(report.Acknowledged)
	}
	for _, peak := range r.peaks {
		if peak >= r.limit {
			atLimit++
		}
	}
	fmt.Fprintf(w, "\n## Result: %s\n\nClients had %d writes acknowledged. %d servers reached the limit, and the highest connection count was %d.\n\n| Must be 0 | Count |\n|---|--:|\n",
		verdict, acknowledged, atLimit, slices.Max(r.peaks))
	for _, rule := range rules() {
		if v, broken := r.violations[rule]; broken {
			fmt.Fprintf(w, "| %s | %d, such as %s |\n", rule, v.count, v.example)
		} else {
			fmt.Fprintf(w, "| %s | 0 |\n", rule)
		}
	}
}

// cpu returns the CPU seconds of all nodes. ok is false if a node was restarted.
func (p phase) cpu() (seconds float64, ok bool) {
	for i, after := range p.after {
		if after.pid != p.before[i].pid {
			return 0, false
		}
		seconds += after.cpu - p.before[i].cpu
	}
	return seconds, true
}

func (r result) writePhases(w io.Writer) {
	fmt.Fprint(w, "\n## Phases\n\n| Phase | Seconds | Writes per second | p50 (ms) | p99 (ms) | Server logins | CPU of all nodes (s) | Load average | Client errors |\n|---|--:|--:|--:|--:|--:|--:|--:|---|\n")
	for _, p := range r.phases {
		latency, cpu, errs := " | ", "", []string{}
		if len(p.Latencies) > 0 {
			latency = fmt.Sprintf("%.1f | %.1f", stats.Quantile(p.Latencies, 0.5).Seconds()*1000, stats.Quantile(p.Latencies, 0.99).Seconds()*1000)
		}
		if seconds, ok := p.cpu(); ok {
			cpu = fmt.Sprintf("%.1f", seconds)
		}
		for _, kind := range slices.Sorted(maps.Keys(p.Errors)) {
			errs = append(errs, fmt.Sprintf("%d × %s", p.Errors[kind], kind))
		}
		if len(errs) == 0 {
			errs = append(errs, "none")
		}
		fmt.Fprintf(w, "| %s | %.1f | %.0f | %s | %d | %s | %s | %s |\n",
			p.name, p.duration.Seconds(), float64(p.Writes)/p.duration.Seconds(), latency, p.logins, cpu, p.load, strings.Join(errs, "; "))
	}
}

func (r result) phase(name string) phase {
	return r.phases[slices.IndexFunc(r.phases, func(p phase) bool { return p.name == name })]
}

func (r result) writeNodes(w io.Writer) {
	const kb, mb = 1e3, 1e6
	connect, steady, last := r.phase(phaseConnect), r.phase(phaseSteady), r.phases[len(r.phases)-1]
	fmt.Fprint(w, "\n## Nodes\n\nMemory is the resident set size. The figures per client are the growth over the node without clients.\n\n"+
		"| Node | Clients | No clients (MB) | Connected (MB) | Per client (KB) | Steady load (MB) | Per client (KB) | Peak (MB) | CPU in steady load (cores) |\n|---|--:|--:|--:|--:|--:|--:|--:|--:|\n")
	for i := range nodes {
		empty, idle, loaded := connect.before[i], connect.after[i], steady.after[i]
		perClient := func(u usage) float64 { return (u.resident - empty.resident) / float64(u.clients) / kb }
		fmt.Fprintf(w, "| %s | %d | %.0f | %.0f | %.1f | %.0f | %.1f | %.0f | %.2f |\n", rig.NodeName(i+1), loaded.clients, empty.resident/mb,
			idle.resident/mb, perClient(idle), loaded.resident/mb, perClient(loaded), max(loaded.peak, last.after[i].peak)/mb,
			(loaded.cpu-steady.before[i].cpu)/steady.duration.Seconds())
	}
	cpu, _ := steady.cpu()
	fmt.Fprintf(w, "\nIn steady load, the nodes used %.0f µs of CPU time per write, including all background work. Loading the changed directory took at most %.2f s (`RELOAD` on a node without clients).\n",
		cpu/float64(steady.Writes)*1e6, r.directoryLoad.Seconds())
}

func (r result) writeMoves(w io.Writer) {
	fmt.Fprint(w, "\n## Moves\n\nNo data is copied, so these times are Sluice's share of a move. `FLEET RELOAD` includes half a second in which the nodes wait for the new file to settle.\n\n"+
		"| Step | Median (s) | Maximum (s) | With the restart (s) |\n|---|--:|--:|--:|\n")
	for _, step := range []struct {
		name string
		of   func(move) time.Duration
	}{
		{"`PAUSE DATABASE`", func(m move) time.Duration { return m.pause }},
		{"`FLEET RELOAD`", func(m move) time.Duration { return m.reload }},
		{"`RESUME DATABASE`", func(m move) time.Duration { return m.resume }},
		{"From `PAUSE` until `RESUME` returned", func(m move) time.Duration { return m.total }},
	} {
		var plain []time.Duration
		var restart time.Duration
		for _, m := range r.moves {
			if m.restart {
				restart = step.of(m)
			} else {
				plain = append(plain, step.of(m))
			}
		}
		slices.Sort(plain)
		fmt.Fprintf(w, "| %s | %.2f | %.2f | %.2f |\n", step.name, stats.Quantile(plain, 0.5).Seconds(), stats.Quantile(plain, 1).Seconds(), restart.Seconds())
	}
	fmt.Fprintf(w, "\nThe restarted node was ready %.1f s after the signal.\n", r.restart.Seconds())
}
