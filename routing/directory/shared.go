package directory

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"sluice.internal/sluice.git/configs"
)

// A node without a saved copy, such as a new pod, cannot tell which names have disappeared from its
// source. So it takes the mapping of another node. A fleet also keeps a copy in Redis, for when
// no node is left to ask. That copy may be outdated, so it never overrides or
// replaces the source.

const (
	// maxStoredBytes limits the compressed copy in Redis, so that transferring it does not delay
	// ledger calls. A million names of ordinary length need less than half of it.
	maxStoredBytes = 32 << 20
	maxSharedBytes = 2 * maxFileSize // after decompression
)

// Export encodes the names that are in effect, for another node.
func (s *State) Export() ([]byte, error) { return s.export(s.Mapping.summary(string(s.key), s.Read)) }

func (s *State) export(summary savedSummary) ([]byte, error) {
	var b bytes.Buffer
	w, err := gzip.NewWriterLevel(&b, gzip.BestSpeed)
	if err != nil {
		return nil, err
	}
	err = errors.Join(s.Mapping.encode(w, summary), w.Close())
	return b.Bytes(), err
}

// ShareInterval is the time between updates of the fleet's copy.
func (s *State) ShareInterval() time.Duration {
	if s == nil {
		return StoreInterval(0)
	}
	return StoreInterval(s.Mapping.Len() + s.Mapping.Missing())
}

// StoreInterval is the time between updates of a stored set of names. It grows with the set, so that the updates take a
// fixed share of CPU time.
func StoreInterval(names int) time.Duration {
	const least, perName = 2 * time.Second, 200 * time.Microsecond
	return max(least, time.Duration(names)*perName)
}

// Replacement returns the Export that should replace stored, the fleet's copy in Redis. next is nil if another node
// has just written that copy, or if the copy has the same names. current is true only in the latter case.
func (s *State) Replacement(stored []byte, now time.Time) (next []byte, current bool, err error) {
	var theirs savedSummary
	if r, err := gzip.NewReader(bytes.NewReader(stored)); err == nil {
		_ = json.NewDecoder(io.LimitReader(r, maxHeaderSize)).Decode(&theirs) // a damaged copy is replaced
	}
	if now.Sub(theirs.Read).Abs() < s.ShareInterval() {
		return nil, false, nil
	}
	ours := s.Mapping.summary(string(s.key), now)
	theirs.Read = now
	if theirs == ours {
		return nil, true, nil
	}
	if next, err = s.export(ours); len(next) > maxStoredBytes {
		return nil, false, fmt.Errorf("the compressed names exceed %d MiB", maxStoredBytes>>20)
	}
	return next, false, err
}

// Offer describes a node's mapping to a new node.
type Offer struct {
	Key      configs.DirectoryKey `json:"key"`
	Source   string               `json:"source"` // the source's fingerprint
	Read     time.Time            `json:"read"`
	Entries  int                  `json:"entries"`
	Missing  int                  `json:"missing"`
	Checksum uint32               `json:"checksum"`
}

// Offer describes the mapping of s.
func (s *State) Offer() Offer {
	summary := s.saved.summary
	if s.saved.mapping != s.Mapping {
		summary = s.Mapping.summary(s.id, s.Read)
	}
	return Offer{s.key, s.id, s.Read, summary.Entries, summary.Missing, summary.Checksum}
}

// SameNames reports whether two mappings are equal, and have no missing names.
func (o Offer) SameNames(other Offer) bool {
	return o.Entries == other.Entries && o.Checksum == other.Checksum && o.Missing+other.Missing == 0
}

// Copy is another node's mapping.
type Copy struct {
	Offer
	Data []byte // the other node's Export; nil if this node has read the same names
}

// IsNew reports whether s was read without a saved copy or an earlier mapping to compare it with.
func (s *State) IsNew() bool { return s != nil && s.noPreviousMapping }

// Adopt returns the state that this node would have if it had started with another node's mapping as its saved
// copy. s is nil if reading the source has failed. If the nodes have different sources, Adopt is like Inherit.
// After an error it returns s.
func (s *State) Adopt(ctx context.Context, c *configs.Config, peer *Copy) (*State, error) {
	saved := newState(c)
	if peer.Data == nil || peer.Source != saved.id {
		return s.Inherit(c, peer.Data)
	}
	var err error
	if saved.Mapping, saved.Read, err = decodeExport(peer.Data, saved.key); err != nil {
		return s, err
	}
	saved.unsaved = true
	if s != nil {
		saved.latest = s.latest
	}
	return saved.Next(ctx, c) // read the source again, or names just added on the other node would count as missing
}

// Inherit returns a state in which the names that export has and the source lacks keep their bucket, if they would
// otherwise reach another server. It returns s if s is nil or export is empty, and after an error.
func (s *State) Inherit(c *configs.Config, export []byte) (*State, error) {
	if s == nil || len(export) == 0 {
		return s, nil
	}
	previous, _, err := decodeExport(export, s.key)
	if err != nil {
		return s, err
	}
	next := *s
	next.Mapping, next.unsaved = new(*s.Mapping), true
	if err := next.Mapping.keepFrom(previous, c); err != nil {
		return s, err
	}
	return &next, nil
}

func decodeExport(export []byte, key configs.DirectoryKey) (*Mapping, time.Time, error) {
	r, err := gzip.NewReader(bytes.NewReader(export))
	if err != nil {
		return nil, time.Time{}, err
	}
	return decodeMapping(io.LimitReader(r, maxSharedBytes), string(key))
}
