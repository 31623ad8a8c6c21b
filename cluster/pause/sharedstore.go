package pause

import (
	"bytes"
	"context"
	"errors"
	"sync"
	"time"

	"sluice.internal/sluice.git/internal/register"
)

const (
	storeTimeout = 2 * time.Second
	// swapAttempts bounds the retries when other nodes write the store at the same time.
	swapAttempts = 20
)

var errContended = errors.New("other nodes keep changing the pauses")

// sharedValue is a register with the value that was last read or written.
type sharedValue struct {
	store register.Value
	last  []byte
}

// load returns the stored value, and whether it differs from last.
func (v *sharedValue) load(ctx context.Context) (b []byte, changed bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	if b, err = v.store.Load(ctx); err != nil {
		return nil, false, err
	}
	changed = !bytes.Equal(b, v.last)
	if !changed {
		v.last = b // keep the store's slice: comparing a slice with itself takes constant time
	}
	return b, changed, nil
}

// swap replaces the stored value, unless it differs from last.
func (v *sharedValue) swap(ctx context.Context, next []byte) (swapped bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	if swapped, err = v.store.Swap(ctx, v.last, next); swapped {
		v.last = next
	}
	return swapped, err
}

// sharedMoves is a sharedValue of moves. An unchanged value is not decoded again.
type sharedMoves struct {
	sharedValue
	moves moves
}

func (v *sharedMoves) refresh(ctx context.Context, known ...moves) (changed bool, err error) {
	b, changed, err := v.load(ctx)
	if !changed {
		return false, err
	}
	m, err := decodeMoves(b, known...)
	if err == nil {
		v.last, v.moves = b, m
	}
	return err == nil, err
}

func (v *sharedMoves) replace(ctx context.Context, m moves) (swapped bool, err error) {
	if swapped, err = v.swap(ctx, m.encode()); swapped {
		v.moves = m
	}
	return swapped, err
}

// sharedStore keeps the pauses and the moves in separate stores.
type sharedStore struct {
	mu                  sync.Mutex
	pauses              sharedValue
	state               state       // pauses.last, decoded
	checkpoint, journal sharedMoves // their stores are nil on a standalone node, which keeps the moves only in its files
	moves               moves       // the checkpoint merged with the journal
	backlog             backlog
}

// sync merges a record with the stored one, and stores and returns the result.
func (s *sharedStore) sync(ctx context.Context, r record) (record, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for range swapAttempts {
		stored, err := s.load(ctx, r.moves)
		if err != nil {
			return r, err
		}
		r = r.merge(stored)
		swapped := true
		// Write the moves before the pauses. Writing the pauses can drop old RESUME entries, so the
		// moves that those entries imply must already be stored.
		if s.checkpoint.store != nil && r.moves.digest != stored.moves.digest {
			if journal := r.moves.newerThan(s.checkpoint.moves); s.backlog.skipsJournal(r.moves, journal) {
				swapped, err = s.checkpoint.replace(ctx, r.moves)
			} else {
				swapped, err = s.journal.replace(ctx, journal)
			}
			if swapped {
				s.setMoves(r.moves)
			}
		}
		if swapped && !r.pauses.equal(stored.pauses) {
			if swapped, err = s.pauses.swap(ctx, r.pauses.encode()); swapped {
				s.state = r.pauses
			}
		}
		if swapped || err != nil {
			return r, err
		}
	}
	return r, errContended
}

// load returns the stored record. A move is stored first with the pauses, then in the journal, and finally in the
// checkpoint. load reads them in that order, so it cannot miss a move. mu must be held.
func (s *sharedStore) load(ctx context.Context, own moves) (r record, err error) {
	b, changed, err := s.pauses.load(ctx)
	if changed {
		if r.pauses, err = decode(b); err == nil {
			s.pauses.last, s.state = b, r.pauses
		}
	}
	r.pauses = s.state
	if err != nil || s.checkpoint.store == nil {
		return r, err
	}
	for _, part := range []*sharedMoves{&s.journal, &s.checkpoint} {
		changed, err := part.refresh(ctx, own, s.moves)
		if err != nil {
			return r, err
		}
		if changed {
			s.setMoves(s.checkpoint.moves.merge(s.journal.moves))
		}
	}
	r.moves = s.moves
	return r, nil
}

func (s *sharedStore) setMoves(all moves) {
	s.moves = all
	s.backlog.count = all.newerThan(s.checkpoint.moves).count
}

// writeCheckpoint adds the node's moves to the checkpoint, if that is due. The journal shrinks when it
// is next written.
func (s *sharedStore) writeCheckpoint(ctx context.Context, all moves) error {
	s.mu.Lock()
	due := s.backlog.due()
	all = all.merge(s.moves)
	s.mu.Unlock()
	if !due {
		return nil
	}
	all.encode() // encode before locking: this is slow, and commands must not wait for it
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, err := s.load(ctx, all); err != nil || !s.backlog.due() { // another node may have just written it
		return err
	}
	_, err := s.checkpoint.replace(ctx, all.merge(s.checkpoint.moves))
	s.setMoves(s.checkpoint.moves.merge(s.journal.moves))
	return err
}
