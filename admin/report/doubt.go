package report

import (
	"fmt"
	"sort"
	"time"

	"sluice.internal/sluice.git/observation/history"
)

// The replay assumes that any free connection serves any request, in the order of arrival, and that a request needs only
// one. This file finds the loads for which that is not so.

// doubt says why the replay does not cover a limit. It returns "" if the replay does, or if the whole day was measured
// with no larger pool.
func (b *bucketDays) doubt(t *history.Timeline, mode history.Mode, p history.Pool) string {
	c := t.Coverage(mode)
	if mode == history.Pooled && p.Limit >= c.HighestLimit {
		return ""
	}
	free, kinds := p.Limit-p.Withheld-c.Held, b.Kinds
	if b.Inspects { // each node's own connection is a kind too, but is withheld
		kinds -= p.Nodes
	}
	switch {
	case mode == history.Pooled && kinds > max(free, p.Nodes):
		return fmt.Sprintf("Clients use %d kinds of connection, which differ in login, database, host name or driver, and only %d connections would be free. "+
			"The prediction omits the server logins that this causes.", kinds, max(free, 0))
	case b.Reserve == 0 && !b.IsFair, t.Predict(mode, p).Length == 0:
		return ""
	case b.Reserve > 0:
		return "Requests would queue, and reserve_connections suggests that programs hold one connection while they wait for a second. " +
			"The prediction omits that, so their waits can be far longer."
	}
	return "Requests would queue, and with fairness.tenant a busy tenant waits longer than the prediction shows."
}

// lowestLimit is history.Timeline.LowestLimit for the limits that the replay covers.
func (b *bucketDays) lowestLimit(t *history.Timeline, mode history.Mode, p history.Pool, safe time.Duration) int {
	lowest := t.LowestLimit(mode, p, safe)
	covered := func(extra int) bool {
		p.Limit = lowest + extra
		return b.doubt(t, mode, p) == ""
	}
	if lowest == 0 || covered(0) {
		return lowest
	}
	ample := t.Coverage(mode).Peak + b.Kinds + p.Withheld + 2*p.Nodes + 1
	return lowest + sort.Search(ample, covered)
}

// howToFindOut is the advice after a doubt.
func howToFindOut(limit int) string {
	return fmt.Sprintf("To find out, lower one bucket's limit in steps to %d while you watch sluice status. Then run sluice report --reset, measure a day, and ask again.", limit)
}
