package main

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Upper limits for the unrelated calls of guide-locks, in milliseconds.
const (
	unrelatedP99Target = 250
	unrelatedMaxTarget = 2000
)

// A lockQueue is the calls that one lock has delayed.
type lockQueue struct {
	lockSpell
	waiters    int           // calls of its table that met the lock
	lastServed time.Duration // the end of the last of them, or of the lock
}

// delays reports whether a call of the lock's table has met the lock, or the queue that it has left.
func (q lockQueue) delays(s sample) bool { return s.end > q.from && s.due < q.lastServed }

// lockCalls are the measured calls of a run with lock queues.
type lockCalls struct {
	queues    []lockQueue
	unrelated []time.Duration // sorted latencies
	failed    int             // unrelated calls that were not served
}

// separate divides the calls into those of each lock's queue, and the unrelated ones. A call of a contended table is
// unrelated while that table has no queue.
func (h lockHistory) separate(samples []sample, measured period) (calls lockCalls) {
	for _, spell := range h.spells {
		q := lockQueue{lockSpell: spell, lastServed: spell.to}
		for _, s := range samples {
			if h.tableOf[s.due] == spell.table && s.due < spell.to && s.end > spell.from {
				q.waiters++
				q.lastServed = max(q.lastServed, s.end)
			}
		}
		calls.queues = append(calls.queues, q)
	}
	for _, s := range samples {
		delayed := slices.ContainsFunc(calls.queues, func(q lockQueue) bool { return h.tableOf[s.due] == q.table && q.delays(s) })
		if delayed || !measured.contains(s.due) {
			continue
		}
		calls.unrelated = append(calls.unrelated, s.end-s.due)
		if !s.served {
			calls.failed++
		}
	}
	slices.Sort(calls.unrelated)
	return calls
}

// largest returns the highest value among the queues of a table.
func (c lockCalls) largest(t copyPrefix, of func(lockQueue) float64) (most float64) {
	for _, q := range c.queues {
		if q.table == t {
			most = max(most, of(q))
		}
	}
	return most
}

func (r legacyResult) lockCalls() lockCalls {
	return r.lockHistory.separate(r.total().out.samples, r.measured())
}

// A locksResult is a run with lock queues, and the direct run of the same calls.
type locksResult struct{ guideResult }

// compared formats a figure of the run and that of the direct run. The target applies to the former.
func (r locksResult) compared(format string, target float64, of func(lockCalls) float64) string {
	value := of(r.lockCalls())
	text := fmt.Sprintf(format, value)
	if r.baseline != nil {
		text += " / " + fmt.Sprintf(format, of(r.baseline.lockCalls()))
	}
	if !r.locks.hasTargets {
		return text
	}
	return text + r.verdict(value, target)
}

func (r locksResult) unrelated() []figure {
	quantile := func(q float64) func(lockCalls) float64 {
		return func(c lockCalls) float64 { return milliseconds(c.unrelated, q) }
	}
	return append(r.size(), []figure{
		{"Unrelated calls", r.compared("%.0f", noTarget, func(c lockCalls) float64 { return float64(len(c.unrelated)) })},
		{"Failed", r.compared("%.0f", 0, func(c lockCalls) float64 { return float64(c.failed) })},
		{"Median (ms)", r.compared("%.1f", noTarget, quantile(0.5))},
		{"p99 (ms)", r.compared("%.0f", unrelatedP99Target, quantile(0.99))},
		{"Longest (ms)", r.compared("%.0f", unrelatedMaxTarget, quantile(1))},
		{"Disconnects", strconv.Itoa(r.disconnects.total())},
		{"Correctness", r.faults().verdict()},
	}...)
}

