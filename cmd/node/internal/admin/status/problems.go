package status

import (
	"context"
	"fmt"
	"slices"
	"time"
)

// Problems lists why the node's status is not ok, apart from the errors of its buckets' servers.
func (h Health) Problems() (all []string) {
	add := func(prefix, text string) {
		if text != "" {
			all = append(all, prefix+text)
		}
	}
	add("", h.Why)
	if h.Fleet != nil {
		if h.Ledger != "open" && h.Why == "" {
			add("the ledger is ", h.Ledger)
		}
		all = append(all, h.Fleet.Problems...)
	}
	if d := h.Directory; d != nil {
		add("the directory cannot be read: ", d.Error)
		add("the directory cannot be saved: ", d.SaveError)
		add("directory: ", d.Warning)
	}
	for _, p := range h.Kerberos {
		add("Kerberos: ", p)
	}
	if h.Moves.Held > 0 {
		add("", fmt.Sprintf("moved tenants that are held because the mapping differs: %d; see SHOW MOVES", h.Moves.Held))
	}
	add("the record of moves cannot be saved: ", h.Moves.SaveError)
	for _, b := range h.Buckets {
		add("bucket "+b.ID+" cannot keep min_idle: ", b.MinIdle)
		add("bucket "+b.ID+": ", b.UnreadCode)
	}
	return slices.Compact(all)
}

// showHealth is /health in one row.
func showHealth(_ context.Context, n *Node, _ Query) Table {
	t, h := NewTable("node", "status", "version", "uptime_s:i", "clients:i", "ledger", "problems", "failed_nodes"), n.Health()
	problems := h.Problems()
	if failing := len(slices.DeleteFunc(h.Buckets, func(b BucketHealth) bool { return b.Error == "" })); failing > 0 {
		problems = append(problems, fmt.Sprint(FailingBuckets, failing))
	}
	t.Add(h.Node, h.Status, h.Version, int64(time.Since(h.Started).Seconds()), h.Clients, h.Ledger, JoinList(problems), JoinList(n.Fleet.Missing()))
	return t
}

// FailingBuckets begins the problem in SHOW HEALTH that stands for the errors in SHOW BUCKETS.
const FailingBuckets = "buckets with an error: "
