package main

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode"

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
	// The requests that were canceled, and those that took over slowCall, by their text without numbers.
	canceled, long map[string]int
}

// blockedRequests shows which kinds of request Sluice has set aside, and which have kept their connections.
type blockedRequests struct{ canceled, long faults }

// noteBlocked counts a request if it was canceled or long.
func (l *requestLog) noteBlocked(text string, canceled bool, took time.Duration) {
	if !canceled && took <= slowCall {
		return
	}
	const maxLength = 60
	kind := strings.Map(func(r rune) rune {
		if unicode.IsDigit(r) || unicode.IsControl(r) {
			return -1
		}
		return r
	}, strings.Replace(text, selectFrom, "", 1))
	kind = kind[:min(len(kind), maxLength)]
	l.mu.Lock()
	defer l.mu.Unlock()
	if canceled {
		l.canceled[kind]++
	}
	if took > slowCall {
		l.long[kind]++
	}
}

func (l *requestLog) blockedRequests() (b blockedRequests) {
	if l == nil {
		return b
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	b.canceled.addErrors(l.canceled)
	b.long.addErrors(l.long)
	return b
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
	_, plain := cutCopyPrefix(sql)
	fromProgram := strings.Contains(plain, "FROM dbo.account") || strings.Contains(plain, "UPDATE dbo.accounts") || strings.Contains(plain, "EXEC sp_who")
	return s.log(ctx, sql, fromProgram, func() error { return s.legacySession.Run(ctx, sql, sink) })
}

func (s loggedSession) Execute(ctx context.Context, proc string, params []tsql.Param, sink tsql.Sink) error {
	fromProgram := !slices.Contains([]string{"sp_executesql", "sp_prepare", "sp_unprepare"}, proc)
	return s.log(ctx, proc, fromProgram, func() error { return s.legacySession.Execute(ctx, proc, params, sink) })
}

// log runs a request. Whatever its text, it is a program's if it returns accounts or ends an edit.
func (s loggedSession) log(ctx context.Context, text string, fromProgram bool, run func() error) error {
	began, rows, locks := time.Now(), s.accountRows, len(s.locked)
	err := run()
	s.engine.requests.noteBlocked(text, ctx.Err() != nil, time.Since(began))
	s.engine.requests.add(s.spid, serverRequest{
		began: began, ended: time.Now(), leftLocks: len(s.locked) > 0,
		fromProgram: fromProgram || s.accountRows > rows || len(s.locked) < locks,
	})
	return err
}
