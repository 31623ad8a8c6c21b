// Package fleetsummary combines the console tables of all nodes into the totals and problems that
// sluice status and the status page show. The nodes may run different versions.
//
// Summarize is the only place that lists problems. The metric proxy_problems applies it to one node, so
// a problem that an operator can see can also raise an alert.
package fleetsummary

import (
	"cmp"
	"encoding/json"
	"slices"
	"strconv"
	"time"

	"sluice.internal/sluice.git/admin/status"
)

// Responses holds the results of the FLEET SHOW commands from which a Snapshot is built.
type Responses struct {
	Versions, Lists, Buckets, Queue, Pauses     []status.Row
	Health, Errors, Pooling, Backends, Outcomes []status.Row // some nodes may have no rows here
	Blockers                                    []status.Row // likewise

	Asked string // the node that ran the commands

	askedProblems []status.Problem // if not nil, used instead of the problems in the Health row of the node Asked
}

// ProblemsOf returns the problems that sluice status would list for a fleet of only the node that s describes.
func ProblemsOf(s status.Symptoms) []Problem {
	a := Responses{
		Versions: []status.Row{{}}, Health: []status.Row{{"status": s.Status, "failed_nodes": status.JoinList(s.FailedNodes)}},
		Buckets: s.Buckets, Pauses: s.Pauses, Outcomes: s.Outcomes, Asked: s.Node, askedProblems: append([]status.Problem{}, s.Problems...),
	}
	for _, r := range slices.Concat(a.Versions, a.Health, a.Buckets, a.Pauses, a.Outcomes) {
		r["node"] = s.Node
	}
	return Summarize(a, time.Now()).Problems
}

// Add appends the tables of one node's status.Summary, apart from its shortened list of backends.
func (a *Responses) Add(from status.NodeAnswer) {
	var fields map[string]json.RawMessage
	if json.Unmarshal(from.Data, &fields) != nil {
		a.Versions = append(a.Versions, status.Row{"node": from.Node, status.NodeError: cmp.Or(from.Error, "invalid response")})
		return
	}
	version := status.Row{"node": from.Node}
	for name, list := range map[string]*[]status.Row{
		"buckets": &a.Buckets, "waiters": &a.Queue, "pauses": &a.Pauses, "health": &a.Health, "errors": &a.Errors, "held_for": &a.Pooling,
		"outcomes": &a.Outcomes, "blockers": &a.Blockers,
	} {
		t, _ := status.Result{Rows: fields[name]}.Table() // a missing table has no rows
		for _, r := range status.Rows(t) {
			r["node"], *list = from.Node, append(*list, r)
			if name == "health" {
				version["version"] = r["version"]
				version["uptime_s"] = r["uptime_s"]
				version["draining"] = strconv.FormatBool(r["status"] == string(status.Draining))
			}
		}
	}
	a.Versions = append(a.Versions, version)
	a.Lists = append(a.Lists, status.Row{"node": from.Node, "list": "clients", "items": string(fields["clients"])})
}

// AddBackends appends one node's status.BucketBackends, and reports whether it has all rows.
func (a *Responses) AddBackends(from status.NodeAnswer) (whole bool) {
	var fields map[string]json.RawMessage
	if json.Unmarshal(from.Data, &fields) != nil {
		return false
	}
	t, _ := status.Result{Rows: fields["backends"]}.Table() // a missing table has no rows
	for _, r := range status.Rows(t) {
		r["node"] = from.Node
		a.Backends = append(a.Backends, r)
	}
	return string(fields["whole"]) == "true"
}
