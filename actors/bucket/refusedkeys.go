package bucket

import (
	"errors"
	"maps"
	"time"

	"sluice.internal/sluice.git/backend"
	pacing "sluice.internal/sluice.git/internal/retry"
)

// A server can refuse logins with an error that is neither final nor known to mean an unavailable database, as a
// failing logon trigger or a database in transition does. A direct client would not log in again, so the request of a connected client waits.
// The cause may be one application name or host name, so only logins with the same pool key are held back.
// Clients that log in are not, and get the server's own response.

// waitsOutRefusals reports whether r waits after such an error. A request for a neutral connection does not,
// because its session then asks for a connection to its own database.
func (r *Request) waitsOutRefusals() bool {
	return r != nil && r.Trusted && !r.Background && r.LoginDatabase == ""
}

// isUnknownRefusal reports whether err is such an error.
func isUnknownRefusal(err error) bool {
	refused, ok := errors.AsType[*backend.LoginError](err)
	return ok && len(refused.Errors) > 0 && !refused.IsFinal() && outcomeOf(err, "") == loginDecided
}

// refusedKeys paces the logins of the pool keys that have got such an error. It has at most the keys of connected
// clients, because each entry needs a recent request.
type refusedKeys struct {
	byKey  map[backend.Key]*refusedKey
	logins *pacing.Group
}

type refusedKey struct {
	pacing.Series
	lastErr error
	retryAt time.Time
	probe   *Request // the request whose login is in progress or about to start
}

func newRefusedKeys() refusedKeys {
	return refusedKeys{byKey: map[backend.Key]*refusedKey{}, logins: new(pacing.Group)}
}

// of returns the entry that holds r back, or nil.
func (k *refusedKeys) of(r *Request) *refusedKey {
	if len(k.byKey) == 0 || !r.waitsOutRefusals() {
		return nil
	}
	return k.byKey[r.Key]
}

func (k *refusedKeys) mayDial(r *Request, now time.Time) bool {
	e := k.of(r)
	return e == nil || e.probe == r || !now.Before(e.retryAt) && !now.Before(k.logins.NextTurn())
}

// isolated reports whether the server refuses r's key, but has lately accepted other logins.
func (k *refusedKeys) isolated(r *Request, now time.Time) bool {
	e := k.of(r)
	return e != nil && e.Isolated(now)
}

// recordStart makes r's login the probe of its key. Another may follow if this one stalls or never starts.
func (k *refusedKeys) recordStart(r *Request, now time.Time) {
	if e := k.of(r); e != nil {
		k.logins.TakeTurn(now)
		e.probe = r
		e.retryAt = now.Add(pacing.MaxPause)
	}
}

func (k *refusedKeys) recordRefusal(r *Request, err error, now time.Time) {
	e := k.of(r)
	if e == nil {
		e = new(refusedKey)
		k.byKey[r.Key] = e
	}
	k.logins.Failed(&e.Series, now)
	e.lastErr = err
	e.probe = nil
	e.retryAt = now.Add(e.Pause(now))
}

// recordDecision ends the wait of r's key, because the server has accepted a login or given another reason.
func (k *refusedKeys) recordDecision(r *Request, err error, now time.Time) {
	fromClient := r != nil && !r.Background
	if len(k.byKey) == 0 || !fromClient || err != nil && !r.Trusted {
		return
	}
	if err == nil {
		k.logins.Succeeded(k.byKey[r.Key] != nil, now)
	}
	delete(k.byKey, r.Key)
}

// due returns when the next key may try again, or the zero time.
func (k *refusedKeys) due(now time.Time) (first time.Time) {
	if len(k.byKey) == 0 {
		return first
	}
	turn := k.logins.NextTurn()
	if turn.After(now) {
		return turn
	}
	for _, e := range k.byKey {
		if e.retryAt.After(now) && (first.IsZero() || e.retryAt.Before(first)) {
			first = e.retryAt
		}
	}
	return first
}

// expire drops the keys that have not tried again for long, although the others have left them turns.
func (k *refusedKeys) expire(now time.Time) {
	unusedFor := 10*pacing.MaxPause + time.Duration(len(k.byKey))*pacing.Interval
	maps.DeleteFunc(k.byKey, func(_ backend.Key, e *refusedKey) bool { return now.Sub(e.retryAt) > unusedFor })
}

// endHopelessWaits ends the extended waits for r's pool key, if its logins are hopeless and no open connection can
// serve it. r's login has just failed.
func (s *state) endHopelessWaits(r *Request) (out []effect) {
	e := s.reach.refused.of(r)
	if e == nil || !e.Hopeless() {
		return nil
	}
	for _, w := range s.pending {
		inExtendedWait := (w == r || w.queued) && !w.deadline.After(s.now)
		if !inExtendedWait || s.reach.refused.of(w) != e || s.conns.hasAtLeast(1, w) {
			continue
		}
		w.Extension.End()
		w.extendedTo = time.Time{}
		if w != r {
			out = append(out, s.refuse(w, e.lastErr)...)
		}
	}
	return out
}
