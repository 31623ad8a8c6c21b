package main

import (
	"fmt"
	"slices"
	"time"

	"sluice.internal/sluice.git/scripts/stats"
)

// judgeHotNode evaluates the scenario hot-node, in which all clients connect to one node. It
// returns one report line per phase, with the figures from hotPhase. missed lists the phases in
// which the node's clients never held requiredPercent of the connections.
func judgeHotNode(list []Sample, done []Mark, limit int, end time.Time) (lines, missed []string) {
	hot, redis := 0, "Redis up"
	for i, m := range done {
		switch m.Step.Fault {
		case LoadOn:
			hot = m.Step.Node
		case RedisAway:
			redis = "Redis down"
		default:
			continue
		}
		until := end
		if i+1 < len(done) {
			until = done[i+1].From
		}
		if hot == 0 {
			continue
		}
		after, mean, best := hotPhase(list, hot, limit, span{m.From, until})
		text := fmt.Sprintf("never %d%%", requiredPercent)
		if after < 0 {
			missed = append(missed, fmt.Sprintf("%s: clients of node-%d never held %d%% of the limit", redis, hot, requiredPercent))
		} else {
			text = fmt.Sprintf("%d%% after %.2fs", requiredPercent, after.Seconds())
		}
		lines = append(lines, fmt.Sprintf("hot node-%d, %s: %s, in the second half %.1f%% of the limit on average, at most %.0f%%", hot, redis, text, 100*mean, 100*best))
	}
	return lines, missed
}

// hotPhase measures the connections that one node's clients held during a phase, as a share of all
// buckets' limits. It returns:
//   - the time until the share reached requiredPercent, or -1 if it never did
//   - the mean share in the second half of the phase
//   - the highest share
func hotPhase(list []Sample, node, limit int, phase span) (after time.Duration, mean, best float64) {
	after = -1
	half := phase.from.Add(phase.to.Sub(phase.from) / 2)
	count := 0
	for _, x := range list {
		if !phase.contains(x.At) || len(x.ByNode) < node {
			continue
		}
		all := limit * len(x.Held)
		held := x.ByNode[node-1]
		if after < 0 && held >= requiredUsage(all) {
			after = x.At.Sub(phase.from)
		}
		part := float64(held) / float64(all)
		best = max(best, part)
		if !x.At.Before(half) {
			mean += part
			count++
		}
	}
	if count > 0 {
		mean /= float64(count)
	}
	return after, mean, best
}

// fairness returns one line per node with the time that clients waited for their logins.
func (l *demand) fairness(within span) []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	var lines []string
	for _, n := range l.cluster.Nodes {
		var took []time.Duration
		for _, w := range l.waits[n.Index] {
			if within.contains(w.at) {
				took = append(took, w.took)
			}
		}
		if len(took) == 0 {
			continue
		}
		slices.Sort(took)
		median, p99 := stats.Quantile(took, 0.5), stats.Quantile(took, 0.99)
		starved := 0
		for _, t := range took {
			if t > 10*median {
				starved++
			}
		}
		lines = append(lines, fmt.Sprintf("%s: %d logins, wait median %v, p99 %v, max %v, %d waited more than 10 medians", n.Name,
			len(took), median.Round(time.Millisecond), p99.Round(time.Millisecond), took[len(took)-1].Round(time.Millisecond), starved))
	}
	return lines
}

// ledgerRecoveries measures the time from the return of Redis until every node reports its normal
// ledger state.
func ledgerRecoveries(list []Sample, done []Mark, end time.Time) []recovery {
	var all []recovery
	for i, m := range done {
		if m.Step.Fault.harmless() || faults[m.Step.Fault].target != targetRedis || m.To.IsZero() {
			continue
		}
		until := end
		for _, later := range done[i+1:] {
			if !later.Step.Fault.harmless() && later.From.After(m.To) && later.From.Before(until) {
				until = later.From
			}
		}
		strange, normal := false, time.Time{}
		for _, x := range list {
			if x.At.Before(m.From) || x.At.After(until) {
				continue
			}
			if x.Strange {
				strange, normal = true, time.Time{}
			} else if normal.IsZero() && x.At.After(m.To) {
				normal = x.At
			}
		}
		if strange && (!normal.IsZero() || until.Equal(end)) {
			all = append(all, recovery{string(m.Step.Fault) + " ledger", normal.Sub(m.To), !normal.IsZero()})
		}
	}
	return all
}
