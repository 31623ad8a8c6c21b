package report

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/internal/plural"
	"sluice.internal/sluice.git/observation/history"
)

// headlines has the first words of each answer. Only that of Enough has the word "enough", which scripts may look for.
var headlines = map[Answer]string{
	Incomplete: "The measurement is incomplete",
	NotEnough:  "A limit of %d is too low",
	Capped:     "The measurement was capped by the current limit",
	Uncertain:  "A limit of %d needs a closer look",
	TooShort:   "The measurement is too short",
	NotPooled:  "Transaction pooling has not been measured",
	Enough:     "A limit of %d is enough",
}

func (a Answer) headline(limit int) string {
	return strings.Replace(headlines[a], "%d", fmt.Sprint(limit), 1)
}

// describe returns the verdict.
func (r *LimitReport) describe() string {
	switch len(r.Buckets) {
	case 0:
		return "The measurement is incomplete. No node has answered with a bucket."
	case 1:
		return r.Buckets[0].Summary
	}
	var sentences []string
	for _, a := range answers {
		if n := len(r.Buckets) - len(slices.DeleteFunc(slices.Clone(r.Buckets), func(b LimitBucket) bool { return b.Answer == a })); n > 0 {
			sentences = append(sentences, fmt.Sprintf("%s in %d of %d buckets.", a.headline(r.Limit), n, len(r.Buckets)))
		}
	}
	return strings.Join(sentences, " ")
}

// explain sets the summary and the notes of b.
func (f *fleetDays) explain(b *LimitBucket, q Question, p history.Prediction) {
	b.Summary = b.Answer.headline(q.Limit) + ". " + f.reason(b, q, p)
	if b.wasRaised {
		b.Summary = strings.Replace(b.Summary, "the current limit", "an earlier limit", 1)
	}
	note := func(applies bool, format string, args ...any) {
		if applies {
			b.Notes = append(b.Notes, fmt.Sprintf(format, args...))
		}
	}
	isEnough := b.Answer == Enough
	note(isEnough && b.coverage.Measured < MinDuration, "Measured for only %v. "+coverWholeDay, b.coverage.Measured)
	note(isEnough && b.CappedWait > 0, "The measurement was capped by the limit of %d, with waits of up to %s. It cannot show whether a lower limit would do.",
		p.CappedBy, waitText(b.CappedWait))
	note(isEnough && p.Queued >= time.Minute, "Requests would queue for %v without a break, so the programs would be slower at that time.", p.Queued)
	note(b.Answer != Uncertain && b.Resolution > int(history.Step/time.Second) && !b.coverage.IsIdle,
		"The figures are upper bounds, from steps of %d seconds. For closer ones, add --bucket.", b.Resolution)
}

// measureAgain is the advice after a capped measurement. The history cannot tell a stalled server from slow queries.
func (b *LimitBucket) measureAgain() string {
	if b.wasRaised {
		return fmt.Sprintf("The limit has since been raised to %d. Run sluice report --reset, and measure another day.", b.coverage.Limit)
	}
	return "Raise max_connections, run sluice report --reset, and measure another day. If the server had stalled at that time, keep the limit and only measure again."
}

func (f *fleetDays) reason(b *LimitBucket, q Question, p history.Prediction) string {
	safe := waitText(q.SafeWait.Seconds())
	switch b.Answer {
	case Incomplete:
		return f.whyIncomplete(b)
	case NotPooled:
		return "Set pooling: transaction with a generous limit, restart the programs, and let them work for a busy day."
	case Capped:
		return fmt.Sprintf("Requests waited up to %s at the limit of %d, at %s, so the real demand is unknown. %s",
			waitText(b.CappedWait), p.CappedBy, timestamp(p.Capped.At), b.measureAgain())
	case TooShort:
		return whyTooShort(b, q)
	case Uncertain:
		if b.doubt != "" {
			return b.doubt + " " + howToFindOut(q.Limit) + b.figures(q.SafeWait)
		}
		return fmt.Sprintf("A report on this many buckets uses steps of %d seconds, which overstate waits. Ask again with --bucket.", b.Resolution)
	case NotEnough:
		if p.Suffered.Length > q.SafeWait {
			return fmt.Sprintf("The measurement was capped by the current limit: a request waited %s at %s, and the safe wait is %s. %s",
				waitText(p.Suffered.Length.Seconds()), timestamp(p.Suffered.At), safe, b.measureAgain())
		}
	}
	if b.LongestWait == 0 {
		return "No request would have waited." + b.figures(q.SafeWait)
	}
	return fmt.Sprintf("A request would have waited %s, and the safe wait is %s.%s", waitAt(b.LongestWait, b.LongestWaitAt), safe, b.figures(q.SafeWait))
}

func (f *fleetDays) whyIncomplete(b *LimitBucket) string {
	if len(f.missing) > 0 {
		var nodes []string
		for _, m := range f.missing {
			nodes = append(nodes, fmt.Sprintf("%s (%s)", m.Node, m.Error))
		}
		return "It does not include " + strings.Join(nodes, ", ") + "."
	}
	return fmt.Sprintf("A node's share is missing for %v until %s, because the node has restarted or left. "+
		"Ask again a day after that time, or run sluice report --reset and measure again.", b.coverage.Incomplete, timestamp(b.coverage.IncompleteUntil))
}

