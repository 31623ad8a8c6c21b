package blockers

import (
	"context"
	"slices"
	"strings"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/analysis/inspect/blocking"
)

// CensusTopic is the call for a process's connections and waiting clients. It includes the format's version.
const CensusTopic = "lock-owners/1"

type censusRequest struct {
	Scope blocking.Scope  `json:"scope"`
	Named []blocking.SPID `json:"named"` // the sessions whose clients the caller needs
}

// takeCensus asks all processes, this one included. An answer may be nil.
func (m *Monitor) takeCensus(ctx context.Context, answers map[string]*blocking.Answer) map[string]blocking.Occupancy {
	requests := map[string]censusRequest{}
	for id, a := range answers {
		requests[id] = censusRequest{}
		if a != nil {
			requests[id] = censusRequest{a.Scope, a.Named()}
		}
	}
	totals := map[string]blocking.Occupancy{}
	for _, r := range m.CallAll.JSON(ctx, callTimeout, CensusTopic, requests) {
		var parts map[string]blocking.Occupancy
		if r.Decode(&parts) != nil {
			parts = nil
		}
		for id := range answers {
			part, found := parts[id]
			for _, conn := range part.Connections {
				if conn.Client != nil {
					conn.Client.Local = r.Self
				}
			}
			total := totals[id]
			total.Add(part)
			total.Partial = total.Partial || !found
			totals[id] = total
		}
	}
	return totals
}

// ServeCensus handles CensusTopic. Its cost depends on the number of connections and waiters,
// not of idle clients.
func (m *Monitor) ServeCensus(ctx context.Context, requests map[string]censusRequest) (map[string]blocking.Occupancy, error) {
	parts := map[string]blocking.Occupancy{}
	for _, b := range m.Buckets() {
		r, asked := requests[b.ID]
		if !asked {
			continue
		}
		if l, err := bucket.List(ctx, b.Governor); err == nil {
			part := m.censusOf(l, r)
			part.Add(b.setAside(r.Scope))
			parts[b.ID] = part
		} else if ctx.Err() != nil {
			return nil, ctx.Err()
		}
	}
	return parts, nil
}

// setAside returns the part of the census about requests that are set aside. Like its queue, it is empty while the
// bucket is paused.
func (b Bucket) setAside(scope blocking.Scope) (c blocking.Occupancy) {
	if b.Gauges.Paused.Load() != 0 {
		return c
	}
	behind, ownScope := b.LockQueue.Behind()
	for _, n := range behind {
		c.SetAside += n
	}
	if ownScope == scope {
		c.Behind = behind
	}
	return c
}

func (m *Monitor) censusOf(l bucket.Listing, r censusRequest) blocking.Occupancy {
	c := blocking.Occupancy{Waiting: l.Waiting, AtOwnLimit: l.AtOwnLimit}
	for _, listed := range l.Connections {
		info, found := m.Sessions.Look(listed.Session)
		conn := blocking.Connection{SPID: blocking.SPID(listed.SPID), InUse: found && info.BackendPID == listed.SPID, Held: listed.Held}
		switch {
		case !conn.InUse:
		case info.InactiveSince != 0:
			c.Inactive++
		default:
			c.Running++
		}
		if conn.InUse && slices.Contains(r.Named, conn.SPID) {
			conn.Client = m.clientOf(info)
			if info.ID != listed.Session { // a MARS branch, whose client may be active in another request
				conn.Client.InactiveSince = 0
			}
		}
		if r.Scope.Covers(listed.Address, listed.Database) {
			c.Connections = append(c.Connections, conn)
		} else if conn.InUse {
			c.Elsewhere++
		}
	}
	return c
}

func (m *Monitor) clientOf(i session.Info) *blocking.Client {
	var pins []string
	for _, p := range i.Pins {
		pins = append(pins, p.Reason)
	}
	c := &blocking.Client{
		Session: blocking.Session{User: i.User, Host: i.Host, App: i.App, Database: i.Database, Running: i.Phase != "idle", InTransaction: i.InTx},
		Node:    m.Sessions.Node, ID: uint64(i.ID), Address: i.Client, Pins: strings.Join(slices.Compact(pins), ", "), Wrote: i.TxWrote,
		NotReading: i.Wait.For == session.WaitReader, InactiveSince: i.InactiveSince,
	}
	if c.InactiveSince != 0 {
		c.Idle = i.Wait.Time
	}
	return c
}
