// Package pins records why a client keeps its backend between requests, for operators and metrics.
// Package statement defines and detects those reasons.
package pins

import (
	"slices"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/analysis/statement"
)

// Info is a reason why a session keeps its backend.
type Info struct {
	Reason    string        `json:"reason"`
	Name      string        `json:"name,omitempty"`
	Statement string        `json:"statement,omitempty"` // the statement's first 60 characters, with literals replaced by ?
	For       time.Duration `json:"for_ns"`
	since     time.Time
}

// Metrics count pinned sessions and how long they were pinned, by reason. Any goroutine may
// call them.
type Metrics interface {
	Pinned(reason string)
	Unpinned(reason string, after time.Duration)
}

// List is one client's pins. It is safe for concurrent use, and its zero value is empty. Most
// clients have no pins, and then a List takes no lock and allocates nothing.
type List struct {
	current atomic.Pointer[Snapshot] // nil: no pins
}

// Snapshot is a List at one moment. It never changes.
type Snapshot struct {
	pins      []Info
	metrics   Metrics // the Metrics that counted pins; nil if they were not counted
	dedicated *Info   // why the client has a dedicated connection; nil: it has none
	tables    *tables // nil: no #tables are saved, and no save has failed
	closed    bool    // the List is closed, so pins stays empty
}

// Snapshots that lists share, so that a client without pins allocates none.
var (
	empty  = &Snapshot{}
	closed = &Snapshot{closed: true}
)

// Snapshot returns the current pins.
func (l *List) Snapshot() *Snapshot {
	if s := l.current.Load(); s != nil {
		return s
	}
	return empty
}

// Any reports whether the client is pinned. A dedicated connection does not count.
func (l *List) Any() bool { return l.Snapshot().Any() }

// update replaces the snapshot, and returns the old and the new one. change may run repeatedly.
func (l *List) update(change func(Snapshot) Snapshot) (was, is *Snapshot) {
	for {
		old := l.current.Load()
		if was = old; old == nil {
			was = empty
		}
		switch next := change(*was); {
		case next.Any() || next.dedicated != nil || next.tables != nil:
			is = new(Snapshot)
			*is = next
		case next.closed:
			is = closed
		default:
			is = empty
		}
		if l.current.CompareAndSwap(old, is) {
			return was, is
		}
	}
}

// Set replaces the pins. metrics counts the change; nil means the metrics of the previous call.
func (l *List) Set(pins []statement.Pin, metrics Metrics) {
	if slices.EqualFunc(l.Snapshot().pins, pins, func(i Info, p statement.Pin) bool { return i == infoOf(p) }) {
		return
	}
	var infos []Info
	for _, p := range pins {
		infos = append(infos, infoOf(p))
	}
	was, is := l.update(func(s Snapshot) Snapshot {
		if metrics != nil {
			s.metrics = metrics
		}
		if !s.closed {
			s.pins = infos
		}
		return s
	})
	if metrics == nil {
		metrics = was.metrics
	}
	count(metrics, was.pins, is.pins)
}

func infoOf(p statement.Pin) Info {
	return Info{Reason: p.Reason.String(), Name: publicName(p), Statement: p.Digest, since: p.Since}
}

// publicName returns a pin's name as operators may see it. The name of an application lock or of a
// context key is a literal or a parameter value, so it is replaced as in a statement.
func publicName(p statement.Pin) string {
	isValue := p.Reason == statement.AppLock || p.Reason == statement.SessionContext || p.Reason == statement.SessionContextReadOnly
	if isValue && p.Name != "" {
		return "?"
	}
	return p.Name
}

// Close ends all pins, and makes later calls of Set do nothing.
func (l *List) Close() {
	was, _ := l.update(func(s Snapshot) Snapshot {
		s.pins = nil
		s.tables = nil
		s.closed = true
		return s
	})
	countTables(was.tables, nil)
	count(was.metrics, was.pins, nil)
}

// BeginDedicated records why the client gets a dedicated connection. That shows as a pin until
// EndDedicated. metrics may be nil.
func (l *List) BeginDedicated(reason string, metrics Metrics) {
	pin := &Info{Reason: reason, since: time.Now()}
	l.update(func(s Snapshot) Snapshot {
		s.dedicated = pin
		return s
	})
	if metrics != nil {
		metrics.Pinned(reason)
	}
}

// EndDedicated records the end of the dedicated connection, if there is one. metrics may be nil.
func (l *List) EndDedicated(metrics Metrics) {
	was, _ := l.update(func(s Snapshot) Snapshot {
		s.dedicated = nil
		return s
	})
	if pin := was.dedicated; pin != nil && metrics != nil {
		metrics.Unpinned(pin.Reason, time.Since(pin.since))
	}
}

// count updates the metrics once for each pin reason that has ended or begun.
func count(m Metrics, was, is []Info) {
	if m == nil {
		return
	}
	has := func(list []Info, reason string) bool {
		return slices.ContainsFunc(list, func(p Info) bool { return p.Reason == reason })
	}
	for i, p := range was {
		if !has(was[:i], p.Reason) && !has(is, p.Reason) {
			m.Unpinned(p.Reason, time.Since(p.since))
		}
	}
	for i, p := range is {
		if !has(is[:i], p.Reason) && !has(was, p.Reason) {
			m.Pinned(p.Reason)
		}
	}
}

// Any reports whether there is a pin. A dedicated connection does not count.
func (s *Snapshot) Any() bool { return len(s.pins) > 0 }

// Pins returns the pins without their durations. The caller must not change them.
func (s *Snapshot) Pins() []Info { return s.pins }

// Dedicated returns why the client has a dedicated connection and for how long, or "" and 0.
func (s *Snapshot) Dedicated(now time.Time) (reason string, age time.Duration) {
	if s.dedicated == nil {
		return "", 0
	}
	return s.dedicated.Reason, now.Sub(s.dedicated.since)
}

// All returns the pins and the dedicated connection, with their durations.
func (s *Snapshot) All(now time.Time) []Info {
	all := slices.Clone(s.pins)
	if s.dedicated != nil {
		all = append(all, *s.dedicated)
	}
	for i := range all {
		all[i].For = now.Sub(all[i].since)
	}
	return all
}

// Oldest returns the age of the oldest pin, 0 if there is none.
func (s *Snapshot) Oldest(now time.Time) (age time.Duration) {
	for _, pin := range s.pins {
		age = max(age, now.Sub(pin.since))
	}
	return age
}
