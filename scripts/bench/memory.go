package main

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"sluice.internal/sluice.git/scripts/internal/fetch"
	"sluice.internal/sluice.git/scripts/internal/loop"
)

const measureMemory = "memory of an idle session"

// memory measures a node's user-space memory per idle session. Each session has logged in, has run
// one statement, and holds a backend connection.
//
// Plain, TLS and MARS sessions are measured separately, each on a new node. If there is a baseline
// binary, it gets the same three measurements.
func (l *lab) memory(ctx context.Context, r *report, s sizes) error {
	for _, of := range []struct{ name, path string }{{"sluice", l.opts.sluice}, {"baseline", l.opts.baseline}} {
		for _, k := range []struct {
			name   string
			manner dialOptions
		}{{"", dialOptions{}}, {" tls", dialOptions{encrypt: true}}, {" mars", dialOptions{mars: true}}} {
			if of.path == "" {
				continue
			}
			name := of.name + k.name
			n, err := l.startSluice(ctx, "memory", of.path, nodeSettings{limit: s.sessions + 10})
			if err != nil {
				return err
			}
			log := login{l.opts.user, l.opts.password, fastDatabase}
			err = idleSessions(ctx, r, name, measuredProcess{n.address, n.debug, n.process.PID(), log, k.manner}, s.sessions)
			l.stop(n)
			if errors.Is(err, errNoMARS) {
				l.skipped["the memory of "+name] = err.Error()
			} else if err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
		}
	}
	return nil
}

// measuredProcess is a process whose sessions are measured.
type measuredProcess struct {
	address     string
	debug       string // base URL of the process's /debug/pprof
	pid         int
	login       login
	dialOptions dialOptions
}

// memoryUse is the user-space memory of a process, in bytes.
type memoryUse struct{ heap, stack, resident float64 }

// idleSessions opens count sessions and reports the memory per session.
func idleSessions(ctx context.Context, r *report, name string, s measuredProcess, count int) error {
	// Warm up, to exclude one-time allocations.
	warm, err := openSessions(ctx, s, 8)
	closeAll(warm)
	if err != nil {
		return err
	}
	before, err := s.settledMemory(ctx)
	if err != nil {
		return err
	}
	conns, err := openSessions(ctx, s, count)
	defer closeAll(conns)
	if err != nil {
		return err
	}
	// A session is idle once its client has been silent for a while, not in the
	// moment after its last response.
	if !loop.Sleep(ctx, idleDuration) {
		return context.Cause(ctx)
	}
	after, err := s.settledMemory(ctx)
	if err != nil {
		return err
	}
	each := func(after, before float64) float64 { return (after - before) / float64(count) }
	heap, stack := each(after.heap, before.heap), each(after.stack, before.stack)
	r.add(measureMemory, name, "sessions", "", float64(count))
	r.add(measureMemory, name, "heap+stack", "bytes", heap+stack)
	r.add(measureMemory, name, "heap", "bytes", heap)
	r.add(measureMemory, name, "stack", "bytes", stack)
	r.add(measureMemory, name, "resident", "bytes", each(after.resident, before.resident))
	return nil
}

// idleDuration is how long sessions have been silent when they are measured: a node releases memory
// a few seconds after its load ends.
const idleDuration = 10 * time.Second

// openSessions opens count sessions, several at a time, and runs a statement on
// each. It returns those that were opened even if one failed.
func openSessions(ctx context.Context, s measuredProcess, count int) ([]*conn, error) {
	opening, stop := context.WithCancel(ctx)
	defer stop()
	conns := make([]*conn, count)
	err := loop.Each(opening, count, connectClients, func(i int) (err error) {
		if conns[i], err = dialAs(ctx, s.address, s.login, s.dialOptions, idleReadSize); err == nil {
			_, err = conns[i].exec(selectOne)
		}
		if err != nil {
			stop()
		}
		return err
	})
	return slices.DeleteFunc(conns, func(c *conn) bool { return c == nil }), cmp.Or(err, ctx.Err())
}

// settledMemory collects garbage until two readings agree, at most ten times. Stacks and sync.Pools
// shrink over several collections.
func (s measuredProcess) settledMemory(ctx context.Context) (memoryUse, error) {
	var last memoryUse
	for range 10 {
		w, err := s.memoryAfterGC(ctx)
		if err != nil {
			return last, err
		}
		const same = 0.005
		near := func(a, b float64) bool { return a-b <= same*b && b-a <= same*b }
		if near(w.heap, last.heap) && near(w.stack, last.stack) {
			w.resident, err = residentBytes(s.pid)
			return w, err
		}
		last = w
	}
	resident, err := residentBytes(s.pid)
	last.resident = resident
	return last, err
}

// memoryAfterGC triggers a garbage collection in the process, and returns its memory use.
func (s measuredProcess) memoryAfterGC(ctx context.Context) (memoryUse, error) {
	page, err := fetch.Page(ctx, http.DefaultClient, s.debug+"/heap?gc=1&debug=1")
	if err != nil {
		return memoryUse{}, err
	}
	return parseMemStats(bytes.NewReader(page))
}

var errNoMemStats = errors.New("the heap profile says nothing of HeapInuse and Stack")

// parseMemStats reads the runtime's figures at the end of a heap profile in
// text form.
func parseMemStats(r io.Reader) (memoryUse, error) {
	w := memoryUse{heap: -1, stack: -1}
	lines := bufio.NewScanner(r)
	lines.Buffer(nil, 1<<20)
	for lines.Scan() {
		key, value, ok := strings.Cut(strings.TrimPrefix(lines.Text(), "# "), " = ")
		if !ok {
			continue
		}
		var to *float64
		switch key {
		case "HeapInuse":
			to = &w.heap
		case "Stack": // the value is "IN-USE / OBTAINED-FROM-OS"
			to = &w.stack
			value, _, _ = strings.Cut(value, " ")
		default:
			continue
		}
		var err error
		if *to, err = strconv.ParseFloat(value, 64); err != nil {
			return w, fmt.Errorf("%s: %w", key, err)
		}
	}
	if err := lines.Err(); err != nil {
		return w, err
	}
	if w.heap < 0 || w.stack < 0 {
		return w, errNoMemStats
	}
	return w, nil
}
