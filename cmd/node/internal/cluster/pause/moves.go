package pause

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"encoding/json"
	"fmt"
	"hash/fnv"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"sluice.internal/sluice.git/actors/session"
)

const (
	// MaxMoves is the number of tenants whose moves can be recorded.
	MaxMoves = 100_000

	movesFormat = 1
	// maxMovesSize bounds the encoded moves after decompression, in bytes.
	maxMovesSize = 256 << 20
)

// move records where a tenant (a database or user) lives, as of its last RESUME. A node that routes
// the tenant elsewhere quarantines it. The bucket is empty if the tenant has not moved, or an operator
// has cleared the record; nothing is quarantined then.
type move struct {
	session.Pause
	session.Home
	Version int64     `json:"version"` // the serial number of the RESUME that recorded the move
	By      string    `json:"by"`
	At      time.Time `json:"at"`
	// Inherited marks a move that a RESUME of release 0.3 has stored. That release stored the
	// bucket even if nothing had moved, and did not enforce it, so the bucket may be out of date.
	Inherited bool `json:"inherited,omitempty"`
}

// unsettled reports whether a move from release 0.3 (see Inherited) has been neither confirmed nor cleared.
func (m move) unsettled() bool { return m.Inherited && m.Bucket != "" }

// compareMoves orders two records of one tenant; the greater one wins a merge. The version decides
// first. A cleared record has the same version as the move that it clears, and wins only that tie. So
// it cannot override a later move, or end a later pause.
func compareMoves(a, b move) int {
	return cmp.Or(cmp.Compare(a.Version, b.Version), compareBools(!a.Inherited, !b.Inherited), compareBools(a.Bucket == "", b.Bucket == ""),
		strings.Compare(a.Bucket, b.Bucket), strings.Compare(a.Server, b.Server), strings.Compare(a.Name, b.Name), strings.Compare(a.By, b.By),
		strings.Compare(a.Left, b.Left)) // releases before 0.6 drop the field Left, so a copy that has it must win
}

func compareBools(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return 1
	}
	return -1
}

func (m move) hash() uint64 {
	h := fnv.New64a()
	_, _ = fmt.Fprintln(h, m.Version, m.Inherited, m.Kind, m.Name, m.Bucket, m.Server, m.By+m.Left) // writing to a hash never fails
	return h.Sum64()
}

// moves holds the latest record of each tenant. It is never changed in place, and the zero value is
// empty. Two values can be merged in any order and any number of times.
type moves struct {
	byTenant  map[session.Pause]move
	recorded  int    // number of records with a bucket
	inherited int    // number of records from release 0.3 that are neither confirmed nor cleared
	digest    uint64 // a hash of all records
	encoded   func() []byte
}

// home implements session.Homes.
func (s moves) home(tenant session.Pause) (session.Home, bool) {
	m := s.byTenant[tenant.Key()]
	return m.Home, m.Bucket != ""
}

func (s moves) merge(other moves) moves {
	switch {
	case s.digest == other.digest:
		return s
	case len(s.byTenant) == 0:
		return other
	}
	return s.with(slices.Collect(maps.Values(other.byTenant))...)
}

// with returns s merged with the given moves. For each tenant, the newer record wins.
func (s moves) with(news ...move) moves {
	changed := false
	for _, m := range news {
		key := m.Key()
		if old, ok := s.byTenant[key]; ok && compareMoves(old, m) >= 0 {
			continue
		}
		if !changed {
			all := make(map[session.Pause]move, len(s.byTenant)+len(news))
			maps.Copy(all, s.byTenant)
			s.byTenant, changed = all, true
		}
		s.remove(key)
		s.byTenant[key], s.digest = m, s.digest+m.hash()
		if m.Bucket != "" {
			s.recorded++
		}
		if m.unsettled() {
			s.inherited++
		}
	}
	if changed {
		s.trim()
		s.encoded = sync.OnceValue(s.compress)
	}
	return s
}

func (s *moves) remove(key session.Pause) {
	if old, ok := s.byTenant[key]; ok {
		delete(s.byTenant, key)
		if s.digest -= old.hash(); old.Bucket != "" {
			s.recorded--
		}
		if old.unsettled() {
			s.inherited--
		}
	}
}

// trim drops the oldest records without a bucket while there are too many. It never drops a record
// that has a bucket.
func (s *moves) trim() {
	if len(s.byTenant) <= MaxMoves {
		return
	}
	for _, m := range s.sorted() {
		if m.Bucket == "" && len(s.byTenant) > MaxMoves {
			s.remove(m.Key())
		}
	}
}

// sorted returns the records, oldest first.
func (s moves) sorted() []move {
	return slices.SortedFunc(maps.Values(s.byTenant), func(a, b move) int {
		if a.Version != b.Version {
			return cmp.Compare(a.Version, b.Version)
		}
		return cmp.Or(strings.Compare(a.Name, b.Name), strings.Compare(string(a.Kind), string(b.Kind)))
	})
}

// storedMoves is the encoding of moves: JSON, compressed with gzip.
type storedMoves struct {
	Format int    `json:"format"`
	Moves  []move `json:"moves"`
}

func (s moves) encode() []byte {
	if s.encoded == nil {
		return nil
	}
	return s.encoded()
}

func (s moves) compress() []byte {
	var b bytes.Buffer
	// None of these can fail: the compression level is valid, and the output goes to memory.
	w, _ := gzip.NewWriterLevel(&b, gzip.BestSpeed)
	_ = json.NewEncoder(w).Encode(storedMoves{movesFormat, s.sorted()})
	_ = w.Close()
	return b.Bytes()
}

func decodeMoves(b []byte) (moves, error) {
	if len(b) == 0 {
		return moves{}, nil
	}
	var text []byte
	var stored storedMoves
	r, err := gzip.NewReader(bytes.NewReader(b))
	if err == nil {
		text, err = io.ReadAll(io.LimitReader(r, maxMovesSize)) // read to the end, so that the checksum is verified
	}
	if err == nil {
		err = json.Unmarshal(text, &stored)
	}
	if err != nil {
		return moves{}, fmt.Errorf("the stored moves are damaged: %w", err)
	}
	if stored.Format != movesFormat {
		return moves{}, fmt.Errorf("the stored moves have format %d, but this version reads only format %d", stored.Format, movesFormat)
	}
	return moves{}.with(stored.Moves...), nil
}
