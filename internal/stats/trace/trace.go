// Package trace buffers the activity of selected clients, until an operator fetches it. Clients
// never wait for a reader: a full buffer drops lines, and counts them.
package trace

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"
)

const (
	maxTraces = 8
	maxLines  = 5000 // lines per trace between two fetches
	// expiry is how long a trace lasts without a fetch.
	expiry = 30 * time.Second
)

// Client identifies the client that a Line is about.
type Client struct {
	ID                                                    uint64
	Bucket, Database, User, UserAlias, App, Host, Address string
}

// Line is one event. No field may contain literals, parameters, rows or a server's messages.
type Line struct {
	Client
	At             time.Time
	Event          string // request, release, disconnect or error
	SPID           uint16 // 0 if no server connection was used
	Statement      string // the normalized statement
	Waited, Served time.Duration
	Rows           uint64
	Error          int32
	Batches        string // batches that the node itself sent
	WaitReason     string // why the request waited; "" if it did not
	Reason         string // why the connection was kept or released, or the cause of the error
}

// Hub has the traces of a node. Its zero value is ready, and it is safe for concurrent use.
type Hub struct {
	on atomic.Bool

	mu     sync.RWMutex
	traces map[string]*buffer
}

type buffer struct {
	matches func(*Line) bool
	expires *time.Timer

	mu    sync.Mutex // guards batch, because writers hold only the Hub's read lock
	batch Batch
}

// Batch holds the lines that a trace has collected since the last fetch.
type Batch struct {
	Started bool // the fetch has started the trace
	Lines   []Line
	Lost    int // number of later lines dropped because the buffer was full
}

// On reports whether any trace is running. Callers check it before they build a Line.
func (h *Hub) On() bool { return h.on.Load() }

// Add gives a line to the traces that it matches.
func (h *Hub) Add(l Line) {
	h.mu.RLock()
	defer h.mu.RUnlock()
	for _, b := range h.traces {
		if b.matches(&l) {
			b.add(&l)
		}
	}
}

func (b *buffer) add(l *Line) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.batch.Lines) < maxLines {
		b.batch.Lines = append(b.batch.Lines, *l)
	} else {
		b.batch.Lost++
	}
}

// Fetch empties a trace's buffer and sets its filter. It starts the trace if necessary.
func (h *Hub) Fetch(name string, matches func(*Line) bool) (Batch, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if b := h.traces[name]; b != nil {
		collected := b.batch
		b.batch, b.matches = Batch{}, matches
		b.expires.Reset(expiry)
		return collected, nil
	}
	if len(h.traces) == maxTraces {
		return Batch{}, fmt.Errorf("%d traces are already running; an abandoned one ends after %v", maxTraces, expiry)
	}
	if h.traces == nil {
		h.traces = map[string]*buffer{}
	}
	h.traces[name] = &buffer{matches: matches, expires: time.AfterFunc(expiry, func() { h.Stop(name) })}
	h.on.Store(true)
	return Batch{Started: true}, nil
}

// Stop ends a trace, and returns its last lines. ok is false if it was not running.
func (h *Hub) Stop(name string) (last Batch, ok bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	b := h.traces[name]
	if b == nil {
		return last, false
	}
	b.expires.Stop()
	delete(h.traces, name)
	h.on.Store(len(h.traces) > 0)
	return b.batch, true
}
