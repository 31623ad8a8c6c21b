package pause

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"

	"sluice.internal/sluice.git/internal/register"
)

// pauseList saves the pauses of applications and addresses, which the node's saved record (localCopy) omits. Their
// ends are eventually forgotten, so the list is merged only once the node knows what the fleet remembers.
type pauseList struct {
	store register.Value // nil on a standalone node, which keeps all pauses

	mu       sync.Mutex
	restored bool  // the list from before the restart has been read
	saved    state // the content of the store

	failure atomic.Pointer[string] // the error of the last write
}

// restore returns the entries from before the restart that the fleet may have lost. Only its first call returns any.
// It drops a pause whose end the fleet may have forgotten.
func (l *pauseList) restore(ctx context.Context, log *slog.Logger, fleet state) (lost state) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.store == nil || l.restored {
		return nil
	}
	l.restored = true
	before, err := loadRecord(ctx, l.store)
	if err != nil {
		log.Warn("failed to read the list of pauses from before the restart", "err", err)
	}
	l.saved = before.pauses
	for _, e := range before.pauses {
		if _, known := fleet.find(e.Pause); known || e.Resumed || !fleet.mayHaveForgotten(e.Serial) {
			lost = append(lost, e)
		} else {
			log.Warn("pause dropped in a restart; run PAUSE again if it is still needed", "kind", e.Kind, "name", e.Name, "by", e.By, "since", e.At)
		}
	}
	return lost
}

// mayHaveForgotten reports whether s may have dropped the end of a pause with the given serial number.
func (s state) mayHaveForgotten(serial int64) bool {
	oldest := slices.IndexFunc(s, func(e entry) bool { return e.Resumed })
	return len(s)-s.activeCount() >= maxResumed && s[oldest].Serial > serial
}

// update saves the pauses of applications and addresses, and their ends. It does nothing before restore.
func (l *pauseList) update(ctx context.Context, log *slog.Logger, latest func() record) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.restored {
		return
	}
	listed := slices.DeleteFunc(slices.Clone(latest().pauses), func(e entry) bool { return isTenant(e.Pause) })
	if listed.equal(l.saved) {
		l.failure.Store(nil)
		return
	}
	_, err := l.store.Swap(ctx, nil, record{pauses: listed}.encode())
	if err == nil {
		l.saved = listed
		l.failure.Store(nil)
	} else if l.failure.Swap(new(err.Error())) == nil {
		log.Warn("failed to save the list of pauses in limits.state_dir", "err", err)
	}
}
