package routing

import (
	"context"
	"time"
	"weak"

	"sluice.internal/sluice.git/internal/register"
	"sluice.internal/sluice.git/internal/sleep"
	"sluice.internal/sluice.git/routing/directory"
)

// shareNames keeps the fleet's copy of the directory current until ctx ends.
func (l *Live) shareNames(ctx context.Context) {
	var shared weak.Pointer[directory.Mapping]
	for failing := false; ; {
		s := l.Table().Directory
		if s != nil && s.Err == nil {
			stored, err := storeNames(ctx, l.o.Names, s, s.Mapping != shared.Value(), time.Now())
			if stored {
				shared = weak.Make(s.Mapping)
			}
			if err != nil && !failing && ctx.Err() == nil {
				l.o.Log.Warn("failed to store the directory's names in Redis; new nodes may not detect removed names", "err", err)
			}
			failing = err != nil
		}
		if !sleep.For(ctx, s.ShareInterval()) {
			return
		}
	}
}

// storeNames writes the names if they have changed, or if the store has lost them. It reports
// whether the store now has the changed names.
func storeNames(ctx context.Context, store register.Value, s *directory.State, changed bool, now time.Time) (bool, error) {
	old, err := register.Load(ctx, store)
	if err != nil || len(old) > 0 && !changed {
		return false, err
	}
	next, current, err := s.Replacement(old, now)
	if err != nil || next == nil {
		return current, err
	}
	return register.Swap(ctx, store, old, next)
}
