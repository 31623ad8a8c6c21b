package txpool

import (
	"errors"
	"time"

	"sluice.internal/sluice.git/actors/session/internal/unserved"
	"sluice.internal/sluice.git/internal/wait"
	"sluice.internal/sluice.git/tds"
)

// A request that must not fail keeps waiting beyond queue_timeout. That is an "extended wait".

// extension returns the state of the request's extended wait, updated with its latest analysis. Each
// stage of the wait (admission, pause, lookup, queue) takes its deadline from this state.
func (r *request) extension() *wait.Extension {
	c, e := r.client, &r.run.extension
	if e.Since.IsZero() {
		e.Since = r.msg.start
		e.Limit = c.settings.ExtensionLimit
		e.Client = c.conn
	}
	e.Scope = unserved.Scope(r.unservedRequest(r.verdictSoFar()))
	return e
}

// nextInheritsExtension reports whether the client's next request continues this one's extended wait. Some
// drivers send one statement as two requests: if the prepare has waited through an outage, the execution
// must not time out in the queue that has built up during the outage.
func (r *request) nextInheritsExtension() bool {
	call := r.rpc.First.Proc
	return r.run.extension.Active() && r.analysis.needsHandlePlan && (call == tds.ProcPrepare || call == tds.ProcCursorPrepare)
}

// mayKeepWaiting reports whether the request has time left in an extended wait.
func (r *request) mayKeepWaiting() bool {
	now := time.Now()
	return now.Before(r.extension().Deadline(now, 0))
}

// keepsWaitingAfter reports whether the request keeps waiting although a stage has refused it with err. A stage can
// refuse a request without knowing that its wait is extended: admission runs before the analysis, a bucket with a
// full mailbox never sees the request, and a reload may have set ignores_errors during the wait. With that setting,
// the admission queue's deadline is not final either.
func (r *request) keepsWaitingAfter(err error) bool {
	c := r.client
	o := unserved.CauseOf(err, r.run.expiredInOutage)
	if o != unserved.Busy && o != unserved.Outage {
		return false
	}
	if g := c.conn.Bucket().Metrics.Pool; g != nil && g.Failure.Load() != nil && r.run.risk.lastRequest == nil { // the bucket has not seen the request
		r.extension().NoteOutage()
	}
	return r.mayKeepWaiting() && !errors.Is(err, errMemoryFull)
}

// retryInterval is the delay before a refused request in an extended wait asks again.
const retryInterval = time.Second
