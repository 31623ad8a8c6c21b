package pause

import (
	"context"
	"time"
)

// Redis and the node's disk each keep the moves in two parts. The checkpoint has all moves up to some
// time. The journal has the moves since then. A command
// rewrites only the journal, so its cost does not depend on the number of earlier moves.

const (
	// maxJournal is the number of records above which a checkpoint is due.
	maxJournal = 1024
	// checkpointRetry is how long to wait after a checkpoint has failed. Each attempt may write all moves, and the
	// journal keeps them meanwhile.
	checkpointRetry = time.Minute
)

// backlog counts the records that a checkpoint lacks, and decides when to write the next one.
type backlog struct {
	limit int // maxJournal, except in tests
	count int
}

// skipsJournal reports whether a change goes straight to the checkpoint, because that is small, or
// the journal would be large.
func (b *backlog) skipsJournal(all, journal moves) bool {
	return all.count <= b.limit || journal.count > 2*b.limit
}

func (b *backlog) due() bool { return b.count > b.limit }

// checkpoint writes the checkpoints that are due.
func (p *Pauses) checkpoint(ctx context.Context) (ok bool) {
	ok = true
	for _, to := range []struct {
		name  string
		write func(context.Context, moves) error
	}{{"limits.state_dir", p.copy.writeCheckpoint}, {"Redis", p.store.writeCheckpoint}} {
		if err := to.write(ctx, p.snapshot().moves); err != nil {
			ok = false
			p.o.Log.Warn("failed to write a checkpoint of the record of moves", "to", to.name, "err", err)
		}
	}
	return ok
}
