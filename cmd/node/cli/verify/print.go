package verify

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode"

	"sluice.internal/sluice.git/cmd/node/cli/terminal"
	"sluice.internal/sluice.git/internal/plural"
	"sluice.internal/sluice.git/internal/wordwrap"
)

// maxListed is how many check IDs one line names.
const maxListed = 3

// Printer writes the progress and the outcome of a run for an operator.
type Printer struct {
	Out    io.Writer
	Screen terminal.Screen
	// Verbose prints each result when it is known. Otherwise Summary prints the results that need attention.
	Verbose bool
}

// progressInterval is the time between lines of progress in a file or pipe.
const progressInterval = 10 * time.Second

// Start prints progress, even while a check waits for the server. Use progress as Options.Progress,
// and call stop before Summary.
func (p Printer) Start() (progress func(r Result, n, total int), stop func()) {
	inPlace, interval, format := p.Screen.Terminal && !p.Verbose, progressInterval, "%s (%v)\n"
	if inPlace {
		interval, format = time.Second, "\r%s (%v)\x1b[K"
	}
	var mu sync.Mutex
	state, began, ticker := "waiting for the first check", time.Now(), time.NewTicker(interval)
	show := func() { fmt.Fprintf(p.Out, format, state, time.Since(began).Round(time.Second)) }
	done := make(chan struct{})
	var ticking sync.WaitGroup
	ticking.Go(func() {
		defer ticker.Stop()
		for {
			select {
			case <-done:
				return
			case <-ticker.C:
				mu.Lock()
				show()
				mu.Unlock()
			}
		}
	})
	progress = func(r Result, n, total int) {
		mu.Lock()
		defer mu.Unlock()
		state = fmt.Sprintf("%d of %d checks done", n, total)
		if p.Verbose {
			p.printResults(fmt.Sprintf("[%3d/%d] ", n, total), r)
			ticker.Reset(interval)
		} else if inPlace {
			show()
		}
	}
	return progress, func() { close(done); ticking.Wait() }
}

// Summary prints the results that Start has not printed, and the verdict.
func (p Printer) Summary(report Report) {
	if !p.Verbose {
		if p.Screen.Terminal {
			fmt.Fprint(p.Out, "\r\x1b[K")
		}
		p.printAbridged(report)
	}
	p.printCost(report)
	v := report.Verdict
	if v == nil {
		return
	}
	counts := fmt.Sprintf("%d passed, %d failed, %d skipped", report.Passed, report.Failed, report.Skipped)
	if report.Inconclusive > 0 {
		counts += fmt.Sprintf(", %d inconclusive", report.Inconclusive)
	}
	fmt.Fprintf(p.Out, "\n%s\n", p.Screen.Paint(terminal.Bold, "Server version "+report.Server+": "+counts))
	p.mode("Session pooling:     ", v.Session)
	p.mode("Transaction pooling: ", v.Transaction)
	p.printInspection(v.Inspection)
	p.printHeadBlocker(report.Results)
	if len(v.Kerberos) > 0 {
		p.line("Kerberos:            ", terminal.Red, "not ready; see "+formatIDs(v.Kerberos))
	}
	label := "Settings:            "
	if len(v.Settings) == 0 && v.Session.Safety != Unsafe {
		p.line(label, terminal.Plain, "no changes")
	}
	for _, s := range v.Settings {
		text := s.Key + ": " + s.Value
		if s.Note != "" {
			text += " (" + s.Note + ")"
		}
		p.line(label, terminal.Plain, text)
		label = strings.Repeat(" ", len(label))
	}
}

func (p Printer) printAbridged(report Report) {
	if report.Passed > 0 {
		p.line(label(Passed), terminal.Green, plural.Count(report.Passed, "check")+"; --verbose lists them")
	}
	p.printDurations(report.Results)
	for _, group := range groups(report.Results, func(r Result) bool { return r.Status == Skipped }) {
		p.line(label(Skipped), terminal.Dim, formatIDs(ids(group))+": "+group[0].Detail)
	}
	for _, status := range []Status{Passed, Inconclusive, Failed} {
		for _, group := range groups(report.Results, func(r Result) bool { return r.Status == status && (status != Passed || r.Warning != "") }) {
			p.printResults("", group...)
		}
	}
}

