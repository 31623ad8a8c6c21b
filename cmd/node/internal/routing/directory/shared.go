package directory

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"time"

	"sluice.internal/sluice.git/configs"
)

// A node without a saved copy, such as a new pod, cannot tell which names have disappeared from its
// source. So a fleet shares a copy. The copy may be outdated, so it never overrides or replaces the
// source.

// Size limits of the shared copy, so that transferring it does not delay ledger
// calls to the same Redis.
const (
	maxSharedNames = 250_000
	maxSharedBytes = 256 << 20 // after decompression
)

// Export encodes the names that are in effect, for another node to load with Inherit.
func (s *State) Export() ([]byte, error) {
	if s.Mapping.Len()+s.Mapping.Missing() > maxSharedNames {
		return nil, fmt.Errorf("the directory has more than %d names", maxSharedNames)
	}
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	err := errors.Join(s.Mapping.encode(w, string(s.key), time.Time{}), w.Close())
	return b.Bytes(), err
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
