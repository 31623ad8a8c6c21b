package fleetsummary

import (
	"cmp"
	"slices"

	"sluice.internal/sluice.git/cmd/node/internal/admin/status"
)

// BlockedBuckets returns up to three buckets that have both waiting clients and connections in use.
func (s Snapshot) BlockedBuckets() (ids []string) {
	const most = 3
	for _, b := range s.Buckets {
		if b.Waiting > 0 && b.InUse > 0 && len(ids) < most {
			ids = append(ids, b.ID)
		}
	}
	return ids
}

// addHolders adds one Holder for each of BlockedBuckets: the client that has held a connection
// longest. Its argument is the rows of SHOW BACKENDS.
func (s *summary) addHolders(all []status.Row) {
	for _, id := range s.BlockedBuckets() {
		rows := slices.DeleteFunc(slices.Clone(all), func(r status.Row) bool { return r["state"] != "in use" || r["bucket"] != id })
		if len(rows) == 0 {
			continue
		}
		r := slices.MaxFunc(rows, func(x, y status.Row) int { return cmp.Compare(x.Int("held_ms"), y.Int("held_ms")) })
		s.Holders = append(s.Holders, Holder{
			Bucket: id, Node: r["node"], Client: r.Int("client"), SPID: r.Int("spid"), User: r["user"], Database: r["database"], App: r["app"], Address: r["address"],
			Phase: r["phase"], InTransaction: r["in_transaction"] == "true", Pins: r["pins"], HeldMS: r.Int("held_ms"), UnreadMS: r.Int("unread_ms"),
		})
	}
}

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
			s.Errors = append(s.Errors, Errors{Cause: r["cause"], Bucket: r["bucket"], User: r["user"], Database: r["database"], App: r["app"], Address: r["address"], Message: r["message"]})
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
		if _, known := at[key]; !known {
			at[key], s.Waiters = len(s.Waiters), append(s.Waiters, key)
		}
		w := &s.Waiters[at[key]]
		w.Clients, w.OldestWaitMS = w.Clients+1, max(w.OldestWaitMS, r.Int("waited_ms"))
	}
	slices.SortStableFunc(s.Waiters, func(x, y Waiters) int { return cmp.Compare(y.OldestWaitMS, x.OldestWaitMS) })
}
