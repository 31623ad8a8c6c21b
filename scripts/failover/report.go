package main

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"sluice.internal/sluice.git/scripts/internal/publish"
)

// tolerance is the delay that Sluice may add to the first write after a planned failover, compared
// with a direct connection. It allows for one login and for a client's pause between two writes.
const tolerance = 100 * time.Millisecond

// rounds are the outcomes of the repetitions of one trial.
type rounds []outcome

// median is the upper median, because the sentinel "never" cannot be averaged.
func (r rounds) median(of func(outcome) time.Duration) time.Duration {
	var all []time.Duration
	for _, o := range r {
		all = append(all, of(o))
	}
	slices.Sort(all)
	return all[len(all)/2]
}

func (r rounds) medianFirstWrite() time.Duration {
	return r.median(func(o outcome) time.Duration { return o.first })
}

func (r rounds) medianFullRecovery() time.Duration {
	return r.median(func(o outcome) time.Duration { return o.all })
}

func (r rounds) errors() (busy, idle []string) {
	for _, o := range r {
		busy, idle = append(busy, o.busy...), append(idle, o.idle...)
	}
	return busy, idle
}

// comparison is one kind of failover with one driver.
type comparison struct {
	kind           kind
	driver         string
	direct, sluice rounds
}

// missedRequirements lists the requirements that Sluice missed.
func (c comparison) missedRequirements() (missed []string) {
	if slices.ContainsFunc(c.sluice, func(o outcome) bool { return o.all == never }) {
		missed = append(missed, "not recovered")
	}
	if c.kind.planned && c.sluice.medianFirstWrite()-tolerance > c.direct.medianFirstWrite() {
		missed = append(missed, "slower")
	}
	if _, idle := c.sluice.errors(); len(idle) > 0 {
		missed = append(missed, "idle errors")
	}
	return missed
}

// report is the results page.
type report struct {
	stamp       publish.Stamp
	comparisons []comparison // grouped by kind
	skipped     []string
}

func (r report) write(w io.Writer) {
	fmt.Fprintf(w, `# Failover times

How soon an application writes again after a server failover, directly and through Sluice. **The servers are emulated.** They are the embedded server, not Microsoft SQL Server; the drivers and Sluice are real. [scripts/failover](../../scripts/failover/README.md) explains the method, and [Server failover](../failover.md) what Sluice does.

%s

Each cell shows **direct / through Sluice**. Times are in seconds from the moment the new primary is available, and are medians over a kind's failovers. Errors are totals. There are %d busy clients, which write every %v, and %d idle clients, which write once afterwards. Errors are listed by number; "driver" is an error without one, such as a closed connection or a timeout.

A row passes if all busy clients recover through Sluice and no idle client gets an error. In a planned failover, the first write must also be at most %v later than the direct one.
`, r.stamp.Sentence(), busyClients, pause, idleClients, tolerance)
	for _, text := range r.skipped {
		fmt.Fprintf(w, "\nNot measured: %s.\n", text)
	}
	for i, c := range r.comparisons {
		if i == 0 || r.comparisons[i-1].kind.name != c.kind.name {
			fmt.Fprintf(w, "\n## %s\n\n%s Failovers: %d.\n\n", c.kind.title, c.kind.about, len(c.direct))
			fmt.Fprintln(w, "| Driver | First write | All busy clients | Errors of busy clients | Errors of idle clients | Which errors | Result |\n|---|--:|--:|--:|--:|---|---|")
		}
		c.writeRow(w)
	}
}

func (c comparison) writeRow(w io.Writer) {
	seconds := func(d time.Duration) string {
		if d == never {
			return fmt.Sprintf(">%.0f", c.kind.recoveryTimeout.Seconds())
		}
		return fmt.Sprintf("%.2f", d.Seconds())
	}
	result := "passed"
	if missed := c.missedRequirements(); len(missed) > 0 {
		result = "**" + strings.Join(missed, ", ") + "**"
	}
	directBusy, directIdle := c.direct.errors()
	sluiceBusy, sluiceIdle := c.sluice.errors()
	fmt.Fprintf(w, "| %s | %s / %s | %s / %s | %d / %d | %d / %d | %s / %s | %s |\n", c.driver,
		seconds(c.direct.medianFirstWrite()), seconds(c.sluice.medianFirstWrite()), seconds(c.direct.medianFullRecovery()), seconds(c.sluice.medianFullRecovery()),
		len(directBusy), len(sluiceBusy), len(directIdle), len(sluiceIdle),
		errorLabels(slices.Concat(directBusy, directIdle)), errorLabels(slices.Concat(sluiceBusy, sluiceIdle)), result)
}

// errorLabels lists the distinct errors by number, or by a word if they have none.
func errorLabels(errors []string) string {
	seen := map[string]bool{}
	for _, e := range errors {
		number, _, _ := strings.Cut(e, " ")
		switch {
		case e == noResponse:
			seen["no response"] = true
		case e == lostWrite:
			seen["lost write"] = true
		case number == "0" || strings.HasPrefix(number, "-"):
			seen["driver"] = true
		default:
			seen[number] = true
		}
	}
	if len(seen) == 0 {
		return "none"
	}
	return strings.Join(slices.Sorted(maps.Keys(seen)), ", ")
}
