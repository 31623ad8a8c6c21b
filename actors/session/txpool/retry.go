package txpool

import (
	"errors"
	"math/rand/v2"
	"time"

	"sluice.internal/sluice.git/actors/session/txpool/serversession"
	"sluice.internal/sluice.git/actors/session/txpool/txstate"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/internal/retry"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
	"sluice.internal/sluice.git/internal/wait"
	"sluice.internal/sluice.git/tds"
)

// A request whose setup fails has not run, so it waits as in an outage, and tries again. The setup is a reset and
// the node's queries, or the login to a bucket to which the client moves. The request waits outside the bucket's
// queue and without a backend, unless it has state on that backend. Package retry sets the pace and the limit.

// failedSetups is the state of a request whose setup has failed.
type failedSetups struct {
	retry.Series
	count   int
	cause   error  // the latest failure, until the request has waited after it
	summary string // describes cause without client data
	own     bool   // the server has blamed the latest failure on the client's settings
}

// recordFailedSetup makes the request call awaitNextSetup before its next attempt.
func (r *request) recordFailedSetup(err error) {
	if r.waits.failed == nil {
		r.waits.failed = new(failedSetups)
	}
	f, m, now := r.waits.failed, r.client.conn.Bucket().Metrics, time.Now()
	f.count++
	f.cause = err
	f.summary = r.describeFailure(err)
	f.own = rejectsSettings(err)
	m.Setups.Failed(&f.Series, now)
	if f.own {
		f.Blame(now)
	}
	if f.Hopeless() {
		r.extension().End()
	}
	if f.count > 1 && !f.Isolated(now) && m.Pool != nil { // a single failure is normal for a connection that has just died
		m.Pool.ServerError.Set("failed to set up a connection: "+f.summary, now)
	}
}

// rejectsSettings reports whether the server has run a setup query, and objects to its statements. A refused login
// or reset and a lost connection say nothing about them.
func rejectsSettings(err error) bool {
	if errors.Is(err, serversession.ErrNotReset) || errors.Is(err, serversession.ErrEnded) {
		return false
	}
	if e, ok := errors.AsType[*tds.ServerError](err); ok {
		return !roundtrip.Transient(e)
	}
	return errors.Is(err, serversession.ErrSettingsRefused) || errors.Is(err, serversession.ErrNotEntered)
}

// describeFailure returns the server's error that has caused err, if there is one, without client data.
func (r *request) describeFailure(err error) string {
	if r.attempt.queryFailure.Err != nil {
		return r.attempt.queryFailure.Describe()
	}
	return roundtrip.Failure{Err: err}.Describe()
}

// recordSetupSuccess tells waiting requests that the server works. Call it after the response.
func (r *request) recordSetupSuccess(now time.Time) {
	if r.attempt.fresh && !r.response.summary.Failed {
		r.client.conn.Bucket().Metrics.Setups.Succeeded(r.waits.failed != nil, now)
	}
}

// awaitNextSetup waits until the request may try again after a failed setup. The first retry is immediate.
func (r *request) awaitNextSetup() error {
	c, f := r.client, r.waits.failed
	if f == nil || f.cause == nil {
		return nil
	}
	if f.count == 1 {
		f.cause = nil
		return nil
	}
	r.extension().NoteOutage()
	until := f.Began().Add(c.settings.QueueTimeout)
	if f.own && f.Hopeless() {
		until = f.Began()
	}
	err := r.wait(delay{
		reason: wait.ServerError, until: until, extends: true,
		over: func(paused bool) (bool, error) {
			return paused && c.conn.Bucket().Metrics.Setups.TakeTurn(time.Now()), nil
		},
		block: func(until time.Time, stop <-chan struct{}) error {
			pause := f.Pause(time.Now())
			signal(nil).await(min(pause-rand.N(pause/4), time.Until(until)), stop)
			return nil
		},
	})
	switch {
	case err == nil:
		f.cause = nil
	case errors.Is(err, errExpired):
		r.attempt.expiredInOutage = true
		e := c.conn.Error(refusal.BackendUnavailable, f.cause, "failed to set up a connection for this client: "+f.summary)
		e.Remedy = "Retry later. If other clients work, open a new connection."
		return e
	}
	return err
}

// repeatable wraps an error of the setup after which the backend is in sync, and the step can be repeated.
type repeatable struct{ error }

func (e repeatable) Unwrap() error { return e.error }

// keepsStateAfter reports whether the setup can be repeated on a backend that has state of the client. The failure
// must not have ended a transaction. If the server would not announce that, the next attempt asks first.
func (w preparation) keepsStateAfter(err error) bool {
	_, inSync := errors.AsType[repeatable](err)
	return inSync && w.c.machine.Kept() && !w.r.attempt.rolledBack
}

// repeatHere waits on the client's backend, and then repeats the setup.
func (w preparation) repeatHere(cause error) txstate.Decision {
	w.r.recordFailedSetup(cause)
	err := w.r.awaitNextSetup()
	if own, refused := errors.AsType[*refusal.Error](err); refused {
		return w.refuse(own)
	}
	if err != nil {
		return w.c.step(txstate.Event{Kind: txstate.EvReady, Interrupted: true})
	}
	return txstate.Decision{Act: txstate.ActPrepare}
}