func (r locksResult) queues() []figure {
	waiters := func(t copyPrefix) string {
		return r.compared("%.0f", noTarget, func(c lockCalls) float64 {
			return c.largest(t, func(q lockQueue) float64 { return float64(q.waiters) })
		})
	}
	drained := func(t copyPrefix) string {
		return r.compared("%.1f", noTarget, func(c lockCalls) float64 {
			return c.largest(t, func(q lockQueue) float64 { return (q.lastServed - q.to).Seconds() })
		})
	}
	return []figure{
		{"Row: waiters", waiters(hotTable)},
		{"Row: last one served after (s)", drained(hotTable)},
		{"`ALTER TABLE`: waiters", waiters(alteredTable)},
		{"`ALTER TABLE`: last one served after (s)", drained(alteredTable)},
		{"Server logins per 1,000 calls", fmt.Sprintf("%.1f", r.perThousandCalls(r.last.logins-r.first.logins))},
		{"Cores used", r.cpuUse()},
	}
}

// text returns a result for the terminal.
func (r locksResult) text() string {
	return figureText(r.name+" (Sluice / direct)", slices.Concat(r.unrelated(), r.queues(), []figure{
		{"Unrelated calls over 250 ms, by second", r.slowSeconds()},
		{"Locks, in seconds", r.lockHistory.text()},
		{"Requests canceled on the server", strings.Join(r.blocked.canceled, "; ")},
		{"Requests over 1 s on the server", strings.Join(r.blocked.long, "; ")},
		{"Closed server connections", r.increases("proxy_backend_closes_total", "reason")},
		{"Sluice's own round trips", r.increases("proxy_node_round_trips_total", "purpose")},
	})) + figureText("  Connections on average (of those, while a request waits on their node)", r.connectionTime.figures())
}

// slowSeconds shows when the calls of dbo.accounts were slow.
func (r locksResult) slowSeconds() string {
	counts := make([]int, r.measured().to/time.Second+1)
	for _, s := range r.total().out.samples {
		if r.lockHistory.tableOf[s.due] == "" && r.measured().contains(s.due) && s.end-s.due > unrelatedP99Target*time.Millisecond {
			counts[s.due/time.Second]++
		}
	}
	var all []string
	for second, n := range counts {
		if n > 0 {
			all = append(all, fmt.Sprintf("%d: %d", second, n))
		}
	}
	return strings.Join(all, ", ")
}

func (h lockHistory) text() string {
	var all []string
	for _, s := range h.spells {
		all = append(all, fmt.Sprintf("%s %.1f to %.1f", s.table.sql("dbo.accounts"), s.from.Seconds(), s.to.Seconds()))
	}
	return strings.Join(all, ", ")
}

// locksSection returns the part of the page about lock queues.
func locksSection(o options, results []locksResult) string {
	r := results[0]
	return strings.Join([]string{
		fmt.Sprintf("In [the recommended setup](#the-recommended-setup), a row that %d%% of the calls need is locked for %g s in every %g s. "+
			"Once, an `ALTER TABLE` waits %[2]g s behind an edit, on a second table that %[4]d%% of the calls use. A waiting program omits its further calls. "+
			"In `guide-locks-x5`, five times as many calls need each lock. `guide-locks-share` is one node with its share of the connections and the load, which needs less CPU time. "+
			"The emulated server is not Microsoft SQL Server. "+
			"[scripts/mission](../../scripts/mission/README.md#lock-queues) explains the method.",
			hotPercent, r.blockTime.Seconds(), r.lockCycle().Seconds(), alteredPercent),
		provenance(o),
		fmt.Sprintf("A pair of figures is Sluice / direct; only `guide-locks` has a direct run. The first table shows the calls that did not need a lock. "+
			"Except in `guide-locks-x5`, the targets are that none of them fails or takes over %d s, and that their p99 is at most %d ms.", unrelatedMaxTarget/1000, unrelatedP99Target),
		legacyTable(results, locksResult.unrelated),
		"The second table shows how many calls waited for each lock, and how long after its end the last of them was served.",
		legacyTable(results, locksResult.queues),
	}, "\n\n") + "\n"
}
