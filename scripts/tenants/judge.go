package main

import (
	"fmt"
	"slices"
	"sync"

	"sluice.internal/sluice.git/scripts/rig"
)

// writeID identifies a write. A client never repeats a sequence number.
type writeID struct{ client, seq int }

// An event is a write that a server has executed or committed.
type event struct {
	writeID
	bucket    int
	database  string // the connection's current database
	committed bool   // false: executed in a transaction that is still open
}

// journal records the events of all servers in a single sequence, so that the judge needs no clocks.
type journal struct {
	mu     sync.Mutex
	events []event
}

func (j *journal) add(e event) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.events = append(j.events, e)
}

// snapshot returns the events so far, which the caller must not change.
func (j *journal) snapshot() []event {
	j.mu.Lock()
	defer j.mu.Unlock()
	return slices.Clip(j.events)
}

// evidence is the complete input of judge.
type evidence struct {
	plan
	events    []event
	peaks     []int          // most TCP connections at each bucket's server
	limit     int            // max_connections
	reports   []clientReport // indexed by client ID
	upgraded  bool           // the restart was an upgrade in place, so no client may have failed
	restarted int            // index of the restarted node, from 0
	admitted  []int          // removed tenants whose login was not refused

	failedReloads []error
}

// A rule is one pass condition.
type rule string

const (
	ruleOldLocation rule = "Writes at the old location after `PAUSE` returned"
	ruleEarly       rule = "Writes at the new location before `RESUME` was sent"
	ruleMisrouted   rule = "Writes in a wrong bucket or database"
	ruleLost        rule = "Acknowledged writes that are lost"
	ruleDuplicate   rule = "Writes committed twice"
	ruleLimit       rule = "Servers that saw more than `max_connections`"
	ruleNotFollowed rule = "Clients of moved tenants that did not commit at both locations"
	ruleReconnected rule = "Clients of running nodes that had to reconnect"
	ruleErrors      rule = "Clients of running nodes that got an error"
	ruleGone        rule = "Clients that were not connected at the end"
	ruleRefused     rule = "New tenants whose first login or write failed"
	ruleRemoved     rule = "Removed tenants that could still log in"
	ruleReload      rule = "`FLEET RELOAD` commands that failed"
)

func rules() []rule {
	return []rule{
		ruleOldLocation, ruleEarly, ruleMisrouted, ruleLost, ruleDuplicate, ruleLimit, ruleNotFollowed, ruleReconnected, ruleErrors,
		ruleGone, ruleRefused, ruleRemoved, ruleReload,
	}
}

type violation struct {
	count   int
	example string
}

// violations has only the rules that were broken.
type violations map[rule]violation

func (v violations) add(r rule, format string, args ...any) {
	found := v[r]
	if found.count++; found.count == 1 {
		found.example = fmt.Sprintf(format, args...)
	}
	v[r] = found
}

// brokenRule checks that the write ev.events[at] ran in the right database and on the right server.
// It returns the rule that the write breaks, or "". m is the move of the writing tenant, or nil if
// that tenant does not move.
func (ev evidence) brokenRule(at int, m *move) rule {
	e := ev.events[at]
	switch tenant := ev.clients[e.client].Tenant; {
	case e.database != tenantName(tenant):
		return ruleMisrouted
	case m != nil && e.bucket == m.from && at >= m.pausedAt:
		return ruleOldLocation
	case m != nil && e.bucket == m.to && at < m.resumedAt:
		return ruleEarly
	case e.bucket != ev.home[tenant] && (m == nil || e.bucket != m.to):
		return ruleMisrouted
	}
	return ""
}

// judge checks a run against all rules, and returns the violations.
//
// To find lost writes, it works out which writes a moved tenant would still have. A copy of the
// database would contain the writes that the old server committed before PAUSE returned. The writes
// that the new server committed after RESUME are added to those.
func judge(ev evidence) violations {
	v, moves := violations{}, map[int]*move{}
	for i, m := range ev.moves {
		for _, tenant := range m.tenants {
			moves[tenant] = &ev.moves[i]
		}
	}
	type location struct{ client, bucket int }
	data, wroteAt := map[writeID]bool{}, map[location]bool{}
	for at, e := range ev.events {
		if r := ev.brokenRule(at, moves[ev.clients[e.client].Tenant]); r != "" {
			v.add(r, "write %d of client %d in %s on %s", e.seq, e.client, e.database, rig.BucketName(e.bucket))
		} else if e.committed {
			if data[e.writeID] {
				v.add(ruleDuplicate, "write %d of client %d", e.seq, e.client)
			}
			data[e.writeID], wroteAt[location{e.client, e.bucket}] = true, true
		}
	}
	for id, c := range ev.clients {
		report := ev.reports[id]
		for _, seq := range report.Acknowledged {
			if !data[writeID{id, seq}] {
				v.add(ruleLost, "write %d of client %d", seq, id)
			}
		}
		if m := moves[c.Tenant]; m != nil && (!wroteAt[location{id, m.from}] || !wroteAt[location{id, m.to}]) {
			v.add(ruleNotFollowed, "client %d of %s", id, tenantName(c.Tenant))
		}
		ev.judgeConnection(v, id)
	}
	for _, tenant := range ev.admitted {
		v.add(ruleRemoved, "%s", tenantName(tenant))
	}
	for _, err := range ev.failedReloads {
		v.add(ruleReload, "%v", err)
	}
	for bucket, peak := range ev.peaks {
		if peak > ev.limit {
			v.add(ruleLimit, "%d connections on %s", peak, rig.BucketName(bucket))
		}
	}
	return v
}

// judgeConnection checks that a client connected once, and stayed connected. New tenants use the
// restarted node only after its restart, so that excuses none of them.
func (ev evidence) judgeConnection(v violations, id int) {
	c, report := ev.clients[id], ev.reports[id]
	if c.SignsUp && len(report.Acknowledged) == 0 {
		v.add(ruleRefused, "%s: %s", tenantName(c.Tenant), report.FirstError)
		return
	}
	if report.Disconnected {
		v.add(ruleGone, "client %d of %s", id, rig.NodeName(c.Node+1))
	}
	if c.Node == ev.restarted && !c.SignsUp && !ev.upgraded {
		return
	}
	if report.Logins != 1 {
		v.add(ruleReconnected, "client %d logged in %d times", id, report.Logins)
	}
	if report.FirstError != "" {
		v.add(ruleErrors, "client %d: %s", id, report.FirstError)
	}
}
