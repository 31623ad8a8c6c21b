package txpool

import (
	"slices"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session/internal/driver"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/internal/wait"
)

// The rows of sysprocesses and similar views describe backends. A client's own row is right on a backend
// with the client's login values. A list of users is wrong, because clients without a backend are missing.

// isTool reports whether the client is a known administration or monitoring tool.
func (c *Client) isTool() bool { return driver.IsTool(c.conn.Client().App) }

// requiredValues returns the login values without which a request with verdict v must not run. A tool that only
// displays its own row may see those of a shared backend.
func (r *request) requiredValues(v *statement.Verdict) statement.LoginValues {
	gaps := &r.attempt.analysisGaps
	columns := v.SessionColumns() | gaps.Columns | r.listedColumns(v)
	if columns != 0 && v.Effects&statement.Writes == 0 && r.client.isTool() {
		columns = 0
	}
	return v.LoginValues() | gaps.Used | columns
}

// countsUsers reports whether a request with verdict v, which reads other sessions in these ways, takes their
// rows for users.
func (c *Client) countsUsers(v *statement.Verdict, how statement.OtherSessions) bool {
	silenced := c.state.Silenced()
	switch {
	case how&(statement.ListsUsers|statement.ListsSessionIDs) == 0, silenced.Has(statement.SessionList), c.state.KeepsSession(), c.isTool():
		return false
	case how&statement.ListsUsers != 0:
		return true
	}
	// A program that stores its session ID tests the IDs that its peers have stored. They keep their sessions too.
	return !c.state.PinnedBy(statement.SPID) && (silenced.Has(statement.SPID) || !slices.Contains(v.Reasons(), statement.SPID))
}

func (r *request) countsUsers(v *statement.Verdict) bool {
	how := v.OtherSessions() | r.attempt.analysisGaps.Sessions
	return how != 0 && !r.attempt.seesOnlyItself && r.analysis.want.Executes() && r.client.countsUsers(v, how)
}

// listedColumns returns the login values that the request reads from a list of sessions that has only its own row.
func (r *request) listedColumns(v *statement.Verdict) statement.LoginValues {
	if !r.attempt.seesOnlyItself {
		return 0
	}
	return v.ListedColumns()
}

// columnsInList is like listedColumns, before the server has been asked what the login sees.
func (r *request) columnsInList(v *statement.Verdict) statement.LoginValues {
	if !r.countsUsers(v) {
		return 0
	}
	return v.ListedColumns()
}

// refuseUserCount refuses a request that counts or lists users, unless the right list has only the client's own
// row. That is so if the login sees no other session, or if no other client is connected. A permission can change at
// any time, and such requests are rare, so the server's answer is not cached.
func (w preparation) refuseUserCount() error {
	c, r, v := w.c, w.r, w.r.verdictSoFar()
	if !r.countsUsers(v) {
		return nil
	}
	if (v.OtherSessions()|r.attempt.analysisGaps.Sessions)&statement.ListsAsOwner == 0 && !r.queryWouldInterfere() {
		sees, err := r.prober().SeesOtherSessions(c.machine.Transaction())
		if stopsSetup(err) {
			return err
		}
		r.attempt.seesOnlyItself = !sees
	}
	if alone := c.conn.Host().OneClient; !r.attempt.seesOnlyItself && alone != nil && alone() {
		r.attempt.seesOnlyItself = c.state.Lacks(v.ListedColumns()) != 0 // then the request moves, and returns here
		if !r.attempt.seesOnlyItself {
			closed, err := w.closeOtherBackends()
			if err != nil {
				return err
			}
			r.attempt.seesOnlyItself = closed && alone()
		}
	}
	if !r.attempt.seesOnlyItself {
		return refusedError{c.conn.Error(refusal.SessionList, nil, "")}
	}
	return nil
}

// maxClosingTime limits how long a request waits for the bucket's idle backends to close.
const maxClosingTime = 2 * time.Second

// closeOtherBackends closes the bucket's idle backends, which would count as users. It reports whether they are gone.
func (w preparation) closeOtherBackends() (bool, error) {
	var closed atomic.Bool
	woken := newSignal()
	done := func() {
		closed.Store(true)
		woken.notify()
	}
	if w.c.login.governor.Tell(bucket.Vacate{Done: done}) != nil {
		return false, nil
	}
	err := w.r.wait(delay{reason: wait.Preparing, until: time.Now().Add(maxClosingTime), poll: maxClosingTime, wake: woken})
	return closed.Load(), unlessExpired(err)
}
