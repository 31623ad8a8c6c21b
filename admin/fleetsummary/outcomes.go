package fleetsummary

import (
	"fmt"
	"slices"
	"strings"

	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/internal/stats/outcomes"
)

// statusFailing is the status of a bucket whose requests fail, although SHOW BUCKETS reports ok.
const statusFailing = "failing"

// addFailingBuckets adds a problem for each bucket in which most requests fail. Its argument is the rows
// of SHOW TIMEOUTS.
func (s *summary) addFailingBuckets(rows []status.Row) {
	byBucket := map[string][]status.Row{}
	for _, r := range s.extractNodeErrors(rows) {
		byBucket[r["bucket"]] = append(byBucket[r["bucket"]], r)
		s.queueTimeouts[r["bucket"]] += status.OutcomesOf(r).Queued
	}
	for i := range s.Buckets {
		b := &s.Buckets[i]
		evidence := failingRows(byBucket[b.ID])
		for _, r := range evidence {
			if status.OutcomesOf(r).Failed() == 0 {
				continue
			}
			s.addProblem(r["node"], s.failureProblem(b, sumOutcomes(evidence)))
			if b.isAvailable() {
				b.addStatus(r["node"], statusFailing)
			}
		}
	}
	s.listTroubledBucketsFirst()
}

func (s *summary) listTroubledBucketsFirst() {
	slices.SortStableFunc(s.Buckets, func(x, y Bucket) int { return trueFirst(x.Status != ok, y.Status != ok) })
}

// isAvailable reports whether SHOW BUCKETS reports ok on all nodes.
func (b *Bucket) isAvailable() bool { return b.Status == ok || b.Status == statusFailing }

// failingRows returns all SHOW TIMEOUTS rows of a bucket if their sum counts as failing, or else only the rows that
// are failing on their own. The sum detects a few failing clients that are spread over many nodes. A single row
// detects a network fault on one node.
func failingRows(rows []status.Row) []status.Row {
	if sumOutcomes(rows).Failing() {
		return rows
	}
	return slices.DeleteFunc(rows, func(r status.Row) bool { return !status.OutcomesOf(r).Failing() })
}

func sumOutcomes(rows []status.Row) (sum outcomes.Counts) {
	for _, r := range rows {
		sum = sum.Plus(status.OutcomesOf(r))
	}
	return sum
}

func (s *summary) failureProblem(b *Bucket, c outcomes.Counts) Problem {
	what := "timed out or were abandoned on the server"
	remedy := "Check SQL Server for blocking and load, and the network to it. SHOW BACKENDS lists the running statements."
	switch {
	case c.Unanswered > c.TimedOut:
		what = fmt.Sprintf("have timed out or had no response for %v", outcomes.Overdue)
	case 2*c.Queued > c.TimedOut:
		what = "timed out or were abandoned before they got a connection"
		remedy = "SHOW QUEUE says why they wait, and SHOW POOLING what holds the connections."
	}
	if !b.isAvailable() { // the bucket's status is reported as a separate problem, with the remedy
		remedy = ""
	}
	text := fmt.Sprintf("%d of %d recent requests %s", c.Failed(), c.Failed()+c.Completed, what)
	return Problem{Kind: status.KindRequests, Bucket: b.ID, Text: text, Remedy: s.withFleetPrefix(remedy)}
}

// withFleetPrefix turns SHOW into FLEET SHOW in a remedy if there are several nodes, because the operator's
// console may be on another node.
func (s *summary) withFleetPrefix(remedy string) string {
	if len(s.nodes) > 1 {
		return strings.ReplaceAll(remedy, "SHOW ", "FLEET SHOW ")
	}
	return remedy
}
