package txpool

import (
	"cmp"
	"time"

	"sluice.internal/sluice.git/actors/session/internal/unserved"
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

// awaitSkippedCalls makes a write wait for the lookups of skipped calls, and refuses it if its client has lost session state.
func (w preparation) awaitSkippedCalls() error {
	c, r := w.c, w.r
	if r.marked == nil || !r.marked.Writes || c.conn.Mark().UnreadCalls() == nil {
		return nil
	}
	begun := time.Now()
	return w.lendBackendWhile(func(wake func()) (bool, error) {
		switch unread, lostState := r.judgeSkippedCalls(); {
		case lostState:
			return false, refusedError{c.conn.IncompleteError(c.conn.Mark(), unserved.Refused)}
		case unread == nil:
			return false, nil
		case !c.code.Precede(unread, wake) && time.Since(begun) >= storedcode.MaxWait:
			c.conn.UpdateMark((*unserved.Mark).AfterFailedLookups)
			return false, nil
		}
		return true, nil
	})
}
