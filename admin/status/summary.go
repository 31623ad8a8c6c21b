package status

import (
	"context"
	"encoding/json"
)

// Summary is one node's part of the status page. Its lists are those of the Overview, so their
// size and cost are bounded in the same way.
type Summary struct {
	Status     string           `json:"status"` // as in Health
	Clients    int              `json:"clients"`
	Pooling    string           `json:"pooling"`
	Directory  *DirectoryHealth `json:"directory,omitempty"`
	Buckets    Table            `json:"buckets"`
	Pauses     Table            `json:"pauses"`
	Waiters    Table            `json:"waiters"`
	Backends   Table            `json:"backends"`
	Pins       Table            `json:"pins"`
	Held       Table            `json:"held_for"`
	Statements Table            `json:"statements"`
	Health     Table            `json:"health"`
	Errors     Table            `json:"errors"`
	Outcomes   Table            `json:"outcomes"`
	Blockers   Table            `json:"blockers"`
	// LeftOut counts the rows that the shortened lists omit, by their keys.
	LeftOut map[string]int `json:"left_out"`
}

// PageQuery is what the status page asks every node. The zero value asks for a Summary.
type PageQuery struct {
	Search  *Search  `json:"search,omitempty"`  // asks for a SearchResult
	Buckets []string `json:"buckets,omitempty"` // asks for BucketBackends
}

// NodeAnswer is one line of /debug/fleet.
type NodeAnswer struct {
	Node    string          `json:"node"`
	Process string          `json:"process"`        // a node can have several processes after an upgrade
	Data    json.RawMessage `json:"data,omitempty"` // depends on the PageQuery
	Error   string          `json:"error,omitempty"`
}

// Summary returns the node's part of the status page.
func (n *Node) Summary(ctx context.Context) Summary {
	o, h := n.Overview(ctx), n.Health()
	return Summary{
		Status: h.Status, Clients: h.Clients, Pooling: o.Pooling, Directory: h.Directory, Buckets: showBuckets(ctx, n, Query{}), Pauses: o.pauses,
		Waiters: o.Waiters, Backends: o.Backends, Pins: o.Pins, Held: o.Held, Statements: o.Work, Health: n.healthTable(h), Errors: o.errors,
		Outcomes: showTimeouts(ctx, n, Query{}), Blockers: showBlockers(ctx, n, Query{}),
		LeftOut: map[string]int{"waiters": o.Waiters.LeftOut, "pins": o.Pins.LeftOut, "held_for": o.Held.LeftOut, "statements": o.Work.LeftOut},
	}
}
