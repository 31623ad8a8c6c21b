package verify

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"sluice.internal/sluice.git/cmd/node/internal/cli/terminal"
	"sluice.internal/sluice.git/internal/pooling/roundtrip"
)

// printCost prints the measurements. Without Verbose, it lists only the catalog queries of a cold start.
func (p Printer) printCost(report Report) {
	const indent = "        "
	c := report.Cost
	if report.CostError != "" {
		p.line("COST    ", terminal.Yellow, "not measured: "+report.CostError)
	}
	if c == nil {
		return
	}
	p.line("COST    ", terminal.Plain, "Round trips, and their ratio to SELECT 1:")
	row := func(name string, t Timing, rest string) {
		fmt.Fprintf(p.Out, "%s  %-20s %s%s\n", indent, name, t, rest)
	}
	row("SELECT 1", c.Select1, "")
	row("with a reset", c.Reset, "")
	if c.ResetUse != (Timing{}) {
		row("reset and USE", c.ResetUse, "")
	}
	row("login", c.Login, "")
	for _, q := range c.Catalog {
		if p.Verbose || slices.ContainsFunc(coldStartKinds(), func(k roundtrip.Kind) bool { return queryCheckID(k) == q.ID }) {
			row(strings.TrimPrefix(q.ID, "query-"), q.First, "  again "+q.Second.String())
		}
	}
	added := fmt.Sprintf("Added latency per request: %.2f ms after another client", c.Added.SameDatabase)
	if c.Added.OtherDatabase > 0 {
		added += fmt.Sprintf(", or %.2f ms if the database changes too", c.Added.OtherDatabase)
	}
	p.line(indent, terminal.Plain, added+". The network hop to Sluice is extra.")
	if s := c.ColdStart; s != nil {
		p.line(indent, terminal.Plain, fmt.Sprintf("Cold start of a node, estimated for %s: catalog queries take %v in total with equal code, "+
			"or %v if all code differs. Logins take %v.", count(s.Databases, "database"), rounded(s.EqualCode), rounded(s.DifferentCode), rounded(s.Logins)))
	}
	for _, note := range c.Notes {
		p.line(indent, terminal.Plain, "Note: "+note)
	}
}

func (t Timing) String() string { return fmt.Sprintf("%8.2f ms %6.1fx", t.Millis, t.Ratio) }

// rounded converts an estimate in milliseconds to a duration without false precision.
func rounded(ms float64) time.Duration {
	d, unit := time.Duration(ms*float64(time.Millisecond)), time.Millisecond
	for d >= 100*unit {
		unit *= 10
	}
	return d.Round(unit)
}
