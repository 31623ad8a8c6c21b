package fleetsummary

import (
	"cmp"
	"slices"
	"strings"

	"sluice.internal/sluice.git/admin/status"
)

// HolderList is a bucket's connections on all nodes, for SHOW HOLDERS and the status page.
type HolderList struct {
	Bucket  string `json:"bucket"`
	InUse   int64  `json:"in_use"`
	Limit   int64  `json:"limit"`
	Waiting int64  `json:"waiting"`
	Full    bool   `json:"full"`

	Totals      []ReasonTotal `json:"totals,omitempty"`      // they include the connections that are left out
	Connections []Connection  `json:"connections,omitempty"` // held longest first, and then the idle ones
	LeftOut     int           `json:"left_out,omitempty"`
}

// Connection is a server connection, with the client that holds it.
type Connection struct {
	Node          string `json:"node"`
	Client        int64  `json:"client"`
	SPID          int64  `json:"spid"`
	Host          string `json:"host"`
	User          string `json:"user"`
	App           string `json:"app"`
	Database      string `json:"database"`
	Address       string `json:"address"`
	Reason        string `json:"reason"`
	WhyNotSaved   string `json:"why_not_saved,omitempty"`
	Phase         string `json:"phase"`
	InTransaction bool   `json:"in_transaction"`
	Statement     string `json:"statement"`
	InUse         bool   `json:"in_use"`
	HeldMS        int64  `json:"held_ms"`
	IdleMS        int64  `json:"idle_ms"`
}

// ReasonTotal counts the connections with one reason.
type ReasonTotal struct {
	Reason      string `json:"reason"`
	Connections int    `json:"connections"`
}

// hasQueue reports whether clients that are not paused wait, and for longer than it takes to open or reset a connection.
func (b Bucket) hasQueue() bool {
	return b.Waiting > b.PausedWaiting && b.Status != "paused" && b.OldestWaitMS >= status.NoticeableWait.Milliseconds()
}

// HolderLists returns a list for every bucket: the full ones first, and then by the share of the limit that is in use.
// rows are those of FLEET SHOW BACKENDS.
func (s Snapshot) HolderLists(rows []status.Row) []HolderList {
	byBucket := map[string][]Connection{}
	for _, r := range rows {
		byBucket[r["bucket"]] = append(byBucket[r["bucket"]], connectionOf(r))
	}
	lists := []HolderList{}
	for _, b := range s.Buckets {
		all := byBucket[b.ID]
		slices.SortStableFunc(all, func(x, y Connection) int { return cmp.Or(trueFirst(x.InUse, y.InUse), cmp.Compare(y.HeldMS, x.HeldMS)) })
		lists = append(lists, HolderList{
			Bucket: b.ID, InUse: b.InUse, Limit: b.Limit, Waiting: b.Waiting, Full: b.InUse > 0 && (b.InUse >= b.Limit || b.hasQueue()),
			Totals: TotalsByReason(all), Connections: all,
		})
	}
	slices.SortFunc(lists, func(x, y HolderList) int {
		return cmp.Or(trueFirst(x.Full, y.Full), cmp.Compare(y.InUse*x.Limit, x.InUse*y.Limit), cmp.Compare(x.Bucket, y.Bucket))
	})
	return lists
}

// Shorten keeps the first n connections.
func (l *HolderList) Shorten(n int) {
	if n < len(l.Connections) {
		l.LeftOut += len(l.Connections) - n
		l.Connections = l.Connections[:n]
	}
}

// TotalsByReason counts connections by their reason, the most common first.
func TotalsByReason(all []Connection) (totals []ReasonTotal) {
	counts := map[string]int{}
	for _, c := range all {
		counts[c.Reason]++
	}
	for reason, n := range counts {
		totals = append(totals, ReasonTotal{reason, n})
	}
	slices.SortFunc(totals, func(x, y ReasonTotal) int {
		return cmp.Or(cmp.Compare(y.Connections, x.Connections), strings.Compare(x.Reason, y.Reason))
	})
	return totals
}

func connectionOf(r status.Row) Connection {
	return Connection{
		Node: r["node"], Client: r.Int("client"), SPID: r.Int("spid"), Host: r["host"], User: r["user"], App: r["app"], Database: r["database"],
		Address: r["address"], Reason: r["reason"], Phase: r["phase"], InTransaction: r["in_transaction"] == "true", Statement: r["statement"],
		InUse: r["state"] == "in use", HeldMS: r.Int("held_ms"), IdleMS: r.Int("idle_ms"), WhyNotSaved: r["why_not_saved"],
	}
}
