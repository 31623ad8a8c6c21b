package main

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"sluice.internal/sluice.git/scripts/internal/publish"
	"sluice.internal/sluice.git/scripts/rig"
	"sluice.internal/sluice.git/scripts/stats"
)

// writeDocument writes the page of docs/results.
func writeDocument(w io.Writer, o options, stamp publish.Stamp, r result) {
	event := "restarted with SIGTERM"
	if o.upgrade {
		event = "upgraded in place"
	} else if o.kill {
		event = "restarted with SIGKILL"
	}
	fmt.Fprintf(w, `# %d clients on %d nodes, while tenants sign up, move and leave

%d nodes with Redis serve %d buckets of %d connections, a directory of %d tenants, and %d transaction-pooled clients. %d of the clients write every %v. %d tenants move to another bucket in batches of up to %d, and one node is %s during a move. The servers are emulated, not Microsoft SQL Server, and there is no TLS. [scripts/tenants](../../scripts/tenants/README.md) explains the method.

%s Clients, nodes, Redis and servers share the machine, so times include waiting for a CPU.
`, o.clients, o.nodes, o.nodes, o.buckets, o.connections, o.entries, o.clients, o.writers, o.interval, o.moves, o.batch, event,
		stamp.Sentence())
	if !r.complete {
		fmt.Fprintf(w, "\n## Result: FAILED\n\nThe run ended early, after %d of %d clients had connected: %v\n", r.connected, o.clients, r.failure)
		r.writeCosts(w, o)
		r.writeLoad(w)
		return
	}
	r.writeVerdict(w)
	r.writeCosts(w, o)
	r.writeLoad(w)
	r.writeNodes(w, o)
	r.writeMoves(w, o)
	r.writeSignUps(w)
}

