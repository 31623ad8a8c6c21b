package report

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"
	"unicode/utf8"

	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/internal/plural"
	"sluice.internal/sluice.git/internal/wordwrap"
	"sluice.internal/sluice.git/observation/readiness"
)

// The text of a report on several buckets is abridged.
const (
	detailedBuckets = 5
	listedApps      = 10
	lineWidth       = 100
)

const usageHeader = "CONNECTIONS\tPEAK\tPINNED CLIENTS"

// page accumulates the report's text for a terminal of a given width.
type page struct {
	strings.Builder
	width int
}

// Text returns the report for a file or pipe. Names and statements from clients are escaped.
func (r *Report) Text() string { return r.TextFor(0) }

// TextFor is like Text, but fits a terminal of the given width. 0 means unlimited.
func (r *Report) TextFor(columns int) string {
	w := page{width: cmp.Or(max(columns, 0), math.MaxInt)}
	w.WriteString(w.wrap("Verdict: ", "", r.Verdict) + "\n")
	fmt.Fprintf(&w, "Transaction pooling readiness, %s\nNodes: %s\n", timestamp(r.Time), status.Printable(cmp.Or(strings.Join(r.Nodes, ", "), "none")))
	for _, note := range r.Notes {
		w.WriteString("\n" + w.wrap("", "", note))
	}
	r.writeMeasured(&w)
	r.writeObserved(&w)
	w.wrapLongLines() // wrap only the text so far, because users copy commands and settings from the steps below
	if len(r.Steps) > 0 {
		w.WriteString("\nRecommended configuration and next steps, in this order:\n")
	} else {
		w.writeStep("Next step: ", Step{Text: r.Next})
	}
	for i, step := range r.Steps {
		w.writeStep(strconv.Itoa(i+1)+". ", step)
	}
	return w.String()
}

func (w *page) writeStep(label string, step Step) {
	text, command, _ := strings.Cut(step.Text, "run: ")
	if command != "" { // print the command on its own line, so that it is not wrapped
		text, command = text+"run:", "       "+command+"\n"
	}
	w.WriteString("\n" + w.wrap(label, "   ", text) + command)
	if step.Configuration != "" {
		w.WriteString("\n" + step.Configuration)
	}
}

// writeMeasured lists the buckets that have transaction pooling.
func (r *Report) writeMeasured(w *page) {
	measured := slices.DeleteFunc(slices.Clone(r.Buckets), func(b Bucket) bool { return !b.Measures() })
	if len(measured) == 0 {
		return
	}
	rows := []string{"BUCKET\tREQUESTS\tPEAK USE\t99% USE\tRECOMMENDATION"}
	for _, b := range measured {
		m := b.Measured
		rows = append(rows, fmt.Sprintf("%s\t%d\t%d\t%d\t%s", status.Printable(b.ID), m.Requests, m.Peak, m.P99, b.Summary))
	}
	writeTable(w, "", rows)
	w.WriteString("\nThese buckets have transaction pooling. USE is the connections that clients need, or wait for.\n" +
		"PEAK USE lasted 5 seconds in 30. The limit covers it, and the average of the busiest 10 seconds.\n" +
		"99% USE includes shorter waves, so it can exceed the limit. Requests then wait for a connection.\n" +
		"A stall inflates these figures. After a stall, measure again with sluice report --reset.\n" +
		"\nRoom above the recommended limit absorbs waves of requests and queues for locks. A stall fills\n" +
		"that room, so allow as many connections as the server can afford. A limit below the recommended\n" +
		"one may also be enough. To find out, run sluice report --limit with that number.\n")

	measured = slices.DeleteFunc(measured, func(b Bucket) bool { return b.Status != Measured })
	slices.SortStableFunc(measured, func(a, b Bucket) int { return b.Measured.Peak - a.Measured.Peak })
	writeFirst(w, measured, func(b *Bucket) {
		fmt.Fprintf(w, "\nBucket %s: measured since %s, peak at %s\n", status.Printable(b.ID), timestamp(b.Measured.Since), timestamp(b.Measured.PeakAt))
		w.WriteString(w.wrap("  Peak use: ", "    ", b.describePeak()))
		w.WriteString(w.wrap("  Idle transactions: ", "    ", fmt.Sprintf("%d released, %d inspected", b.Measured.Released, b.Measured.Inspected)))
		w.WriteString(w.wrap("  Busiest 10 seconds: ", "    ", plural.Count(b.Measured.BusiestAverage, "connection")+" in use on average"))
		if b.Calculation != "" {
			w.WriteString(w.wrap("  Limit: ", "    ", b.Calculation))
		}
		b.writeNotes(w)
	})
}

