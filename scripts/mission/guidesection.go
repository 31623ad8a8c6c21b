package main

import (
	"fmt"
	"slices"
	"strings"
)

// guideSection returns the part of the page about the AWS guide's configuration. Only its tables have results, so
// that a run of one variant can update its rows.
func guideSection(o options, results []guideResult) string {
	steady := slices.DeleteFunc(slices.Clone(results), guideResult.hasFaults)
	slices.SortStableFunc(steady, func(a, b guideResult) int { return strings.Compare(a.name, b.name) })
	faulty := slices.DeleteFunc(slices.Clone(results), func(r guideResult) bool { return !r.hasFaults() })
	text := []string{
		"Three nodes run the configuration of the [AWS guide](../aws.md), with inspection, a bucket login, server TLS and a real Redis. " +
			"TDS 7.1 programs have the habits of [a working day](#a-working-day), and edits of 30 s hold half of the pool. " +
			"The emulated server is not Microsoft SQL Server. [scripts/mission](../../scripts/mission/README.md#the-recommended-setup) explains the method.",
		provenance(o),
	}
	if len(steady) > 0 {
		text = append(text,
			"Each row is one run, with its own direct run of the same calls. A deployment replaces a view and six procedures, and counts as lasting 1.5 s. On two slow cores, the calls of `guide` also wait for CPU time. "+
				"`guide-slow` avoids that by running the programs and the server at a third of their speed. Sluice's own timers are not slowed, which favors it slightly. "+
				"`guide-share` is one node with its share of the connections and the load, so no slots move between nodes. "+
				"`guide-room` is that share with a generous limit and more edits, to show how many connections stay open; it has no direct run. "+
				"`guide-built` is that share, with dynamic SQL in a fifth of the calls. `guide-third` is three nodes of a nine-node fleet.",
			legacyTable(steady, func(r guideResult) []figure { return append(r.size(), r.speed()...) }),
			guideTargetsText(),
			"The next table shows how many connections were open and what they were used for, as averages. The measured peak is that of `sluice report`. "+
				"The part in parentheses occurred while a request waited on the same node.",
			legacyTable(steady, func(r guideResult) []figure {
				return slices.Concat(r.poolSize(), r.connectionTime.figures(), []figure{{"Cores used", r.cpuUse()}})
			}))
	}
	if len(faulty) > 0 {
		r := faulty[0]
		text = append(text,
			fmt.Sprintf("`guide-faults` adds a failover of %g s, upgrades of all nodes, a Redis outage of %g s and a reload with a wrong port to the load of `guide`. "+
				"It may disconnect only programs that had a running request, a pin or a transaction not yet proved empty on the failed server. Without Sluice, the failover disconnects all.",
				r.failoverTime.Seconds(), (redisSteps*r.faultStep()).Seconds()),
			legacyTable(faulty, func(r guideResult) []figure { return append(r.size(), r.survival()...) }))
	}
	return strings.Join(text, "\n\n") + "\n"
}

func (r guideResult) size() []figure {
	return []figure{{"Programs / connections / open edits", fmt.Sprintf("%d / %d / %d", r.tenants, r.connections, r.longEdits())}}
}

func guideTargetsText() string {
	all := []string{"`Correctness` covers errors, lost writes, disconnects and the connection limit. The targets for speed are separate:\n"}
	for _, v := range slices.DeleteFunc(guideVariants(), legacyVariant.hasFaults) {
		all = append(all, fmt.Sprintf("- `%s`: %s.", v.name, strings.Join(v.guide.targets.phrases(), "; ")))
	}
	return strings.Join(all, "\n")
}

func (t guideTargets) phrases() (all []string) {
	if t.latency != noTarget {
		all = append(all, fmt.Sprintf("at most %g times the direct median", t.latency))
	}
	if t.p99 != noTarget {
		all = append(all, fmt.Sprintf("at most %g times the direct p99", t.p99))
	}
	if t.logins != noTarget {
		all = append(all, fmt.Sprintf("at most %g logins per 1,000 calls", t.logins))
	}
	if t.slowCalls == 0 {
		all = append(all, "no more calls over 1 s than in the direct run")
	} else if t.slowCalls != noTarget {
		all = append(all, fmt.Sprintf("at most %g%% of the calls over 1 s, beyond those of the direct run", t.slowCalls/10))
	}
	if t.open != noTarget {
		all = append(all, fmt.Sprintf("on average, at most %g times as many open connections as the measured peak", t.open))
	}
	return all
}
