package main

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
	"time"

	"sluice.internal/sluice.git/scripts/load"
	"sluice.internal/sluice.git/scripts/rig"
)

// sessionCounter counts the buckets' sessions at their servers. watch runs until its context ends, and
// results is valid afterwards.
type sessionCounter interface {
	watch(ctx context.Context)
	results() (buckets []BucketCount, counts []Count, missed int, how string)
	close() error
}

func (t *trial) newSessionCounter() (sessionCounter, error) {
	if t.opts.dsn == "" {
		return newEventCounter(t), nil
	}
	return newPollingCounter(t)
}

// eventCounter records every connect, login and close of the embedded servers.
type eventCounter struct {
	t       *trial
	servers []*rig.Witness
	counts  []Count
}

// countEvery is the time between two entries of the time series.
const countEvery = 100 * time.Millisecond

func newEventCounter(t *trial) *eventCounter {
	w := &eventCounter{t: t}
	for i, s := range t.cluster.Servers {
		w.servers = append(w.servers, rig.NewWitness(s, i, t.record.Limit))
	}
	return w
}

func (w *eventCounter) watch(ctx context.Context) {
	next := time.Now()
	for on := true; on; {
		on = rig.Sleep(ctx, rig.LookEvery)
		var sessions []int
		for _, s := range w.servers {
			sessions = append(sessions, s.Look())
		}
		if now := time.Now(); !now.Before(next) {
			next = now.Add(countEvery)
			w.counts = append(w.counts, Count{w.t.now(), sessions})
		}
	}
}

func (w *eventCounter) results() (all []BucketCount, counts []Count, missed int, how string) {
	for i, s := range w.servers {
		b := BucketCount{Name: rig.BucketName(i), Peak: s.Meter.Peak, Sessions: s.Meter.Sessions}
		missed += s.Missed
		const gap = 200 * time.Millisecond
		for _, o := range rig.Merged(s.Meter.Over, gap) {
			if o.Certain() {
				b.Over++
			} else {
				b.Doubtful++
			}
		}
		all = append(all, b)
	}
	return all, w.counts, missed, "every connect, login and close of the embedded servers"
}

func (w *eventCounter) close() error { return nil }

// appName is the application name of the clients, which identifies their
// sessions on a SQL Server.
const appName = "scenarios"

// pollingCounter polls a SQL Server for its sessions.
type pollingCounter struct {
	t      *trial
	handle *sql.DB
	peaks  []int
	over   []int
	counts []Count
	failed int
}

func newPollingCounter(t *trial) (*pollingCounter, error) {
	own := t.opts.direct
	own.Params = map[string]string{}
	for k, v := range t.opts.direct.Params {
		own.Params[k] = v
	}
	own.Params["app name"] = appName + " witness"
	h, err := load.Open(own, rig.Database(0))
	if err != nil {
		return nil, err
	}
	h.SetMaxIdleConns(1)
	return &pollingCounter{t: t, handle: h, peaks: make([]int, t.fleet.buckets), over: make([]int, t.fleet.buckets)}, nil
}

func (w *pollingCounter) watch(ctx context.Context) {
	for rig.Sleep(ctx, countEvery) {
		sessions, err := w.countSessions(ctx)
		if err != nil {
			if ctx.Err() == nil {
				w.failed++
			}
			continue
		}
		w.counts = append(w.counts, Count{w.t.now(), sessions})
		for i, n := range sessions {
			w.peaks[i] = max(w.peaks[i], n)
			if n > w.t.record.Limit {
				w.over[i]++
			}
		}
	}
}

// countSessions counts the sessions in each bucket's database.
func (w *pollingCounter) countSessions(ctx context.Context) (sessions []int, err error) {
	rows, err := w.handle.QueryContext(ctx, "SELECT DB_NAME(database_id) FROM sys.dm_exec_sessions WHERE program_name = @p1", appName)
	if err != nil {
		return nil, fmt.Errorf("sessions of the server: %w", err)
	}
	defer rows.Close() //nolint:errcheck // rows.Err is checked
	sessions = make([]int, len(w.peaks))
	var databases []string
	for i := range w.peaks {
		databases = append(databases, rig.Database(i))
	}
	for rows.Next() {
		var name string
		if err := rows.Scan(&name); err != nil {
			return nil, err
		}
		if i := slices.Index(databases, name); i >= 0 {
			sessions[i]++
		}
	}
	return sessions, rows.Err()
}

func (w *pollingCounter) results() ([]BucketCount, []Count, int, string) {
	var all []BucketCount
	for i, n := range w.peaks {
		all = append(all, BucketCount{Name: rig.BucketName(i), Peak: n, Sessions: n, Over: w.over[i]})
	}
	return all, w.counts, w.failed, fmt.Sprintf("sys.dm_exec_sessions, every %v", countEvery)
}

func (w *pollingCounter) close() error { return w.handle.Close() }
