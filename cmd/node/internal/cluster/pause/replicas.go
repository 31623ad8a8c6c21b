package pause

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	storeTimeout = 2 * time.Second
	// swapAttempts bounds the retries when other nodes write the store at the same time.
	swapAttempts = 20
)

var errContended = errors.New("other nodes keep changing the pauses")

// sharedStore keeps the pauses and the moves in separate stores, because release 0.3 reads the
// pauses and would drop anything else that was stored with them.
type sharedStore struct {
	pauses Store
	moves  Store // nil if only the node's file stores the moves

	mu sync.Mutex
	// The last value of the moves' store, so that an unchanged one is not decoded again.
	last    []byte
	decoded moves
}

// sync merges a record with the stored one, and stores and returns the result.
func (s *sharedStore) sync(ctx context.Context, r record) (record, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	for range swapAttempts {
		old, stored, err := s.load(ctx)
		if err != nil {
			return r, err
		}
		r = r.merge(stored)
		swapped := true
		// Write the moves before the pauses. Writing the pauses can drop old RESUME entries, so the
		// moves that those entries imply must already be stored.
		if s.moves != nil && r.moves.digest != stored.moves.digest {
			if swapped, err = s.moves.Swap(ctx, s.last, r.moves.encode()); swapped {
				s.last, s.decoded = r.moves.encode(), r.moves
			}
		}
		if swapped && !r.pauses.equal(stored.pauses) {
			swapped, err = s.pauses.Swap(ctx, old, r.pauses.encode())
		}
		if swapped || err != nil {
			return r, err
		}
	}
	return r, errContended
}

// load returns the stored record, and its pauses as they are encoded. mu must be held.
func (s *sharedStore) load(ctx context.Context) (pauses []byte, r record, err error) {
	if pauses, err = s.pauses.Load(ctx); err != nil {
		return nil, r, err
	}
	if r.pauses, err = decode(pauses); err != nil || s.moves == nil {
		return pauses, r, err
	}
	b, err := s.moves.Load(ctx)
	if err != nil {
		return nil, r, err
	}
	if !bytes.Equal(b, s.last) {
		m, err := decodeMoves(b)
		if err != nil {
			return nil, r, err
		}
		s.last, s.decoded = b, m
	}
	r.moves = s.decoded
	return pauses, r, nil
}

// localCopy saves the moves, and the active pauses of tenants, on the node's own disk. They then
// survive even if Redis loses its data while all nodes restart.
type localCopy struct {
	store   Store
	failure atomic.Pointer[string] // the error of the last save

	mu    sync.Mutex
	saved record
}

func (c *localCopy) load(ctx context.Context) (record, error) {
	b, err := c.store.Load(ctx)
	if err != nil {
		return record{}, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.saved, err = decodeRecord(b)
	return c.saved, err
}

// save writes the node's current record to disk, unless it is unchanged. If writing keeps failing,
// only the first call returns the error, so that it is logged once. c.failure has the latest error.
func (c *localCopy) save(ctx context.Context, latest func() record) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	r := latest()
	// Save only the active pauses of databases and users. Their end is remembered as a move. The end
	// of any other pause is eventually forgotten, so a node that returned after a long outage could
	// bring that pause back.
	r.pauses = slices.DeleteFunc(slices.Clone(r.pauses), func(e entry) bool { return e.Resumed || !isTenant(e.Pause) })
	if !r.equal(c.saved) {
		if _, err := c.store.Swap(ctx, nil, r.encode()); err != nil {
			if text := err.Error(); c.failure.Swap(&text) != nil {
				return nil
			}
			return err
		}
	}
	c.saved = r
	c.failure.Store(nil)
	return nil
}
