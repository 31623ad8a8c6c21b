package storedcode

import "time"

// Queries that no client waits for get one share of a server's time: 1/checkPauseFactor of one core. All senders
// of such queries, on all nodes, divide it equally.

// RoutinePause returns how long one of several senders must pause after a query, to stay within its part of the
// share. It is at most the time within which a code change is to be noticed.
func RoutinePause(took time.Duration, sharers int) time.Duration {
	return min(checkPauseFactor*time.Duration(max(sharers, 1))*took, targetDelay)
}

func (l *Library) routinePause(took time.Duration) time.Duration {
	if l.Sharers == nil {
		return RoutinePause(took, 1)
	}
	return RoutinePause(took, l.Sharers())
}

// chargeCheck postpones the routine checks of all catalogs after a check of any of them.
func (l *Library) chargeCheck(begun time.Time, took time.Duration) {
	if end := begun.Add(l.routinePause(took)); end.After(l.rotation.pausedUntil) {
		l.rotation.pausedUntil = end
	}
}

// exceedsShare reports whether the next routine check of a catalog must wait for a later turn. It must not if any
// catalog would then miss targetDelay, although the queue advanced at the given rate from then on.
func (l *Library) exceedsShare(now time.Time, rate float64) bool {
	if !now.Before(l.rotation.pausedUntil) {
		return false
	}
	interval, turnAt := time.Duration(float64(time.Second)/rate), now
	for e := l.rotation.catalogs.Front(); e != nil; e = e.Next() {
		turnAt = turnAt.Add(interval)
		if t := &e.Value.(*catalog).turn; turnAt.Add(t.took).Sub(t.last) >= targetDelay {
			return false
		}
	}
	return true
}

// sharedRound returns how long the share makes one round of checks.
func (l *Library) sharedRound() time.Duration {
	var took time.Duration
	for e := l.rotation.catalogs.Front(); e != nil; e = e.Next() {
		took += e.Value.(*catalog).turn.took
	}
	return l.routinePause(took)
}
