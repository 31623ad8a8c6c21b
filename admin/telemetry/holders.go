package telemetry

import (
	"cmp"
	"fmt"
	"io"
	"slices"

	"sluice.internal/sluice.git/actors/bucket/holding"
	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/analysis/inspect"
)

// editsAndPins returns how many connections clients in transaction pooling would keep between their requests, even in a
// full pool. A pool with room inspects transactions seconds later than a full one, so those that await an inspection
// count only if none will come: inspection is inactive, or the client has long made no pause for it.
func editsAndPins(b status.Bucket) int {
	held := b.Gauges.Holdings.Load()
	if held == nil {
		return 0
	}
	n := held.AtLastPause(holding.Edit) + held.AtLastPause(holding.Pin) + held.AtLastPause(holding.Prolonged)
	if b.Inspector.Status().Mode != inspect.Active {
		n += held.AtLastPause(holding.Inspectable) + held.AtLastPause(holding.Uninspected)
	}
	return n
}

// maxNamedHolders limits the series of proxy_extended_wait_holder_seconds for each bucket.
const maxNamedHolders = 3

// writeHolders names the idle holders that have been inactive longest, in the buckets that have extended waits. The
// alert about those waits quotes them. Other buckets have no series, because each new SPID adds one.
func writeHolders(w io.Writer, n *status.Node) {
	holders := map[string][]session.Doing{}
	for _, b := range n.Buckets() {
		if b.Sessions.ExtendedWaits() > 0 {
			holders[b.ID] = nil
		}
	}
	if len(holders) == 0 {
		return
	}
	n.Sessions.Work(func(d session.Doing) {
		if others, waits := holders[d.Bucket]; waits && d.IdleHold != "" {
			holders[d.Bucket] = append(others, d)
		}
	})
	for id, all := range holders {
		slices.SortFunc(all, func(x, y session.Doing) int { return cmp.Compare(y.ClientWait, x.ClientWait) })
		written := map[string]bool{} // two servers of one bucket can use the same SPID
		for _, d := range all[:min(len(all), maxNamedHolders)] {
			if labels := fmt.Sprintf(`bucket_id=%q,spid="%d",app=%q`, id, d.SPID, printableApp(d.App)); !written[labels] {
				written[labels] = true
				fmt.Fprintf(w, "proxy_extended_wait_holder_seconds{%s} %v\n", labels, d.ClientWait.Seconds())
			}
		}
	}
}
