package txpool

import (
	"cmp"
	"errors"
	"time"

	"sluice.internal/sluice.git/actors/session/internal/unserved"
	"sluice.internal/sluice.git/actors/session/txpool/query"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/analysis/storedcode"
	"sluice.internal/sluice.git/tds"
)

// This file finds out whether a skipped call of unread code would have changed session state.

// unreadCalls returns unserved.UnreadCalls for a skipped request with verdict v.
func (r *request) unreadCalls(v *statement.Verdict) string {
	return unserved.UnreadCalls(v, cmp.Or(r.analysis.want.Database(), r.client.login.Base.Database()))
}

// judgeSkippedCalls revises the mark for the skipped calls whose code has been read, and starts the lookups of the others.
// It returns the code that is still unread, and whether a call would have changed state. The client's view of the stored
// code no longer describes the request afterwards.
func (r *request) judgeSkippedCalls() (unread []statement.Reference, lostState bool) {
	c := r.client
	for _, text := range c.conn.Mark().UnreadCalls() {
		v := new(r.lastKnownAnalyzer().Batch(tds.AppendUTF16(nil, text), true, r.analysis.want))
		changes := c.sessionState(0).ChangedBy(v)
		if !changes && r.unreadCalls(v) != "" {
			c.code.Request(v, false)
			unread = append(unread, v.Unread()...)
			continue
		}
		c.conn.UpdateMark(func(m *unserved.Mark) *unserved.Mark { return m.AfterLookup(text, changes) })
		lostState = lostState || changes
	}
	return unread, lostState
}

// dependsOnSkippedCalls reports whether the request is a write that must wait for the lookups of skipped calls.
func (r *request) dependsOnSkippedCalls() bool {
	return r.run.marked != nil && r.run.marked.Writes && r.client.conn.Mark().UnreadCalls() != nil
}

// awaitSkippedCalls waits for those lookups, and refuses the write if its client has lost session state. As in
// readBeforeRunning, the request lends its backend to a lookup that can get no other.
func (w preparation) awaitSkippedCalls() error {
	c, r := w.c, w.r
	defer func() {
		c.code.Unfollow()
		r.analyzeAgain(true)
		r.run.analysisGaps = r.analysisGaps()
	}()
	for woken, begun := newSignal(), time.Now(); ; {
		unread, lostState := r.judgeSkippedCalls()
		switch timeout := r.codeTimeout(begun); {
		case lostState:
			return refusedError{c.conn.IncompleteError(c.conn.Mark(), unserved.Refused)}
		case unread == nil:
			return nil
		case !c.code.Precede(unread, woken.notify) && time.Since(begun) >= storedcode.MaxWait:
			c.conn.UpdateMark((*unserved.Mark).AfterFailedLookups)
			return nil
		case timeout != nil && !r.mayKeepWaiting():
			return refusedError{timeout}
		}
		c.code.Show(&c.lease.Code)
		if err := c.runLookup(r, c.machine.Open()); errors.Is(err, query.ErrCancelled) || !query.Answered(err) {
			return err
		}
		if r.awaitCodeWith(func(stop <-chan struct{}) { woken.await(lookupRetryInterval, stop) }) != nil {
			return query.ErrCancelled
		}
	}
}
