package directory

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"sluice.internal/sluice.git/configs"
)

// A node without a saved copy, such as a new pod, cannot tell which names have disappeared from its
// source. So a fleet shares a copy. The copy may be outdated, so it never overrides or replaces the
// source.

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

// ShareInterval is the time between updates of the fleet's copy. It grows with the directory, so
// that the updates take a fixed share of CPU time.
func (s *State) ShareInterval() time.Duration {
	const least, perName = 2 * time.Second, 200 * time.Microsecond
	if s == nil {
		return least
	}
	return max(least, time.Duration(s.Mapping.Len()+s.Mapping.Missing())*perName)
}

// Replacement returns the export that should replace the fleet's stored one. It is nil if the stored
// one has the same names, which sets current, or if another node has just written it.
func (s *State) Replacement(stored []byte, now time.Time) (next []byte, current bool, err error) {
	var theirs savedSummary
	if r, err := gzip.NewReader(bytes.NewReader(stored)); err == nil {
		_ = json.NewDecoder(io.LimitReader(r, maxHeaderSize)).Decode(&theirs) // a damaged copy is replaced
	}
	if now.Sub(theirs.Read).Abs() < s.ShareInterval() {
		return nil, false, nil
	}
	ours := s.Mapping.summary(string(s.key), now)
	if theirs.Read = now; theirs == ours {
		return nil, true, nil
	}
	if next, err = s.export(ours); len(next) > maxStoredBytes {
		return nil, false, fmt.Errorf("the compressed names exceed %d MiB", maxStoredBytes>>20)
	}
	return next, false, err
}

// Inherit lets a node without a saved copy find the names that have disappeared from the source. It
// calls load to get another node's Export, and treats that as the previous mapping (see
// KeepMissing). Inherit does nothing if s already had a previous mapping. It modifies s, so call it
// before Commit.
func (s *State) Inherit(c *configs.Config, load func() ([]byte, error)) error {
	if s == nil || !s.noPreviousMapping {
		return nil
	}
	b, err := load()
	if err != nil || len(b) == 0 {
		return err
	}
	r, err := gzip.NewReader(bytes.NewReader(b))
	if err != nil {
		return err
	}
	previous, _, err := decodeMapping(io.LimitReader(r, maxSharedBytes), string(s.key))
	if err != nil {
		return err
	}
	return s.Mapping.keepFrom(previous, c)
}
