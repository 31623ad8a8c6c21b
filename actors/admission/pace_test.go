package admission

import (
	"testing"
	"time"
)

// throttledNode simulates a node that is suspended once it has used its quota of each window. A statement
// costs CPU time, and its response takes a moment, during which a pass finds nothing to run. It returns
// the share of the quota that went to statements, and the mean number of running transactions.
func throttledNode(statements int) (useful, running float64) {
	const (
		quotaPerWindow, cost, emptyPass, latency = 12 * time.Millisecond, 100 * time.Microsecond, 10 * time.Microsecond, 300 * time.Microsecond
		warmUp, windows                          = 100, 400
	)
	type transaction struct {
		left  int
		ready time.Duration
	}
	var (
		q         = quota{cores: 1}
		open      []transaction
		now, used time.Duration
	)
	for window := 0; window < warmUp+windows; {
		if q.pace.spent() {
			now += paceRest
			q.rested(pass{took: paceRest})
		}
		p, still := pass{cpu: emptyPass}, open[:0]
		for _, tx := range open {
			if tx.ready <= now {
				p.cpu += cost
				tx.left, tx.ready = tx.left-1, now+p.cpu+latency
			}
			if tx.left > 0 {
				still = append(still, tx)
			}
		}
		open, p.took, used = still, p.cpu, used+p.cpu
		if window >= warmUp {
			useful += float64(p.cpu-emptyPass) / float64(windows*quotaPerWindow)
		}
		for ; used >= quotaPerWindow || now+p.took >= time.Duration(window+1)*paceWindow; window++ {
			p.took, used = max(p.took, time.Duration(window+1)*paceWindow-now), max(used-quotaPerWindow, 0)
			if window >= warmUp {
				running += float64(len(open)) / windows
			}
		}
		now += p.took
		for range q.next(p, [kinds]int{Request: 10000})[Request].waiters {
			open = append(open, transaction{left: statements})
		}
	}
	return useful, running
}

func TestThrottledNodeRunsFewTransactionsAndStaysBusy(t *testing.T) {
	for _, statements := range []int{1, 4, 16, 32, 64} {
		useful, running := throttledNode(statements)
		t.Logf("%d statements: %.2f of the quota is used for %.0f running transactions", statements, useful, running)
		if useful < 0.85 || running > 30 {
			t.Errorf("%d statements: the node is idle or crowded", statements)
		}
	}
}

func TestPaceAppliesOnlyToAStandingLine(t *testing.T) {
	q, line := quota{cores: 1}, [kinds]int{Request: 1000}
	crowded := pass{paceWindow, busyPass}
	q.next(crowded, line)
	if q.pace.limit != 0 {
		t.Error("one long pass slows a burst down")
	}
	for range paceOnset / paceWindow {
		q.next(crowded, line)
	}
	if q.pace.limit == 0 {
		t.Error("a lasting overload is not paced")
	}
	q.next(pass{}, [kinds]int{})
	if q.pace.limit != 0 {
		t.Error("the pace outlasts its line")
	}
}