func whyTooShort(b *LimitBucket, q Question) string {
	if b.coverage.IsIdle {
		return "No program has used transaction pooling yet. Time in which observed programs are connected does not count."
	}
	return fmt.Sprintf("It covers %v of the required %v, and pins peak at the end of a day. To judge a shorter period that had the peak load, add --min-duration %v.",
		b.coverage.Measured, q.MinDuration, b.coverage.Measured)
}

// figures returns the two figures of a verdict, with a leading space.
func (d *Day) figures(safe time.Duration) string {
	held := " Idle programs hold up to " + plural.Count(d.Held, "connection")
	if d.Held == 0 {
		held = " Idle programs hold 0 connections"
	}
	if d.LowestLimit == 0 {
		return held + "."
	}
	return fmt.Sprintf("%s, and the lowest limit that keeps waits within %s is %d.", held, waitText(safe.Seconds()), d.LowestLimit)
}

func waitText(seconds float64) string {
	if seconds < 120 {
		return fmt.Sprintf("%g s", math.Round(10*seconds)/10)
	}
	return (time.Duration(seconds) * time.Second).String()
}

func waitAt(seconds float64, at time.Time) string {
	if seconds > SafeWait.Seconds() { // only a safe wait is an upper bound
		return fmt.Sprintf("about %s at %s", waitText(seconds), timestamp(at))
	}
	return fmt.Sprintf("up to %s at %s", waitText(seconds), timestamp(at))
}

func limitText(limit int) string {
	if limit == 0 {
		return "unknown"
	}
	return fmt.Sprint(limit)
}

// TextFor returns the report for a terminal of the given width. 0 means unlimited.
func (r *LimitReport) TextFor(columns int) string {
	w := page{width: cmp.Or(max(columns, 0), math.MaxInt)}
	w.WriteString(w.wrap("Verdict: ", "", r.Verdict) + "\n")
	fmt.Fprintf(&w, "Prediction for max_connections %d, %s\nNodes: %s\n", r.Limit, timestamp(r.Time), status.Printable(cmp.Or(strings.Join(r.Nodes, ", "), "none")))
	buckets := slices.Clone(r.Buckets)
	slices.SortStableFunc(buckets, func(a, b LimitBucket) int {
		return cmp.Or(slices.Index(answers, a.Answer)-slices.Index(answers, b.Answer), cmp.Compare(b.LongestWait, a.LongestWait))
	})
	if len(buckets) > 1 {
		rows := []string{"BUCKET\tIDLE HOLD\tLONGEST WAIT\tLOWEST LIMIT\tANSWER"}
		for _, b := range buckets {
			answer := strings.NewReplacer("not_enough", "too low", "_", " ").Replace(string(b.Answer))
			rows = append(rows, fmt.Sprintf("%s\t%d\t%s\t%s\t%s", status.Printable(b.ID), b.Held, waitText(b.LongestWait), limitText(b.LowestLimit), answer))
		}
		writeTable(&w, "", rows)
	}
	writeFirst(&w, buckets, func(b *LimitBucket) { r.writeBucket(&w, b) })
	w.wrapLongLines()
	return w.String()
}

func (r *LimitReport) writeBucket(w *page, b *LimitBucket) {
	line := func(label, text string) { w.WriteString(w.wrap("  "+label, "    ", text)) }
	fmt.Fprintf(w, "\nBucket %s: measured for %v", status.Printable(b.ID), time.Duration(b.Measured)*time.Second)
	if !b.From.IsZero() {
		w.WriteString(" since " + timestamp(b.From))
	}
	w.WriteString("\n")
	if len(r.Buckets) > 1 {
		line("", b.Summary)
	}
	if b.coverage.IsIdle {
		return
	}
	if b.Answer != Enough && b.Answer != NotEnough && (b.Answer != Uncertain || b.doubt != "") {
		line("", "These figures are provisional, and may be too low:")
	}
	held := plural.Count(b.Held, "connection")
	if b.Held > 0 {
		held += " at " + timestamp(b.HeldAt)
	}
	line("Held by idle programs: ", held)
	wait := describeWait(b.LongestWait, b.LongestWaitAt)
	if b.waitedAt > 0 {
		wait += fmt.Sprintf(", as measured at the limit of %d", b.waitedAt)
	}
	line("Longest wait: ", wait)
	line("Lowest limit with safe waits: ", limitText(b.LowestLimit))
	line("After losing one node: ", r.describeNodeLoss(b.NodeLoss))
	for _, note := range b.Notes {
		line("- ", note)
	}
}

func describeWait(seconds float64, at time.Time) string {
	if seconds == 0 {
		return "none"
	}
	return waitAt(seconds, at)
}

func (r *LimitReport) describeNodeLoss(l *NodeLoss) string {
	if l == nil {
		return "no other node would serve the programs"
	}
	text := fmt.Sprintf("%d connections remain until its share is freed. ", l.Connections)
	switch {
	case l.IsUnderstated:
		return text + "The wait is unknown, because the measurement was capped."
	case l.IsUncertain && l.LongestWait <= r.SafeWait:
		text += "The wait is uncertain, because the prediction does not cover this load."
	case l.LongestWait == 0:
		text += "No request would wait."
	default:
		text += "At the busiest time, a request would wait " + waitAt(l.LongestWait, l.LongestWaitAt) + "."
	}
	if (l.LongestWait > r.SafeWait || l.IsUncertain) && l.LowestLimit > 0 {
		text += fmt.Sprintf(" To keep waits safe then too, the limit must be %d.", l.LowestLimit)
	}
	return text
}