// writeObserved lists the buckets for which the effect of transaction pooling is predicted.
func (r *Report) writeObserved(w *page) {
	observed := slices.DeleteFunc(slices.Clone(r.Buckets), func(b Bucket) bool { return b.Clients == 0 || b.Measures() })
	if len(observed) == 0 {
		return
	}
	rows := []string{"BUCKET\t" + usageHeader + "\tRECOMMENDATION"}
	for _, b := range observed {
		rows = append(rows, fmt.Sprintf("%s\t%s\t%s", status.Printable(b.ID), usageCells(b.Usage), status.Printable(b.Summary)))
	}
	writeTable(w, "", rows)

	slices.SortStableFunc(observed, func(a, b Bucket) int { return cmp.Or(b.PeakPinned-a.PeakPinned, b.NeededAtMost-a.NeededAtMost) })
	apps := listedApps
	if len(r.Buckets) == 1 {
		apps = len(observed[0].Apps)
	}
	writeFirst(w, observed, func(b *Bucket) { b.writeDetails(w, apps) })
}

// writeFirst writes the details of the first few buckets.
func writeFirst[B any](w *page, buckets []B, details func(*B)) {
	for i := range min(len(buckets), detailedBuckets) {
		details(&buckets[i])
	}
	if more := len(buckets) - detailedBuckets; more > 0 {
		fmt.Fprintf(w, "\nDetails of %d more buckets are not shown. Use --bucket ID or --json.\n", more)
	}
}

func (b *Bucket) writeNotes(w *page) {
	for _, note := range b.Notes {
		w.WriteString(w.wrap("  - ", "    ", note))
	}
}

func (b *Bucket) writeDetails(w *page, limit int) {
	fmt.Fprintf(w, "\nBucket %s: %d requests since %s", status.Printable(b.ID), b.Requests, timestamp(b.Since))
	if b.Needed > 0 {
		fmt.Fprintf(w, ", peak at %s", timestamp(b.NeededAt))
	}
	w.WriteString("\n")
	b.writeNotes(w)
	b.writeHints(w)
	apps := b.Apps[:min(len(b.Apps), limit)]
	rows := []string{"APPLICATION\t" + usageHeader}
	for _, a := range apps {
		rows = append(rows, appName(a)+"\t"+usageCells(a.Usage))
	}
	writeTable(w, "  ", rows)
	if more := len(b.Apps) - len(apps); more > 0 {
		fmt.Fprintf(w, "  %d more applications and their findings are not shown. Use --bucket %s.\n", more, status.Printable(b.ID))
	}
	for _, a := range apps {
		if len(b.Apps) > 1 {
			writePrograms(w, a)
		}
		for _, f := range a.Findings {
			writeFinding(w, a, f)
		}
	}
}

func (b *Bucket) writeHints(w *page) {
	w.WriteString("\n" + w.wrap("  Observed: ", "    ", b.Observed))
	for _, h := range b.Hints {
		w.WriteString(w.wrap("  - "+h.Title+": ", "    ", h.Text))
	}
}

