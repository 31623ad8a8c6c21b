package main

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"sluice.internal/sluice.git/scripts/stats"
)

// A figure is a column of the realistic workload's table. Its value is empty if it does not apply.
type figure struct{ name, value string }

func milliseconds(sorted []time.Duration, q float64) float64 {
	return stats.Quantile(sorted, q).Seconds() * 1000
}

func (m measurement) median(p period) float64 { return milliseconds(m.latencies(p), 0.5) }

func (m measurement) perCall(total float64) float64 { return total / float64(max(1, m.served())) }

func (m measurement) messagesPerCall() float64 {
	return m.perCall(float64(m.last.messages - m.first.messages))
}

const cpuMetric = "process_cpu_seconds_total"

// cpuPerCall returns the milliseconds of CPU time that the nodes used per call in the measured
// period.
func (m measurement) cpuPerCall() float64 {
	return 1000 * m.perCall(m.last.nodes.Sum(cpuMetric)-m.first.nodes.Sum(cpuMetric))
}

// cpuComparison returns a line with the result of --compare, or nothing without that option.
func cpuComparison(all []measurement) string {
	i := slices.IndexFunc(all, func(m measurement) bool { return m.name == comparedVariant })
	if i < 1 {
		return ""
	}
	own, other := all[i-1], all[i]
	return fmt.Sprintf("Node CPU per call in `%s` was %.2f times that in `%s` (%.2f ms against %.2f ms).\n",
		own.name, own.cpuPerCall()/other.cpuPerCall(), other.name, own.cpuPerCall(), other.cpuPerCall())
}

func (m measurement) figures(direct measurement) []figure {
	number := func(applies bool, decimals int, v float64) string {
		if !applies {
			return ""
		}
		return fmt.Sprintf("%.*f", decimals, v)
	}
	latencies, pooled := m.latencies(m.measured()), !m.direct
	waitedBefore, _ := m.first.waitedRoundTrips()
	waited, reported := m.last.waitedRoundTrips()
	return []figure{
		{"Calls per second", number(true, 0, float64(m.served())/(m.last.at-m.first.at).Seconds())},
		{"p50 (ms)", number(true, 1, milliseconds(latencies, 0.5))},
		{"p99 (ms)", number(true, 0, milliseconds(latencies, 0.99))},
		// A variant with --queue or its own --work-time is not comparable with the direct run, which has
		// neither.
		{"p50 relative to direct", number(pooled && m.queue == 0 && m.workTime == direct.workTime, 2, m.median(m.measured())/direct.median(direct.measured()))},
		{"Server messages per call", number(true, 2, m.messagesPerCall())},
		{"Server messages relative to direct", number(pooled, 2, m.messagesPerCall()/direct.messagesPerCall())},
		{"Extra round trips waited for per call", number(reported, 2, m.perCall(waited-waitedBefore))},
		{"Catalog queries per 1,000 calls", number(pooled, 0, 1000*m.perCall(float64(m.last.catalogQueries-m.first.catalogQueries)))},
		{"Server logins per 1,000 calls", number(pooled, 1, 1000*m.perCall(float64(m.last.logins-m.first.logins)))},
		{"Node CPU per call (ms)", number(pooled || m.haproxy, 2, m.cpuPerCall())},
	}
}

// notes returns the results that only this variant has, as sentences.
func (m measurement) notes() (all []string) {
	if m.nodeCPU > 0 {
		all = append(all, fmt.Sprintf("In `%s`, the node used %.1f times HAProxy's CPU time per call.", mainVariant, m.nodeCPU/m.cpuPerCall()))
	}
	if m.hangingCatalog {
		all = append(all, fmt.Sprintf("Catalog queries that hung: %d. Calls of that database's tenant that were not served: %d of %d.",
			m.hungQueries, m.out.hangingTenant.notServed(), len(m.out.hangingTenant.samples)))
	}
	if m.stall > 0 {
		before, after := m.median(m.third(0)), m.median(m.afterStall())
		all = append(all, fmt.Sprintf("%v after the end of a %v stall, median latency was %.2f times its earlier value (%.1f ms against %.1f ms).",
			m.recovery, m.stall, after/before, after, before))
	}
	if m.buckets > 1 && !m.direct {
		all = append(all, fmt.Sprintf("Resident memory: %.0f MB. Code cache: %.0f MB, with %.0f evictions.", m.last.nodes.Sum("process_resident_memory_bytes")/1e6,
			m.last.nodes.Sum("proxy_code_cache_bytes")/1e6, m.last.nodes.Sum("proxy_code_cache_evictions_total")))
	}
	if m.lockTimes {
		all = append(all, m.lockNote())
	}
	if m.reconnect {
		all = append(all, fmt.Sprintf("Median latency in successive periods of %v: %.1f ms, %.1f ms and %.1f ms.",
			m.third(0).length().Round(time.Millisecond), m.median(m.third(0)), m.median(m.third(1)), m.median(m.third(2))))
	}
	if m.compileTime > 0 && m.catalogTexts > 0 {
		all = append(all, fmt.Sprintf("The server compiled %d catalog texts, or %.2f per database.", m.catalogTexts, float64(m.catalogTexts)/float64(m.tenants)))
	}
	if m.deployers > 0 {
		before, during := m.median(m.third(0)), m.median(m.deployment)
		all = append(all, fmt.Sprintf("The deployment took %.1f s. Meanwhile, median latency was %.2f times its earlier value (%.1f ms against %.1f ms).",
			m.deployment.length().Seconds(), during/before, during, before))
	}
	if lengths := slices.Sorted(slices.Values(m.queueLengths)); len(lengths) > 0 {
		empty, _ := slices.BinarySearch(lengths, 1)
		all = append(all, fmt.Sprintf("Requests were queued in %d of %d samples; the queue's length was at least %.0f, with a median of %.0f.",
			len(lengths)-empty, len(lengths), lengths[0], stats.Median(lengths)))
	}
	return all
}