func (p Printer) printDurations(results []Result) {
	timed := slices.DeleteFunc(slices.Clone(results), func(r Result) bool { return r.Millis == 0 || r.Status != Passed })
	if len(timed) == 0 {
		return
	}
	slices.SortStableFunc(timed, func(a, b Result) int { return cmp.Compare(b.Millis, a.Millis) })
	var slowest []string
	for _, r := range timed[:min(len(timed), maxListed)] {
		slowest = append(slowest, fmt.Sprintf("%s %.1f ms", r.ID, r.Millis))
	}
	p.line("TIME    ", terminal.Plain, fmt.Sprintf("%d kinds of Sluice's own queries: median %.1f ms; slowest: %s",
		len(timed), timed[len(timed)/2].Millis, strings.Join(slowest, ", ")))
}

// groups returns the selected results, grouped by identical findings.
func groups(results []Result, selected func(Result) bool) (all [][]Result) {
	for _, r := range results {
		if !selected(r) {
			continue
		}
		if i := slices.IndexFunc(all, func(g []Result) bool { return findings(g[0]) == findings(r) }); i >= 0 {
			all[i] = append(all[i], r)
		} else {
			all = append(all, []Result{r})
		}
	}
	return all
}

func findings(r Result) [4][2]string {
	return [...][2]string{{"Found", r.Detail}, {"Warning", r.Warning}, {"Consequence", r.Consequence}, {"Remedy", r.Remedy}}
}

// printResults prints results that have the same status and findings.
func (p Printer) printResults(prefix string, group ...Result) {
	first := group[0]
	heading := label(first.Status)
	color := map[Status]terminal.Color{Passed: terminal.Green, Failed: terminal.Red, Skipped: terminal.Dim, Inconclusive: terminal.Yellow}[first.Status]
	if first.Status == Passed && first.Warning != "" {
		heading, color = "WARNING ", terminal.Yellow
	}
	for _, r := range group {
		text := r.Title + " [" + r.ID + "]"
		if r.Millis > 0 && r.Status == Passed {
			text += fmt.Sprintf(" %.1f ms", r.Millis)
		}
		if r.Retries > 0 {
			text += fmt.Sprintf(" (%d attempts)", r.Retries+1)
		}
		p.line(prefix+heading, color, text)
	}
	for _, f := range findings(first) {
		if f[1] != "" {
			p.line(strings.Repeat(" ", len(prefix+label(Passed))), terminal.Plain, f[0]+": "+f[1])
		}
	}
}

func (p Printer) mode(name string, v ModeVerdict) {
	text, color := "safe", terminal.Green
	switch v.Safety {
	case Limited:
		text, color = "safe with limits; see "+formatIDs(v.Because), terminal.Yellow
	case Unknown:
		text, color = "not established; run the command again, perhaps with a longer --timeout", terminal.Yellow
	case Unsafe:
		text, color = "not safe; see "+formatIDs(v.Because), terminal.Red
	}
	p.line(name, color, text)
}

func (p Printer) printInspection(v ModeVerdict) {
	const heading = "Inspection:          "
	if v.Safety == Unknown { // repeating the command does not help a skipped check
		p.line(heading, terminal.Yellow, "not established, so leave pool.inspect_transactions off; see "+formatIDs(v.Because))
		return
	}
	p.mode(heading, v)
}

// printHeadBlocker prints the result of the check that an operator needs before setting idle_blocker_timeout.
func (p Printer) printHeadBlocker(results []Result) {
	const heading, advice = "Check head-blocker:  ", ", so leave idle_blocker_timeout off"
	status := Skipped
	if i := slices.IndexFunc(results, func(r Result) bool { return r.ID == headBlocker }); i >= 0 {
		status = results[i].Status
	}
	switch status {
	case Passed:
		p.line(heading, terminal.Green, "passed")
	case Failed:
		p.line(heading, terminal.Red, "failed"+advice)
	case Skipped:
		p.line(heading, terminal.Yellow, "skipped"+advice)
	default:
		p.line(heading, terminal.Yellow, "inconclusive"+advice)
	}
}

// line prints a label in a color, and text that is wrapped to the right of it. The text can come from
// the server, so its control characters are replaced.
func (p Printer) line(label string, color terminal.Color, text string) {
	words := strings.FieldsFunc(text, func(r rune) bool { return r == ' ' || unicode.IsControl(r) })
	lines := wordwrap.Fill(label, strings.Repeat(" ", len(label)), words, p.Screen.Width)
	fmt.Fprint(p.Out, p.Screen.Paint(color, label), lines[len(label):])
}

func label(s Status) string { return fmt.Sprintf("%-7s ", strings.ToUpper(string(s))) }

func ids(results []Result) (all []string) {
	for _, r := range results {
		all = append(all, r.ID)
	}
	return all
}

func formatIDs(ids []string) string {
	if len(ids) <= maxListed {
		return strings.Join(ids, ", ")
	}
	return plural.List(ids, maxListed-1)
}
