package txpool

import (
	"time"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/actors/session/txpool/clientstate"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/analysis/storedcode"
	"sluice.internal/sluice.git/internal/coderisk"
	"sluice.internal/sluice.git/internal/wait"
)

// This file tells the bucket what stored code a request may run. The bucket decides whether the
// request may have a connection; see package coderisk.

// declaredRisk is what a request has told the bucket about its stored code.
type declaredRisk struct {
	grantedLevel     coderisk.Level  // the risk level with which the request got its backend
	changedBackend   bool            // the request has given up a backend because its level rose
	requeued         bool            // the request has left the queue because its level changed
	preloadWaitStart time.Time       // when the request began to wait for a preload; zero if it has not
	lastRequest      *bucket.Request // the latest answered request; a retry may take its place in the queue
	lastBucket       *client.Bucket
}

// codeRisk returns the request's risk of running unread code.
func (r *request) codeRisk() coderisk.Use {
	c, v := r.client, r.verdictSoFar()
	if !r.mayRunCode() || !r.mayTieToBackend(v) && len(v.Unread()) == 0 || c.settings.Silenced.Has(statement.UnseenCode) {
		return coderisk.Use{}
	}
	u := c.code.Risk(v, r.needs.Any(clientstate.NeedsTransaction), c.state.RunsCatalogQueries())
	if u.Level == coderisk.Curable {
		u.Clients = c.conn.NodeClients()
	}
	return c.code.RiskAfterWait(u, r.waits.risk.preloadWaitStart)
}

// enforceCodeRisk marks the lease with the request's risk. If the risk has risen since the request
// got the backend, and the pool has no room for that risk, the result is errPostponed and the bucket decides again.
// That happens only once, so that frequent DDL cannot starve the request.
func (w preparation) enforceCodeRisk() error {
	c, r, declared := w.c, w.r, &w.r.waits.risk
	if !c.machine.Free() {
		if len(r.verdictSoFar().Unread()) > 0 || c.code.CallsCurable() {
			c.lease.Code.SetCurable()
		}
		return nil
	}
	u := r.codeRisk()
	hasRisen := u.Level > declared.grantedLevel && !declared.changedBackend
	if hasRisen && !c.lease.TryKeep(u) && r.mayAwaitCode() && w.mayChangeBackend() {
		declared.changedBackend = true
		return w.moveToOtherBackend()
	}
	c.lease.Code.Set(u)
	if u.Level == coderisk.Unread {
		c.code.Expect(r.verdictSoFar().Unread())
		c.code.Show(&c.lease.Code)
	}
	return nil
}

// wouldStarveLookup reports whether running the request on this backend could leave no connection for a lookup. The
// client's transaction, which has only read so far, would then keep the backend until that lookup has run.
func (r *request) wouldStarveLookup() bool {
	c := r.client
	if !r.mayAwaitCode() || c.settings.Silenced.Has(statement.UnseenCode) || !c.code.NeedsOtherConnection(r.verdictSoFar()) {
		return false
	}
	u := coderisk.Use{Level: coderisk.Unprepared}
	if c.lease.TryKeep(u) {
		return false
	}
	c.lease.Code.Set(u)
	return c.askAllHeld(bucket.AllHeld{OrKept: true}, time.Now().Add(storedcode.MaxWait))
}

// askAllHeld asks the bucket whether clients that await lookups hold every connection. It returns false
// if there is no answer by the deadline.
func (c *Client) askAllHeld(question bucket.AllHeld, deadline time.Time) bool {
	answer := make(chan bool, 1)
	question.Reply = func(all bool) { answer <- all }
	if c.conn.Bucket().Governor.TellHere(question) != nil {
		return false
	}
	select {
	case all := <-answer:
		return all
	case <-time.After(time.Until(deadline)):
		return false
	}
}

// codeReader reads the stored code that a queued request must know before the bucket grants it a backend.
type codeReader struct {
	r         *request
	queued    coderisk.Use    // the risk that the request declared when it joined the queue
	started   bool            // wait has been called; the first call only checks the risk
	preloaded <-chan struct{} // closed when the preload in progress ends
	preloadAt time.Time       // when the next preload may start
}

// wait returns when signal fires, or after a lookup has made progress or is due for a retry. It
// reports whether the request's risk has changed.
func (w *codeReader) wait(why wait.Reason, signal <-chan struct{}) (changed bool) {
	r := w.r
	if w.started && !w.awaitProgress(why, signal) {
		return false
	}
	w.started = true
	r.noteLookup()
	u := r.codeRisk()
	return u.Level != w.queued.Level || u.Lends != w.queued.Lends
}

// awaitProgress starts the lookups that are not in progress, and waits for one. It returns false if signal fires.
func (w *codeReader) awaitProgress(why wait.Reason, signal <-chan struct{}) bool {
	r, c := w.r, w.r.client
	var checked, read, footprints <-chan struct{}
	if why != wait.CodeShare && c.state.RunsCatalogQueries() {
		checked = c.code.CheckAccess()
	}
	switch now := time.Now(); w.queued.Level {
	case coderisk.Unread:
		read = r.lookUp().Done()
	case coderisk.Unprepared:
		if r.waits.risk.preloadWaitStart.IsZero() {
			r.waits.risk.preloadWaitStart = now
		}
		if checked == nil && w.preloaded == nil && !now.Before(w.preloadAt) {
			w.preloaded, w.preloadAt = c.code.Preload(), now.Add(lookupRetryInterval)
		}
		if checked == nil {
			footprints = c.code.RequestFootprints(r.verdictSoFar())
		}
		read = w.preloaded
	default:
	}
	select {
	case <-signal:
		return false
	case <-checked:
	case <-footprints:
	case <-read:
		w.preloaded = nil
	case <-time.After(lookupRetryInterval):
	}
	return true
}
