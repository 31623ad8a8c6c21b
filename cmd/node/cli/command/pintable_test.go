package command

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
)

const pinTableHead = "# Pins by driver\n\n" +
	"Written by `scripts/drivers/pins.sh` at commit %s, with Sluice %s. Each row is one transaction-pooled client of the SQL Server emulator, with the driver's defaults unless its name says otherwise. Each [pattern](../../scripts/drivers/README.md) ran %d times.\n\n" +
	"| Column | Meaning |\n" +
	"|---|---|\n" +
	"| Requests | Requests that the server answered. |\n" +
	"| Backends taken | How often the client acquired a connection. A transaction acquires one, or none if it is empty. A request within `pool.identity_hold` of an `INSERT` reuses the previous one. |\n" +
	"| Resets, Logins | Counted at the server, per 1,000 requests. |\n" +
	"| Pins, Share | How often the client was pinned, and the share of requests that pinned it. |\n\n" +
	"| Driver | Pattern | Requests | Backends taken | Resets | Logins | Pins | Share | Reasons |\n|---|---|--:|--:|--:|--:|--:|--:|---|\n"

// writePinTable writes the table of pins by driver and pattern.
func writePinTable(ctx context.Context, path string, rows []pinRow, peak int) error {
	commit, err := exec.CommandContext(ctx, "git", "rev-parse", "--short=8", "HEAD").Output()
	if err != nil {
		commit = []byte("unknown")
	}
	var b strings.Builder
	fmt.Fprintf(&b, pinTableHead, strings.TrimSpace(string(commit)), programVersion(), *pinsTurns)
	for _, r := range rows {
		reasons := strings.Join(r.reasons, ", ")
		fmt.Fprintf(&b, "| %s | %s | %d | %d | %.0f | %.1f | %d | %.1f%% | %s |\n", r.driver, r.pattern, r.requests, r.acquired,
			1000*float64(r.resets)/float64(r.requests), 1000*float64(r.logins)/float64(r.requests), r.pins,
			100*float64(r.pins)/float64(r.requests), reasons)
	}
	fmt.Fprintf(&b, "\nAt most %d sessions were open at the server at a time. `bulk` and `temp_table` are there for contrast: "+
		"they do leave something in the connection, until the rows have been sent and until the table is dropped.\n", peak)
	return os.WriteFile(path, []byte(b.String()), 0o644)
}
