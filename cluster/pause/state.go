// Package pause keeps the pauses that apply to all nodes of a fleet, and the record of moved tenants. It
// carries out PAUSE and RESUME by database, user, application and address. See DESIGN.md.
package pause

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"sluice.internal/sluice.git/actors/session"
)

// Limits on the number of entries in a state.
const (
	// MaxPauses is the number of pauses that can be in force at a time.
	MaxPauses = 256
	// maxResumed is how many ended pauses are remembered, for nodes that missed their end.
	maxResumed = 256
)

// entry is the latest command for one pause.
type entry struct {
	session.Pause
	// Serial orders the entries of one pause. It starts from the time in milliseconds, so that a later
	// command still wins if Redis has lost its data.
	Serial  int64     `json:"serial"`
	By      string    `json:"by"`
	At      time.Time `json:"at"`
	Resumed bool      `json:"resumed,omitempty"`
	// From is where the tenant was routed when it was paused, or "" if that is unknown.
	From string `json:"from,omitempty"`
	// Home is where the tenant has moved, if the pause has ended. Release 0.3 stores no server.
	session.Home
}

// move returns the move record that results from ending a tenant's pause.
func (e entry) move() move {
	return move{Pause: e.Pause, Home: e.Home, Version: e.Serial, By: e.By, At: e.At, Inherited: e.Bucket != "" && e.Server == ""}
}

// compareEntries is a total order in which the later command comes last. Of two concurrent
// commands, the pause wins.
func compareEntries(a, b entry) int {
	if a.Serial != b.Serial {
		return cmp.Compare(a.Serial, b.Serial)
	}
	return cmp.Or(compareBools(!a.Resumed, !b.Resumed), strings.Compare(string(a.Kind), string(b.Kind)),
		strings.Compare(a.Name, b.Name), strings.Compare(a.Bucket, b.Bucket), strings.Compare(a.By, b.By), a.At.Compare(b.At),
		strings.Compare(a.From, b.From), strings.Compare(a.Server, b.Server), strings.Compare(a.Left, b.Left))
}

// state has the latest command for each pause, oldest first. It is immutable. States can be merged
// in any order and any number of times, so every node can repair the store.
type state []entry

func (s state) find(p session.Pause) (entry, bool) {
	key := p.Key()
	if i := slices.IndexFunc(s, func(e entry) bool { return e.Key() == key }); i >= 0 {
		return s[i], true
	}
	return entry{}, false
}

// byKey indexes the entries by Pause.Key.
func (s state) byKey() map[session.Pause]entry {
	all := make(map[session.Pause]entry, len(s))
	for _, e := range s {
		all[e.Key()] = e
	}
	return all
}

// inForce reports whether a pause is in force.
func (s state) inForce(p session.Pause) bool {
	e, ok := s.find(p)
	return ok && !e.Resumed
}

// activeCount is the number of pauses that have not ended.
func (s state) activeCount() (n int) {
	for _, e := range s {
		if !e.Resumed {
			n++
		}
	}
	return n
}

func (s state) merge(other state) state {
	last := make(map[session.Pause]entry, max(len(s), len(other)))
	for _, e := range slices.Concat(s, other) {
		if old, ok := last[e.Key()]; !ok || compareEntries(old, e) < 0 {
			last[e.Key()] = e
		}
	}
	all := state(slices.SortedFunc(maps.Values(last), compareEntries))
	extra := len(all) - all.activeCount() - maxResumed
	return slices.DeleteFunc(all, func(e entry) bool {
		if !e.Resumed {
			return false
		}
		extra--
		return extra >= 0
	})
}

func (s state) equal(other state) bool {
	return slices.EqualFunc(s, other, func(a, b entry) bool { return compareEntries(a, b) == 0 })
}

func (s state) encode() []byte {
	b, _ := json.Marshal(s) // this type always marshals
	return b
}

func decode(b []byte) (state, error) {
	var s state
	if len(b) == 0 {
		return nil, nil
	}
	if err := json.Unmarshal(b, &s); err != nil {
		return nil, fmt.Errorf("the stored pauses are damaged: %w", err)
	}
	return state(nil).merge(s), nil
}
