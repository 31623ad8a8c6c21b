package pause

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"sluice.internal/sluice.git/internal/register"
)

// localCopy saves the moves, and the active pauses of tenants, on the node's own disk. They then
// survive even if Redis loses its data while all nodes restart.
//
// Both files have the pauses of the time when they were written. One that has ended since does not
// return, because its end is recorded as a move.
type localCopy struct {
	checkpoint, journal register.Value
	failure             atomic.Pointer[string] // the error of the last save

	mu           sync.Mutex
	saved        record // the content of both files
	checkpointed moves
	backlog      backlog
}

// load returns what the files contain. It returns the content of one file even if the other is damaged.
func (c *localCopy) load(ctx context.Context) (record, error) {
	older, checkpointErr := loadRecord(ctx, c.checkpoint)
	newer, journalErr := loadRecord(ctx, c.journal)
	c.mu.Lock()
	defer c.mu.Unlock()
	all := record{}.merge(older).merge(newer)
	c.saved, c.checkpointed = all.savedPart(), older.moves
	c.backlog.count = all.moves.newerThan(older.moves).count
	return c.saved, errors.Join(checkpointErr, journalErr)
}

// savedPart keeps only the active pauses of databases and users. Their end is remembered as a move. The
// end of any other pause is eventually forgotten, so a node that returned after a long outage could
// bring that pause back.
func (r record) savedPart() record {
	r.pauses = slices.DeleteFunc(slices.Clone(r.pauses), func(e entry) bool { return e.Resumed || !isTenant(e.Pause) })
	return r
}

// save writes the node's current record to disk, unless it is unchanged. If writing keeps failing,
// only the first call returns the error, so that it is logged once. c.failure has the latest error.
func (c *localCopy) save(ctx context.Context, latest func() record) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if r := latest().savedPart(); !r.equal(c.saved) {
		var err error
		if journal := r.moves.newerThan(c.checkpointed); c.backlog.skipsJournal(r.moves, journal) {
			err = c.replaceCheckpoint(ctx, r)
		} else if _, err = c.journal.Swap(ctx, nil, record{r.pauses, journal}.encode()); err == nil {
			c.backlog.count = journal.count
		}
		if err != nil {
			if text := err.Error(); c.failure.Swap(&text) != nil {
				return nil
			}
			return err
		}
		c.saved = r
	}
	c.failure.Store(nil)
	return nil
}

// writeCheckpoint adds the node's moves to the checkpoint, if that is due.
func (c *localCopy) writeCheckpoint(ctx context.Context, all moves) error {
	c.mu.Lock()
	due := c.backlog.due()
	c.mu.Unlock()
	if !due {
		return nil
	}
	all.encode() // this is slow, so commands must not wait for it
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.replaceCheckpoint(ctx, record{c.saved.pauses, all.merge(c.checkpointed)})
}

// replaceCheckpoint needs mu to be held.
func (c *localCopy) replaceCheckpoint(ctx context.Context, r record) error {
	_, err := c.checkpoint.Swap(ctx, nil, r.encode())
	if err == nil {
		c.checkpointed = r.moves
		c.backlog.count = c.saved.moves.newerThan(r.moves).count
	}
	return err
}
