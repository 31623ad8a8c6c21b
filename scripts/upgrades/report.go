package main

import (
	"fmt"
	"strings"
	"time"

	"sluice.internal/sluice.git/scripts/internal/publish"
	"sluice.internal/sluice.git/scripts/stats"
)

const (
	baselinePhase = 1 // index in result.phases

	maxAddedWait   = time.Second
	maxMemoryRatio = 1.5
	mb             = 1e6
)

func (p phase) quantile(q float64) time.Duration {
	if len(p.latencies) == 0 {
		return 0
	}
	return stats.Quantile(p.latencies, q)
}

// memory returns the PSS and the RSS of all processes, in MB.
func (p phase) memory() (proportional, resident float64) {
	for _, u := range p.processes {
		proportional += float64(u.proportional) / mb
		resident += float64(u.Resident) / mb
	}
	return proportional, resident
}

func (p phase) row() string {
	ms := func(q float64) float64 { return p.quantile(q).Seconds() * 1000 }
	command := ""
	if p.command > 0 {
		command = fmt.Sprintf("%.1f", p.command.Seconds())
	}
	proportional, resident := p.memory()
	return fmt.Sprintf("| %s | %s | %.0f | %.1f | %.1f | %.0f | %d | %d | %.0f | %.0f |\n", p.name, command,
		float64(len(p.latencies))/p.duration.Seconds(), ms(0.5), ms(0.99), ms(1), p.failures, len(p.processes), proportional, resident)
}

func (r result) failures() (n int) {
	for _, p := range r.phases {
		n += p.failures
	}
	return n
}

func (r result) addedWait() (longest time.Duration) {
	for _, p := range r.phases[baselinePhase+1:] {
		longest = max(longest, p.quantile(1)-r.phases[baselinePhase].quantile(0.5))
	}
	return longest
}

func verdict(met bool, otherwise string) string {
	if met {
		return "met"
	}
	return otherwise
}

// page returns the page of docs/results.
func (r result) page(o options, stamp publish.Stamp) string {
	var b strings.Builder
	last := r.phases[len(r.phases)-1]
	before, _ := r.phases[baselinePhase].memory()
	after, _ := last.memory()
	fmt.Fprintf(&b, `# Upgrades under load

One node with Redis serves %d transaction-pooled clients on %d connections, and is upgraded %d times to the same binary. Half of the clients use TLS, and a third have autocommit off. None has session recovery or reconnects. Each calls a prepared statement every %v, and %d of them every %v. Every call checks the client's own setting, statement and transaction count. The server is emulated, not Microsoft SQL Server.

%s Clients, node, Redis and server share the machine.

| Figure | Target | Measured | Goal |
|---|--:|--:|---|
`, o.clients, o.connections, o.upgrades, o.interval, min(o.clients, busyClients), busyInterval, stamp.Sentence())
	fmt.Fprintf(&b, "| Clients with a disconnect, an error or a wrong result | 0 | %d | %s |\n", r.failures(), verdict(r.failures() == 0, "FAILED"))
	fmt.Fprintf(&b, "| Most connections at the server | at most %d | %d | %s |\n", o.connections, r.peak, verdict(r.peak <= o.connections, "FAILED"))
	fmt.Fprintf(&b, "| Longest added wait (s) | under %.0f | %.2f | %s |\n", maxAddedWait.Seconds(), r.addedWait().Seconds(), verdict(r.addedWait() < maxAddedWait, "**missed**"))
	fmt.Fprintf(&b, "| Memory afterwards, relative to before | at most %.1f | %.2f | %s |\n", maxMemoryRatio, after/before, verdict(after <= maxMemoryRatio*before, "**missed**"))
	b.WriteString(`
The added wait is the longest call from the first upgrade on, minus the median before it. Memory is the proportional set size (PSS) of all the node's processes, including watchdogs, at the end of a phase. Unlike RSS, it counts the binary's shared pages once.

## Phases

| Phase | Command (s) | Calls per second | p50 (ms) | p99 (ms) | Longest (ms) | Clients lost | Processes | PSS (MB) | RSS (MB) |
|---|--:|--:|--:|--:|--:|--:|--:|--:|--:|
`)
	for _, p := range r.phases {
		b.WriteString(p.row())
	}
	for _, p := range r.phases {
		if p.firstFailure != nil {
			fmt.Fprintf(&b, "\n%s: %v\n", p.name, p.firstFailure)
		}
	}
	return b.String()
}

// processTable returns the details that only the terminal shows.
func (r result) processTable() string {
	var b strings.Builder
	b.WriteString("\n## Processes afterwards\n\nWatchdogs come last.\n\n| Descriptors | PSS (MB) | RSS (MB) | Peak RSS (MB) |\n|--:|--:|--:|--:|\n")
	for _, u := range r.phases[len(r.phases)-1].processes {
		fmt.Fprintf(&b, "| %d | %.0f | %.0f | %.0f |\n", u.Descriptors, float64(u.proportional)/mb, float64(u.Resident)/mb, float64(u.Peak)/mb)
	}
	return b.String()
}
