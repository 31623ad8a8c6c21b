// Package habitsync keeps the namehabits.Table of all processes of a fleet equal. A process sends its table when it has
// learned a habit. It also compares digests at intervals, which repairs a lost message and fills the table of a new node.
//
// The entries have only hashes, and a false one costs only server logins. So the topic needs no trusted caller.
package habitsync

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"sluice.internal/sluice.git/actors/session/namehabits"
	"sluice.internal/sluice.git/cluster/fleet"
	"sluice.internal/sluice.git/internal/sleep"
)

// Topic is the topic of the call between processes.
const Topic = "names.v1"

const (
	// The pause between comparisons doubles up to maxPause, because a new process needs a moment to find the others.
	minPause, maxPause = 250 * time.Millisecond, 30 * time.Second
	callTimeout        = 2 * time.Second
	// maxClockError is how far in the future an entry may have been learned. A later one would never be dropped.
	maxClockError = 24 * time.Hour
)

// message is the request and the reply of a call. A reply has entries only if the digests differ.
type message struct {
	Digest  uint64             `json:"digest"`
	Entries []namehabits.Entry `json:"entries,omitempty"`
}

// Sync owns the table of a process.
type Sync struct {
	Table namehabits.Table

	callAll fleet.CallFunc
	learned chan struct{}
}

// New returns a Sync with an empty table.
func New(callAll fleet.CallFunc) *Sync {
	s := &Sync{callAll: callAll, learned: make(chan struct{}, 1)}
	s.Table.Learned = func() { sleep.Wake(s.learned) }
	return s
}

// Serve handles Topic.
func (s *Sync) Serve(_ context.Context, _ string, payload []byte) ([]byte, error) {
	digest, err := s.merge(payload)
	if err != nil {
		return nil, err
	}
	return s.encode(digest != s.Table.Digest()), nil
}

// Run exchanges habits until ctx ends.
func (s *Sync) Run(ctx context.Context) {
	for pause := minPause; ; pause = min(2*pause, maxPause) {
		select {
		case <-ctx.Done():
			return
		case <-s.learned:
			s.exchange(ctx, true)
			sleep.For(ctx, minPause) // a burst of habits is sent together
		case <-time.After(pause):
			s.Fetch(ctx)
		}
	}
}

// Fetch adds the habits of the other processes, including the one that this process replaces.
func (s *Sync) Fetch(ctx context.Context) { s.exchange(ctx, false) }

// exchange ignores failures. A process of an older release has nothing to add, and the next comparison reaches any other.
func (s *Sync) exchange(ctx context.Context, sendsEntries bool) {
	for _, r := range s.callAll.Within(ctx, callTimeout, Topic, s.encode(sendsEntries)) {
		if r.Err == nil && !r.Self {
			_, _ = s.merge(r.Reply)
		}
	}
}

func (s *Sync) encode(withEntries bool) []byte {
	m := message{Digest: s.Table.Digest()}
	if withEntries {
		m.Entries = s.Table.Entries()
	}
	payload, _ := json.Marshal(m) // encoding numbers cannot fail
	return payload
}

// merge adds the entries of a message, and returns its digest.
func (s *Sync) merge(payload []byte) (digest uint64, err error) {
	var m message
	if err := json.Unmarshal(payload, &m); err != nil {
		return 0, err
	}
	latest := time.Now().Add(maxClockError).Unix()
	if entries := slices.DeleteFunc(m.Entries, func(e namehabits.Entry) bool { return e.Learned > latest }); len(entries) > 0 {
		s.Table.Merge(entries)
	}
	return m.Digest, nil
}
