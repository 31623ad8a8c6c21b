package verify

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"sluice.internal/sluice.git/cmd/node/cli/terminal"
	"sluice.internal/sluice.git/internal/plural"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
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
	p.line(indent, terminal.Plain, c.Added.describe())
	p.line(indent, terminal.Plain, c.LoginPerTenant.describe())
	if s := c.ColdStart; s != nil {
		p.line(indent, terminal.Plain, fmt.Sprintf("Cold start of a node, estimated for %s: catalog queries take %v in total with equal code, "+
			"or %v if all code differs. Allow %v for %s.", plural.Count(s.Databases, "database"), rounded(s.EqualCode), rounded(s.DifferentCode), rounded(s.Logins), plural.Count(s.LoginCount, "login")))
	}
	for _, note := range c.Notes {
		p.line(indent, terminal.Plain, "Note: "+note)
	}
}

func (a AddedLatency) describe() string {
	text := fmt.Sprintf("Added latency per request: %.2f ms after a client with the same login and database, or up to %.2f ms if either differs and the pool is full.", a.SameDatabase, a.OtherLogin)
	if a.OtherDatabase > 0 {
		text += fmt.Sprintf(" With pool.share_databases, another database adds %.2f ms.", a.OtherDatabase)
	}
	return text + " The network hop to Sluice is extra."
}

func (l LoginLoad) describe() string {
	tenants := fmt.Sprintf("this server's %d SQL logins", l.Tenants)
	if l.Assumed {
		tenants = fmt.Sprintf("an assumed %d logins", l.Tenants)
	}
	return fmt.Sprintf("A login per tenant, for %s on %d connections: at most %.0f calls per second. Every 100 calls per second cause %.0f logins, "+
		"which use up to %.1f of the server's CPU cores. To avoid them, allow a connection for each active login, or map tenants to a common login; see docs/sizing.md.",
		tenants, l.Connections, l.MaxCalls, 100*l.Share, l.Busy)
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
