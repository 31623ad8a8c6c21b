package fleetsummary

import (
	"cmp"
	"slices"

	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/internal/wait"
)

// addUnshared fills s.Unshared from the rows of SHOW POOLING that explain a shortage of connections.
// Stalled buckets come first. The other reasons follow by their number of connections, highest first.
func (s *summary) addUnshared(rows []status.Row) {
	for _, r := range rows {
		if status.PreventsSharing(r) {
			s.Unshared = append(s.Unshared, Unshared{
				Bucket: r["bucket"], Node: r["node"], Why: r["why"], Apps: r["apps"], Remedy: r["what_helps"], Connections: r.Int("backends"), LongestMS: r.Int("longest_ms"),
			})
		}
	}
	slices.SortStableFunc(s.Unshared, func(x, y Unshared) int {
		return cmp.Or(trueFirst(x.Connections == 0, y.Connections == 0), cmp.Compare(y.Connections, x.Connections))
	})
}

// addErrors sums the rows of SHOW ERRORS by cause and bucket, most frequent first.
func (s *summary) addErrors(rows []status.Row) {
	at, counted := map[[2]string]int{}, map[[3]string]bool{}
	for _, r := range rows {
		key, onNode, n := [2]string{r["cause"], r["bucket"]}, [3]string{r["cause"], r["bucket"], r["node"]}, r.Int("cause_last_minute")
		if n == 0 || counted[onNode] {
			continue
		}
		if _, known := at[key]; !known {
			at[key] = len(s.Errors)
			s.Errors = append(s.Errors, Errors{
				Cause: r["cause"], Bucket: r["bucket"], User: r["user"], Database: r["database"], App: r["app"], Host: r["host"], Address: r["address"], Message: r["message"],
			})
		}
		counted[onNode] = true
		s.Errors[at[key]].Count += n
	}
	slices.SortFunc(s.Errors, func(x, y Errors) int {
		return cmp.Or(cmp.Compare(y.Count, x.Count), cmp.Compare(x.Cause, y.Cause), cmp.Compare(x.Bucket, y.Bucket))
	})
}

func (s *summary) addWaiters(rows []status.Row) {
	at := map[Waiters]int{}
	for _, r := range rows {
		key := Waiters{Bucket: r["bucket"], Node: r["node"], User: r["user"], Database: r["database"], App: r["app"], Why: r["why"]}
		key.Reason = wait.Reason(r["wait_type"])
		key.Remedy = key.Reason.Describe().Remedy
		if _, known := at[key]; !known {
			at[key], s.Waiters = len(s.Waiters), append(s.Waiters, key)
		}
		w := &s.Waiters[at[key]]
		w.Clients, w.OldestWaitMS = w.Clients+1, max(w.OldestWaitMS, r.Int("waited_ms"))
	}
	slices.SortStableFunc(s.Waiters, func(x, y Waiters) int { return cmp.Compare(y.OldestWaitMS, x.OldestWaitMS) })
}