func (r result) writeVerdict(w io.Writer) {
	verdict, acknowledged, atLimit := "passed", 0, 0
	if len(r.violations) > 0 || r.failure != nil {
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
	if r.failure != nil {
		fmt.Fprintf(w, "\n%v\n", r.failure)
	}
}

const kb, mb = 1e3, 1e6

// writeCosts writes the main figures, as far as the run got.
func (r result) writeCosts(w io.Writer, o options) {
	fmt.Fprint(w, "\n## Costs\n\nCPU times include all background work. Idle figures are the mean of the nodes.\n\n| Figure | Measured |\n|---|--:|\n")
	if p, ok := r.phase(phaseConnect); ok && r.connected > 0 {
		resident := 0
		for _, u := range p.after.nodes {
			resident += u.Resident
		}
		fmt.Fprintf(w, "| Node CPU per login (ms) | %.2f |\n| Logins per second | %.0f |\n| Memory of all nodes after the logins (MB) | %.0f |\n",
			p.nodeCPU()*1000/float64(r.connected), float64(r.connected)/p.duration.Seconds(), float64(resident)/mb)
	}
	for _, idle := range [][2]string{{phaseEmpty, "without clients"}, {phaseQuiet, "with its clients connected"}} {
		if p, ok := r.phase(idle[0]); ok {
			fmt.Fprintf(w, "| CPU of an idle node %s (ms per second) | %.1f |\n", idle[1], p.nodeCPU()*1000/p.duration.Seconds()/float64(o.nodes))
		}
	}
	if p, ok := r.phase(phaseSteady); ok && p.Writes > 0 {
		fmt.Fprintf(w, "| Node CPU per write in steady load, with sign-ups (µs) | %.0f |\n", p.nodeCPU()*1e6/float64(p.Writes))
	}
	fmt.Fprintf(w, "| Loans that expired while in use | %d |\n| Fences | %d |\n", r.expiredLoans, r.fences)
}

// writeLoad writes the phases in which clients wrote or got errors.
func (r result) writeLoad(w io.Writer) {
	fmt.Fprint(w, "\n## Writes\n\n| Phase | Writes per second | p50 (ms) | p99 (ms) | Client errors |\n|---|--:|--:|--:|---|\n")
	for _, p := range r.phases {
		if len(p.Latencies) > 0 || len(p.Errors) > 0 {
			fmt.Fprintf(w, "| %s | %.0f | %s | %s |\n", p.name, float64(p.Writes)/p.duration.Seconds(), p.latencyCells(), p.errorCell())
		}
	}
}

// writePhases writes the details that only the terminal shows.
func (r result) writePhases(w io.Writer) {
	fmt.Fprint(w, "\n## Phases\n\n| Phase | Seconds | Writes per second | p50 (ms) | p99 (ms) | Server logins | CPU of all nodes (s) | Of Redis | Of clients and servers | Load average | Client errors |\n"+
		"|---|--:|--:|--:|--:|--:|--:|--:|--:|--:|---|\n")
	for _, p := range r.phases {
		fmt.Fprintf(w, "| %s | %.1f | %.0f | %s | %d | %.1f | %.1f | %.1f | %s | %s |\n",
			p.name, p.duration.Seconds(), float64(p.Writes)/p.duration.Seconds(), p.latencyCells(), p.logins,
			p.nodeCPU(), (p.after.redis - p.before.redis).Seconds(), (p.after.ownCPU - p.before.ownCPU).Seconds(), p.load, p.errorCell())
	}
}

// latencyCells returns the table cells for the p50 and the p99.
func (p phase) latencyCells() string {
	if len(p.Latencies) == 0 {
		return " | "
	}
	return fmt.Sprintf("%.1f | %.1f", stats.Quantile(p.Latencies, 0.5).Seconds()*1000, stats.Quantile(p.Latencies, 0.99).Seconds()*1000)
}

func (p phase) errorCell() string {
	if len(p.Errors) == 0 {
		return "none"
	}
	var errs []string
	for _, kind := range slices.Sorted(maps.Keys(p.Errors)) {
		errs = append(errs, fmt.Sprintf("%d × %s", p.Errors[kind], kind))
	}
	return strings.Join(errs, "; ")
}

func (r result) phase(name string) (phase, bool) {
	i := slices.IndexFunc(r.phases, func(p phase) bool { return p.name == name })
	if i < 0 {
		return phase{}, false
	}
	return r.phases[i], true
}

func (r result) writeNodes(w io.Writer, o options) {
	connect, _ := r.phase(phaseConnect)
	quiet, _ := r.phase(phaseQuiet)
	steady, _ := r.phase(phaseSteady)
	last := r.phases[len(r.phases)-1]
	fmt.Fprint(w, "\n## Nodes\n\nMemory is the resident set size. The figures per client are the growth over the node without clients.\n\n"+
		"| Node | Clients | Descriptors | No clients (MB) | Connected (MB) | Per client (KB) | Steady load (MB) | Per client (KB) | Peak (MB) | CPU in steady load (cores) |\n|---|--:|--:|--:|--:|--:|--:|--:|--:|--:|\n")
	for i := range o.nodes {
		clients := (o.clients + o.nodes - 1 - i) / o.nodes
		empty, idle, loaded, end := connect.before.nodes[i], quiet.after.nodes[i], steady.after.nodes[i], last.after.nodes[i]
		perClient := func(u rig.Usage) float64 { return float64(u.Resident-empty.Resident) / float64(clients) / kb }
		fmt.Fprintf(w, "| %s | %d | %d | %.0f | %.0f | %.1f | %.0f | %.1f | %.0f | %.2f |\n", rig.NodeName(i+1), clients,
			max(connect.after.nodes[i].Descriptors, loaded.Descriptors, end.Descriptors), float64(empty.Resident)/mb,
			float64(idle.Resident)/mb, perClient(idle), float64(loaded.Resident)/mb, perClient(loaded), float64(max(loaded.Peak, end.Peak))/mb,
			(loaded.CPU-steady.before.nodes[i].CPU).Seconds()/steady.duration.Seconds())
	}
	fmt.Fprintf(w, "\nLoading the changed directory took at most %.2f s (`RELOAD` on a node without clients).\n", r.directoryLoad.Seconds())
}

func (r result) writeMoves(w io.Writer, o options) {
	fmt.Fprint(w, "\n## Moves\n\nNo data is copied, so the pause is Sluice's own share of a move. It lasts from sending `PAUSE` until `RESUME` returns. Times are in seconds.\n\n"+
		"| Tenants | Maintenance | `PAUSE DATABASE` | `FLEET RELOAD` | `RESUME DATABASE` | Pause | Then, until all clients had committed |\n|--:|---|--:|--:|--:|--:|--:|\n")
	for _, m := range r.moves {
		restart := "none"
		if m.restart {
			restart = o.maintenance()
		}
		fmt.Fprintf(w, "| %d | %s | %.2f | %.2f | %.2f | %.2f | %.2f |\n", len(m.tenants), restart,
			m.pause.Seconds(), m.reload.Seconds(), m.resume.Seconds(), m.total.Seconds(), m.follow.Seconds())
	}
	fmt.Fprintf(w, "\nThe node was ready %.1f s after its %s began.\n", r.restart.Seconds(), o.maintenance())
}

func (r result) writeSignUps(w io.Writer) {
	fmt.Fprintf(w, "\n## Sign-ups and removals\n\n%d tenants signed up, and %d were removed.", len(r.signUps), r.removals)
	if delays := slices.Sorted(slices.Values(r.signUps)); len(delays) > 0 {
		fmt.Fprintf(w, " From the change of the directory file until a new tenant's first write was acknowledged, the median was %.2f s and the maximum %.2f s.",
			stats.Quantile(delays, 0.5).Seconds(), stats.Quantile(delays, 1).Seconds())
	}
	fmt.Fprintln(w)
}
