package main

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"sluice.internal/sluice.git/sandbox/tsql"
)

// A serverRequest is a batch or call, as the server's engine saw it.
type serverRequest struct {
	began, ended time.Time
	fromProgram  bool // otherwise Sluice itself sent it
	leftLocks    bool
}

// distance returns how long before or after the request t is.
func (r serverRequest) distance(t time.Time) time.Duration {
	return max(r.began.Sub(t), t.Sub(r.ended), 0)
}

// A requestLog holds the requests of each server connection in order. It is safe for concurrent use.
type requestLog struct {
	linkDelay time.Duration // the mean time between the server and a node

	mu     sync.Mutex
	bySPID map[int][]serverRequest
}

func (l *requestLog) add(spid int, r serverRequest) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.bySPID[spid] = append(l.bySPID[spid], r)
}

// around returns a connection's last request that began before t, and the request that is nearest to t.
func (l *requestLog) around(spid int, t time.Time) (last, nearest serverRequest) {
	l.mu.Lock()
	defer l.mu.Unlock()
	all := l.bySPID[spid]
	next, _ := slices.BinarySearchFunc(all, t, func(r serverRequest, t time.Time) int { return r.began.Compare(t) })
	if next > 0 {
		last = all[next-1]
	}
	if next < len(all) && all[next].distance(t) < last.distance(t) {
		return last, all[next]
	}
	return last, last
}

// A loggedSession adds its requests to the engine's log.
type loggedSession struct {
	*legacySession
	spid int
}

func (s loggedSession) Run(ctx context.Context, sql string, sink tsql.Sink) error {
	fromProgram := strings.Contains(sql, "FROM dbo.account") || strings.Contains(sql, "UPDATE dbo.accounts") || strings.Contains(sql, "EXEC sp_who")
	return s.log(fromProgram, func() error { return s.legacySession.Run(ctx, sql, sink) })
}

func (s loggedSession) Execute(ctx context.Context, proc string, params []tsql.Param, sink tsql.Sink) error {
	fromProgram := !slices.Contains([]string{"sp_executesql", "sp_prepare", "sp_unprepare"}, proc)
	return s.log(fromProgram, func() error { return s.legacySession.Execute(ctx, proc, params, sink) })
}

// log runs a request. Whatever its text, it is a program's if it returns accounts or ends an edit.
func (s loggedSession) log(fromProgram bool, run func() error) error {
	began, rows, locks := time.Now(), s.accountRows, len(s.locked)
	err := run()
	s.engine.requests.add(s.spid, serverRequest{
		began: began, ended: time.Now(), leftLocks: len(s.locked) > 0,
		fromProgram: fromProgram || s.accountRows > rows || len(s.locked) < locks,
	})
	return err
}
