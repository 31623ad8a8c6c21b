package status

import (
	"cmp"
	"context"
	"slices"
	"time"

	"sluice.internal/sluice.git/cluster/fleet"
	"sluice.internal/sluice.git/tds"
)

// Overview is the response of /debug/actors without parameters, and the data of the status page.
// Its tables are those of the console, shortened.
type Overview struct {
	Node     string         `json:"node"`
	Time     time.Time      `json:"time"`
	Status   string         `json:"status"`
	Version  string         `json:"version"`
	UptimeMS int64          `json:"uptime_ms"`
	Pooling  string         `json:"pooling"`
	Clients  int            `json:"clients"`
	Kinds    []Kind         `json:"kinds"`
	Buckets  []BucketHealth `json:"buckets"`
	List     Table          `json:"bucket_list"`
	LeftOut  int            `json:"buckets_left_out,omitempty"`
	Waiters  Table          `json:"waiters"`
	Backends Table          `json:"backends"`
	Pins     Table          `json:"pins"`
	Nodes    Table          `json:"nodes"`
	Fleet    *fleet.Report  `json:"fleet,omitempty"`
	Held     Table          `json:"held_for"`
	Work     Table          `json:"statements"`
	History  History        `json:"history"`
	pauses   Table
	errors   Table
}

const (
	overviewTTL     = 500 * time.Millisecond
	overviewRows    = 12  // maximum rows in each list of waiting, connection-holding and pinned clients
	overviewBuckets = 100 // only the busiest buckets are listed
)

// Overview returns the node's current state, which may be briefly cached.
func (n *Node) Overview(ctx context.Context) *Overview {
	return n.overview.get(overviewTTL, costFactor, func() *Overview { return n.newOverview(ctx) })
}

func (n *Node) newOverview(ctx context.Context) *Overview {
	now := time.Now()
	o := &Overview{
		Node: n.Name(), Time: now, Version: n.Version, UptimeMS: ms(now.Sub(n.Started)), Pooling: string(n.Config().Proxy.Pooling),
		Clients: n.Sessions.Connections(), Kinds: n.Kinds(), List: showBuckets(ctx, n, Query{}), Status: string(n.Condition()),
	}
	for _, b := range n.Buckets() {
		o.Buckets = append(o.Buckets, b.Health())
	}
	o.Waiters = showQueue(ctx, n, Query{Rows: overviewRows})
	o.Waiters.keepHighest(overviewRows, "waited_ms")
	o.Backends = showBackends(ctx, n, Query{})
	o.Backends.Rows = slices.DeleteFunc(o.Backends.Rows, func(r []any) bool { return r[o.Backends.column("state")] != "in use" })
	o.Backends.keepHighest(overviewRows, "held_ms")
	o.List.keepHighest(overviewBuckets, "waiting", "in_use")
	o.LeftOut = o.List.LeftOut
	o.Pins, o.Nodes = showPins(ctx, n, Query{Rows: overviewRows}), NewTable("none")
	o.Held = shortenPooling(showPooling(ctx, n, Query{}))
	o.Work = showStatements(ctx, n, Query{Rows: overviewRows})
	o.History = n.History()
	o.pauses, o.errors = showPauses(ctx, n, Query{}), showErrors(ctx, n, Query{Rows: 2 * overviewRows})
	if !n.Fleet.Alone() {
		o.Fleet = n.Fleet.Report(ctx)
		o.Nodes = nodesTable(o.Fleet, Query{})
		o.Nodes.Truncate(2 * overviewBuckets)
	}
	return o
}

// shortenPooling shortens the table of SHOW POOLING. It keeps the rows with the most connections. Diagnoses of a
// whole bucket count no connections, so it keeps the first of those separately.
func shortenPooling(t Table) Table {
	var others, diagnoses [][]any
	for _, r := range t.Rows {
		if Diagnosis(Text(r[t.column("diagnosis")])).isBucketWide() {
			diagnoses = append(diagnoses, r)
		} else {
			others = append(others, r)
		}
	}
	t.Rows = others
	t.keepHighest(2*overviewRows, "backends")
	t.LeftOut += max(len(diagnoses)-overviewRows, 0)
	t.Rows = append(t.Rows, diagnoses[:min(len(diagnoses), overviewRows)]...)
	return t
}

func (t *Table) column(name string) int {
	return slices.IndexFunc(t.Columns, func(c tds.ResultColumn) bool { return c.Name == name })
}

// keepHighest keeps the n rows with the highest values in the first of columns; later columns break
// ties. It sorts the table, unless there are several columns and at most n rows.
func (t *Table) keepHighest(n int, columns ...string) {
	if len(t.Rows) <= n && len(columns) > 1 {
		return
	}
	slices.SortStableFunc(t.Rows, func(a, b []any) int {
		for _, name := range columns {
			i := t.column(name)
			x, _ := a[i].(int64)
			y, _ := b[i].(int64)
			if c := cmp.Compare(y, x); c != 0 {
				return c
			}
		}
		return 0
	})
	t.Truncate(n)
}
