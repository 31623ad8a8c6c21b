// Package namehabits records which applications have read a login value, such as HOST_NAME(), when their backend did
// not have it and could not be changed. Their clients then take that value in advance. It also records which
// applications need their saved #tables in advance.
//
// A habit is learned from a refused request, so one Table serves all buckets, and package habitsync copies it to the
// other processes. Habits only grow, so copies can be merged in any order.
package namehabits

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"unicode"

	"sluice.internal/sluice.git/analysis/statement"
)

// MaxGroups limits a Table. The habits that were learned first are dropped.
const MaxGroups = 4096

// Group identifies clients that probably run the same code. It is a hash, which is equal in all releases.
type Group uint64

// OfApplication returns the group of the clients with one login and application name.
func OfApplication(user, app string) Group { return Group(fnvOffset).add(user).add("\x00").add(app) }

// InUnreadableCode returns the group of an application's clients in all databases that have unreadable code. It omits
// the login, because each tenant may have its own.
func InUnreadableCode(app string) Group { return Group(fnvOffset).add("\x01").add(app) }

// WithTables returns the group for an application's Habit.Tables. It omits the login too, and the digits of the name, which
// may be a version or a process ID.
func WithTables(app string) Group {
	g := Group(fnvOffset).add("\x02")
	for part := range strings.FieldsFuncSeq(app, unicode.IsDigit) {
		g = g.add(part)
	}
	return g
}

// The parameters of FNV-1a. Package hash/fnv would allocate for each request.
const fnvOffset, fnvPrime = 14695981039346656037, 1099511628211

func (g Group) add(s string) Group {
	for i := range len(s) {
		g = (g ^ Group(s[i])) * fnvPrime
	}
	return g
}

// Habit says what the clients of a group take in advance.
type Habit struct {
	// Ahead are taken before a pin, and before a transaction can no longer be released.
	Ahead statement.LoginValues `json:"ahead"`
	// Always are taken for every transaction, because the release of one that had only read has failed.
	Always statement.LoginValues `json:"always,omitempty"`
	// Tables means that all saved #tables are restored before a transaction can no longer be released.
	Tables bool `json:"tables,omitempty"`
}

// Or returns the union of two habits.
func (h Habit) Or(o Habit) Habit {
	return Habit{h.Ahead | o.Ahead, h.Always | o.Always, h.Tables || o.Tables}
}

// Entry is the habit of a group. Its JSON form is exchanged between releases.
type Entry struct {
	Group Group `json:"group"`
	Habit
	Learned int64 `json:"learned"` // in Unix seconds
}

// Table holds the habits. The zero value is ready for concurrent use.
type Table struct {
	// Learned is called after Learn has added a habit. It may be nil, and must not block.
	Learned func()

	mu      sync.Mutex                      // serializes changes
	entries atomic.Pointer[map[Group]Entry] // replaced by each change, so that requests need no lock
}

func (t *Table) load() map[Group]Entry {
	if m := t.entries.Load(); m != nil {
		return *m
	}
	return nil
}

// Empty reports whether nothing has been learned.
func (t *Table) Empty() bool { return t.entries.Load() == nil }

// Of returns the habit of a group.
func (t *Table) Of(g Group) Habit { return t.load()[g].Habit }

// Learn records what this process has seen, and returns the group's former habit.
func (t *Table) Learn(e Entry) (known Habit) {
	if known = t.Of(e.Group); known.Or(e.Habit) == known {
		return known
	}
	if t.Merge([]Entry{e}) && t.Learned != nil {
		t.Learned()
	}
	return known
}

// Merge adds entries, and reports whether any habit is new.
func (t *Table) Merge(entries []Entry) (changed bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	next := map[Group]Entry{}
	maps.Copy(next, t.load())
	for _, e := range entries {
		known := next[e.Group]
		if merged := known.Or(e.Habit); merged != (Habit{}) {
			next[e.Group] = Entry{e.Group, merged, max(known.Learned, e.Learned)}
			changed = changed || merged != known.Habit
		}
	}
	if len(next) > MaxGroups {
		for _, e := range newestFirst(next)[MaxGroups:] {
			delete(next, e.Group)
		}
	}
	if len(next) > 0 {
		t.entries.Store(&next)
	}
	return changed
}

// Entries returns all habits, the newest first.
func (t *Table) Entries() []Entry { return newestFirst(t.load()) }

func newestFirst(entries map[Group]Entry) []Entry {
	return slices.SortedFunc(maps.Values(entries), func(a, b Entry) int {
		return cmp.Or(cmp.Compare(b.Learned, a.Learned), cmp.Compare(a.Group, b.Group))
	})
}

// Digest returns a number that is equal for tables with the same habits.
func (t *Table) Digest() (sum uint64) {
	for g, e := range t.load() {
		sum += uint64(g.add(string([]byte{byte(e.Ahead), byte(e.Always)})).add(strconv.FormatBool(e.Tables)))
	}
	return sum
}