// writePrograms lists the behavior that was seen of one application.
func writePrograms(w *page, a readiness.App) {
	p := &a.Programs
	if !p.Known() {
		return
	}
	w.WriteString("\n" + w.wrap("  "+appName(a)+": ", "    ", formatDrivers(p)))
	line := func(n int64, format string, args ...any) {
		if n > 0 {
			fmt.Fprintf(w, "    "+format+"\n", args...)
		}
	}
	t := p.Transactions
	line(t.OpenAfterRead, "Open after a read: %d of %s", t.OpenAfterRead, plural.Count(t.Count, "transaction"))
	line(t.Failed, "Commits after an error: %d of %s", t.CommitsAfterError, plural.Count(t.Failed, "failed transaction"))
	line(p.Cancels.Timeouts, "Cancels: %d after %s", p.Cancels.Timeouts, timeoutSpan(p.Cancels))
	line(p.Processes.SecondConnection, "Second connections: %d of %s", p.Processes.SecondConnection, plural.Count(p.Processes.Count, "process"))
	line(int64(p.PeakEditsAtMost), "Open edits: %s at the peak", span(p.PeakEdits, p.PeakEditsAtMost))
}

func writeFinding(w *page, a readiness.App, f readiness.Finding) {
	effect := "affects"
	if f.Pins {
		effect = "pins"
	}
	fmt.Fprintf(w, "\n  %s: %s %s clients: %s\n", appName(a), status.Printable(f.Reason), effect, share(f.Clients, a.Clients))
	for _, e := range f.Examples {
		text := e.Statement
		if text == "" {
			text = e.Object
		} else if !strings.Contains(text, e.Object) {
			text += "  (" + e.Object + ")"
		}
		fmt.Fprintf(w, "    %5dx  %s\n", e.Count, status.Printable(text))
	}
	w.WriteString(w.wrap("    Remedy: ", "    ", f.Remedy))
}

func appName(a readiness.App) string {
	if a.Other {
		return "(other applications)"
	}
	return cmp.Or(status.Printable(a.Name), "(no name)")
}

func usageCells(u readiness.Usage) string {
	return fmt.Sprintf("%d\t%d\t%s", u.Connections, u.PeakConnections, share(u.PinnedClients, u.Clients))
}

func share(n, all int64) string {
	return fmt.Sprintf("%d of %d (%.0f%%)", n, all, 100*float64(n)/float64(max(all, 1)))
}

func timestamp(t time.Time) string { return t.UTC().Format("2006-01-02 15:04:05 UTC") }

// writeTable aligns rows of tab-separated cells. If they do not fit, each row's last cell gets its
// own line.
func writeTable(w *page, indent string, rows []string) {
	var aligned strings.Builder
	t := tabwriter.NewWriter(&aligned, 0, 0, 2, ' ', 0)
	for _, row := range rows {
		fmt.Fprintln(t, indent+row)
	}
	_ = t.Flush() // a strings.Builder cannot fail
	lines := strings.Split(aligned.String(), "\n")
	if slices.ContainsFunc(lines, w.overflows) {
		for i, row := range rows {
			last := row[strings.LastIndexByte(row, '\t')+1:]
			lines[i] = strings.TrimRight(strings.TrimSuffix(lines[i], last), " ") + "\n  " + indent + last
		}
	}
	w.WriteString("\n" + strings.Join(lines, "\n"))
}

func (w *page) overflows(line string) bool {
	return utf8.RuneCountInString(strings.TrimSuffix(line, "\n")) > w.width
}

// wrapLongLines wraps the overlong lines that have been written so far.
func (w *page) wrapLongLines() {
	text := w.String()
	w.Reset()
	for line := range strings.Lines(text) {
		if w.overflows(line) {
			indent := strings.TrimSuffix(line, strings.TrimLeft(line, " "))
			line = w.wrap(indent, indent, strings.TrimSpace(line))
		}
		w.WriteString(line)
	}
}

// wrap breaks a text into lines. The first two arguments are the prefixes of the first line and of
// all later lines.
func (w *page) wrap(first, rest, text string) string {
	return wordwrap.Fill(first, rest, strings.Fields(status.Printable(text)), min(w.width, lineWidth))
}
