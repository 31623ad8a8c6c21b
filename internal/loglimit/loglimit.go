// Package loglimit bounds how often a log repeats a message.
//
// Lines form a group if they have the same level, message, bucket and reason. In each window, a group
// may write maxPerGroup lines, of which maxIdentical may have the same text fields. When the window
// ends, the last omitted line of each group is written, with the number of the others. So a flood
// cannot hide another message, or the same message about another bucket.
package loglimit

import (
	"context"
	"hash/maphash"
	"log/slog"
	"slices"
	"sync"
	"time"
)

const (
	window       = time.Minute
	maxPerGroup  = 50
	maxIdentical = 5
	// maxGroups bounds the memory. Lines of further groups are written, because they may be rare.
	maxGroups = 4096

	// countKey is the field that counts omitted lines. A caller that omits lines itself may set it too.
	countKey = "others_before"
)

// Handler is a slog.Handler that omits repeats. It omits nothing while debug lines are enabled.
type Handler struct {
	next    slog.Handler
	counts  *counts
	records *records
	line    line // the fields from WithAttrs
}

// New returns a Handler that writes to next.
func New(next slog.Handler) *Handler {
	return &Handler{next: next, counts: &counts{seed: maphash.MakeSeed()}, records: newRecords(next)}
}

// Unlimited returns a logger like l that omits nothing. Use it for audit records, and for lines that
// an operator has asked for.
func Unlimited(l *slog.Logger) *slog.Logger {
	if h, ok := l.Handler().(*Handler); ok {
		return slog.New(h.next)
	}
	return l
}

// Enabled implements slog.Handler.
func (h *Handler) Enabled(ctx context.Context, l slog.Level) bool { return h.next.Enabled(ctx, l) }

// WithAttrs implements slog.Handler.
func (h *Handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	with := &Handler{h.next.WithAttrs(attrs), h.counts, h.records, h.line}
	for _, a := range attrs {
		with.line.add(a, h.counts.seed)
	}
	return with
}

// WithGroup implements slog.Handler.
func (h *Handler) WithGroup(name string) slog.Handler {
	return &Handler{h.next.WithGroup(name), h.counts, h.records, h.line}
}

// Handle implements slog.Handler.
func (h *Handler) Handle(ctx context.Context, r slog.Record) error {
	if !h.next.Enabled(ctx, slog.LevelDebug) {
		l := h.line
		l.level, l.message = r.Level, r.Message
		for a := range r.Attrs {
			l.add(a, h.counts.seed)
		}
		if !h.counts.admit(l, r, h.next) {
			return nil
		}
	}
	return h.next.Handle(ctx, r)
}

// Flush ends the window now, and reports the omitted lines. Call it before the process exits.
func (h *Handler) Flush() {
	h.counts.endWindow()
	h.records.reportDropped()
}

type groupKey struct {
	level                   slog.Level
	message, bucket, reason string
}

// line is the part of a record that decides whether it is a repeat.
type line struct {
	groupKey
	text   uint64 // hash of the strings and errors; numbers and times differ even between repeats
	others int64  // the value of countKey
}

func (l *line) add(a slog.Attr, seed maphash.Seed) {
	var text string
	switch a.Value.Kind() {
	case slog.KindString:
		text = a.Value.String()
	case slog.KindAny:
		if _, ok := a.Value.Any().(error); ok {
			text = a.Value.String()
		}
	case slog.KindInt64:
		if a.Key == countKey {
			l.others = a.Value.Int64()
		}
	}
	switch a.Key {
	case "bucket":
		l.bucket = text
	case "reason":
		l.reason = text
	}
	if text != "" {
		l.text = 31*l.text + maphash.String(seed, text)
	}
}

// group holds the counts of one groupKey in the current window.
type group struct {
	written []uint64 // line.text of each written line
	omitted int64
	last    slog.Record // the last omitted line
	handler slog.Handler
}

// counts is the current window, which begins with its first line.
type counts struct {
	seed maphash.Seed

	mu     sync.Mutex
	groups map[groupKey]*group // nil between windows
	timer  *time.Timer
}

// admit reports whether to write r now.
func (c *counts) admit(l line, r slog.Record, to slog.Handler) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.groups == nil {
		c.groups, c.timer = map[groupKey]*group{}, time.AfterFunc(window, c.endWindow)
	}
	g := c.groups[l.groupKey]
	if g == nil {
		if len(c.groups) >= maxGroups {
			return true
		}
		g = new(group)
		c.groups[l.groupKey] = g
	}
	identical := 0
	for _, text := range g.written {
		if text == l.text {
			identical++
		}
	}
	if identical < maxIdentical && len(g.written) < maxPerGroup {
		g.written = append(g.written, l.text)
		return true
	}
	g.omitted += 1 + l.others
	g.last, g.handler = r.Clone(), to
	return false
}

func (c *counts) endWindow() {
	var flooded []*group
	c.mu.Lock()
	for _, g := range c.groups {
		if g.omitted > 0 {
			flooded = append(flooded, g)
		}
	}
	if c.groups != nil {
		c.timer.Stop()
	}
	c.groups = nil
	c.mu.Unlock()
	slices.SortFunc(flooded, func(a, b *group) int { return a.last.Time.Compare(b.last.Time) })
	for _, g := range flooded {
		r := slog.NewRecord(g.last.Time, g.last.Level, g.last.Message, g.last.PC)
		for a := range g.last.Attrs {
			if a.Key != countKey {
				r.AddAttrs(a)
			}
		}
		r.AddAttrs(slog.Int64(countKey, g.omitted-1))
		_ = g.handler.Handle(context.Background(), r) // slog.Logger ignores this error too
	}
}