// text returns a measurement for the terminal.
func (m measurement) text(direct measurement) string {
	w := new(strings.Builder)
	fmt.Fprintf(w, "%s: %s\n", m.name, m.faults().verdict())
	for _, f := range m.figures(direct) {
		if f.value != "" {
			fmt.Fprintf(w, "  %-38s %8s\n", f.name, f.value)
		}
	}
	fmt.Fprintf(w, "  Writes: %d acknowledged, %d lost, %d repeated, %d misrouted. Peak server connections: %d.\n",
		m.writes.acknowledged, m.writes.lost, m.writes.repeated, m.writes.misrouted, m.peak)
	for _, note := range m.notes() {
		fmt.Fprintf(w, "  %s\n", note)
	}
	if m.stall > 0 || m.reconnect || m.deployers > 0 {
		fmt.Fprint(w, "  Median latency (ms) in each second:")
		for at := m.measured().from; at < m.measured().to; at += time.Second {
			fmt.Fprintf(w, " %.0f", m.median(period{at, at + time.Second}))
		}
		fmt.Fprintln(w)
	}
	return w.String()
}

// realisticSection returns the part of the page about the realistic workload. The first measurement is the baseline.
func realisticSection(o options, all []measurement) string {
	w, direct := new(strings.Builder), all[0]
	fmt.Fprintf(w, `%d tenants with a database each share `+"`max_connections: %d`"+`, in transaction pooling with `+"`pool.share_databases`"+`. They imitate five drivers and offer %g calls per second: 30%% inserts into a table with a trigger, 20%% procedures that write and use a temporary table, 0.5%% queries of %v, and otherwise short reads. Each database has 200 procedures, of which 13 get half of the calls. Migrations alter procedures at a rate of %g per second.

Each variant starts new nodes. Unless its options say otherwise, it warms up for %v and is measured for %v. The scripted server takes %v to %v per message and %v per login; it is not Microsoft SQL Server. It counts messages, catalog queries and logins. A variant passes only if every call is served correctly, the limit holds, and no write is lost, repeated or misrouted. [scripts/mission](../../scripts/mission/README.md) explains the method and the columns.

%s

| Variant |`, o.tenants, o.connections, o.rate, slowQueryTime, o.migrations, o.warmUp, o.duration, minMessageTime, maxMessageTime, o.loginTime, provenance(o))
	columns := direct.figures(direct)
	for _, f := range columns {
		fmt.Fprintf(w, " %s |", f.name)
	}
	fmt.Fprintf(w, " Result |\n|---|%s---|\n", strings.Repeat("--:|", len(columns)))
	for _, m := range all {
		fmt.Fprintf(w, "| `%s` |", m.name)
		for _, f := range m.figures(direct) {
			fmt.Fprintf(w, " %s |", f.value)
		}
		fmt.Fprintf(w, " %s |\n", m.faults().verdict())
	}
	if line := cpuComparison(all); line != "" {
		fmt.Fprint(w, "\n", line)
	}
	fmt.Fprint(w, "\n| Variant | Options | Description |\n|---|---|---|\n")
	for _, m := range all {
		flags := m.flags
		if flags != "" {
			flags = "`" + flags + "`"
		}
		fmt.Fprintf(w, "| `%s` | %s | %s |\n", m.name, flags, strings.Join(append([]string{m.summary + "."}, m.notes()...), " "))
	}
	return w.String()
}
