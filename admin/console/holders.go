package console

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/admin/fleetsummary"
	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/internal/plural"
	"sluice.internal/sluice.git/internal/refusal"
)

// maxTotals limits the reasons in the message of SHOW HOLDERS, because drivers truncate long messages.
const maxTotals = 8

// showHolders runs SHOW HOLDERS. It asks all nodes for their backends and buckets, which every version can list.
func (o *operator) showHolders(st parsedStatement) (status.Table, *refusal.Error) {
	ask := func(list string, where status.Filter) (status.Table, *refusal.Error) {
		args := append([]token{{text: list}}, st.args[1:]...)
		return o.runOnAllNodes(parsedStatement{verb: "SHOW", args: args, where: where, limit: status.MaxRows, fleet: true}, new(session.ConsoleAnswer))
	}
	var (
		buckets    status.Table
		bucketsErr *refusal.Error
		asking     sync.WaitGroup
	)
	asking.Go(func() { buckets, bucketsErr = ask("BUCKETS", nil) })
	backends, err := ask("BACKENDS", st.where)
	asking.Wait()
	if err = cmp.Or(err, bucketsErr); err != nil {
		return status.Table{}, err
	}
	s := fleetsummary.Summarize(fleetsummary.Responses{Buckets: status.Rows(buckets), Asked: o.status.Name()}, time.Now())
	return holdersTable(s, backends, cmp.Or(st.limit, status.DefaultRows)), nil
}

// holdersTable builds the result of SHOW HOLDERS from that of FLEET SHOW BACKENDS.
func holdersTable(s fleetsummary.Snapshot, backends status.Table, limit int) status.Table {
	t := status.NewTable("bucket", "host", "user", "app", "database", "reason", "reason_total:i", "held_ms:i", "idle_ms:i", "node", "client:i", "spid:i", "address")
	rows := status.Rows(backends)
	var (
		all    []fleetsummary.Connection
		failed []string
	)
	for _, r := range rows {
		if r[status.NodeError] != "" {
			failed = append(failed, r["node"]+": "+r[status.NodeError])
		}
	}
	for _, l := range s.HolderLists(rows) {
		all = append(all, l.Connections...)
		l.Shorten(limit - len(t.Rows))
		t.LeftOut += l.LeftOut
		for _, c := range l.Connections {
			total := l.Totals[slices.IndexFunc(l.Totals, func(r fleetsummary.ReasonTotal) bool { return r.Reason == c.Reason })]
			var held, idle, client, spid any
			if c.InUse {
				held, idle = c.HeldMS, c.IdleMS
				client, spid = c.Client, c.SPID
			}
			t.Add(l.Bucket, c.Host, c.User, c.App, c.Database, c.Reason, total.Connections, held, idle, c.Node, client, spid, c.Address)
		}
	}
	t.LeftOut += backends.LeftOut
	t.Message = describeTotals(all) + " " + status.OmittedRowsMessage(t.LeftOut)
	if len(failed) > 0 {
		t.Message = "No rows from " + joinNodeMessages(failed) + ". " + t.Message
	}
	t.Message = strings.TrimSpace(t.Message)
	return t
}

func describeTotals(all []fleetsummary.Connection) string {
	parts, rest := []string{plural.Count(len(all), "connection")}, len(all)
	totals := fleetsummary.TotalsByReason(all)
	for _, r := range totals[:min(len(totals), maxTotals)] {
		parts = append(parts, fmt.Sprintf("%d %s", r.Connections, r.Reason))
		rest -= r.Connections
	}
	if rest > 0 {
		parts = append(parts, fmt.Sprintf("%d for other reasons", rest))
	}
	return strings.Join(parts, "; ") + "."
}
