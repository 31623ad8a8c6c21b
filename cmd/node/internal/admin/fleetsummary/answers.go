// Package fleetsummary combines the console tables of all nodes into the totals and problems that
// sluice status and the status page show. The nodes may run different versions.
package fleetsummary

import (
	"cmp"
	"encoding/json"
	"strconv"

	"sluice.internal/sluice.git/cmd/node/internal/admin/status"
)

// Responses holds the results of the FLEET SHOW commands from which a Snapshot is built.
type Responses struct {
	Versions, Lists, Buckets, Queue, Pauses []status.Row
	Health, Errors, Pooling, Backends       []status.Row // some nodes, such as older ones, may have no rows here

	Asked       string         // the node that ran the commands
	AskedHealth *status.Health // that node's /health; used if the node is too old for SHOW HEALTH
}

// Add appends the tables of one node's status.Summary.
func (a *Responses) Add(from status.NodeAnswer) {
	var fields map[string]json.RawMessage
	if json.Unmarshal(from.Data, &fields) != nil {
		a.Versions = append(a.Versions, status.Row{"node": from.Node, status.NodeError: cmp.Or(from.Error, "invalid response")})
		return
	}
	version := status.Row{"node": from.Node}
	for name, list := range map[string]*[]status.Row{
		"buckets": &a.Buckets, "waiters": &a.Queue, "pauses": &a.Pauses, "health": &a.Health, "errors": &a.Errors, "held_for": &a.Pooling, "backends": &a.Backends,
	} {
		t, _ := status.Result{Rows: fields[name]}.Table() // older versions lack some tables
		for _, r := range status.Rows(t) {
			r["node"], *list = from.Node, append(*list, r)
			if name == "health" {
				version["version"], version["uptime_s"], version["draining"] = r["version"], r["uptime_s"], strconv.FormatBool(r["status"] == string(status.Draining))
			}
		}
	}
	a.Versions = append(a.Versions, version)
	a.Lists = append(a.Lists, status.Row{"node": from.Node, "list": "clients", "items": string(fields["clients"])})
}
