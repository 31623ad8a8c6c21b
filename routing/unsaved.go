package routing

import (
	"context"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/internal/sleep"
)

// A refusal or a confirmation takes effect even if the disk is full. Its save is then repeated, and reported until it
// succeeds.

// saveRetry is the time between attempts to repeat a failed save.
const saveRetry = time.Second

// saveFailure is the error of a file's last save, or nil.
type saveFailure struct{ atomic.Pointer[error] }

// record reports whether err is the first failure after a success.
func (f *saveFailure) record(err error) (first bool) {
	if err == nil {
		f.Store(nil)
		return false
	}
	return f.Swap(&err) == nil
}

func (f *saveFailure) isSet() bool { return f.Load() != nil }

// Unsaved describes the refusals and confirmations that a restart would lose.
func (l *Live) Unsaved() (problems []string) {
	if l.isReplaced() { // a restart would use the files of the serving process
		return nil
	}
	if err := l.refusalFailure.Load(); err != nil {
		problems = append(problems, "the outcome of a reload is not saved in limits.state_dir, so a restart could apply a refused change or undo a confirmed one: "+(*err).Error())
	}
	if err := l.keptFailure.Load(); err != nil {
		problems = append(problems, "the removals from buckets[].databases are not saved in limits.state_dir, so a restart could apply an unconfirmed one or undo a confirmed one: "+(*err).Error())
	}
	return problems
}

func (l *Live) isReplaced() bool { return l.o.Replaced != nil && l.o.Replaced() }

// saveRemovals is saveKept. Without a state directory, the file is only in the temporary one, which does not count.
func (l *Live) saveRemovals(t *Table) error {
	if err := saveKept(t); err != nil || len(t.kept) == 0 {
		return err
	}
	return l.o.NoStateDir
}

// retrySaves repeats the failed saves until ctx ends, and once more after that.
func (l *Live) retrySaves(ctx context.Context) {
	for ctx.Err() == nil {
		sleep.For(ctx, saveRetry)
		if len(l.Unsaved()) == 0 {
			continue
		}
		l.updating.lockInBackground(ctx)
		l.saveRefusal()
		if l.keptFailure.isSet() {
			l.keptFailure.record(l.saveRemovals(l.Table()))
		}
		l.updating.unlock()
	}
}
