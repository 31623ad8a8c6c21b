package fleetsummary

import (
	"slices"

	"sluice.internal/sluice.git/admin/status"
)

// addIdleHolderAdvice adds advice for each bucket in which idle holders (clients that keep a connection
// without using it) crowd the pool across the fleet, or cause one node's queue. That advice replaces
// the diagnosis "overloaded", which nodes without idle holders report for the same state.
// rows are those of SHOW POOLING.
func (s *summary) addIdleHolderAdvice(rows []status.Row) {
	byBucket := map[string][]status.Row{}
	for _, r := range rows {
		byBucket[r["bucket"]] = append(byBucket[r["bucket"]], r)
	}
	for _, b := range s.Buckets {
		a, found := idleHolderAdvice(b, byBucket[b.ID])
		if !found {
			continue
		}
		usual, specific := status.SplitTransactionRemedy(a.Remedy)
		hasOnlyUsualRemedy := usual != "" && specific == ""
		for _, r := range byBucket[b.ID] {
			if r["what_helps"] == status.AwaitsSlowInspection && hasOnlyUsualRemedy {
				a.Remedy = status.AwaitsSlowInspection // not every node has noticed it
			}
			if status.Diagnosis(r["diagnosis"]).IsOverload() {
				s.Advice = slices.DeleteFunc(s.Advice, func(old Advice) bool { return old.Bucket == b.ID && old.Text == r["why"] })
			}
		}
		a.Remedy = s.withFleetPrefix(a.Remedy)
		s.Advice = append(s.Advice, a)
		s.addLockoutProblem(b, byBucket[b.ID])
	}
}

// addLockoutProblem adds a problem if idle holders leave no connection for other clients, even if none is waiting now.
func (s *summary) addLockoutProblem(b Bucket, rows []status.Row) {
	if !isLockedOut(b, rows) {
		return
	}
	for _, r := range rows {
		if r.Int("withheld") > 0 {
			s.addProblem(r["node"], Problem{
				Kind: status.KindIdleHolders, Bucket: b.ID, Text: "idle clients keep every connection, so all other clients are locked out",
				Remedy: "To restore service, raise max_connections. Then follow the advice on idle holders",
			})
		}
	}
}

func isLockedOut(b Bucket, rows []status.Row) bool {
	var withheld int64
	for _, r := range rows {
		withheld += r.Int("withheld")
	}
	return withheld >= max(b.Limit, 2) // one idle holder is normal if max_connections is 1
}

// idleHolderAdvice returns the advice for one bucket. It names the node with the most idle holders.
func idleHolderAdvice(b Bucket, rows []status.Row) (a Advice, found bool) {
	var all status.IdleHolders
	byNode := map[string]int64{}
	a.Bucket = b.ID
	clientsWait := b.hasQueue() || isLockedOut(b, rows)
	for _, r := range rows {
		clientsWait = clientsWait || status.Diagnosis(r["diagnosis"]).IsOverload()
		byNode[r["node"]] += all.AddRow(r)
		if byNode[r["node"]] > byNode[a.Node] {
			a.Node = r["node"]
		}
	}
	if all.Crowd(b.Limit, clientsWait) {
		a.Text, a.Remedy = all.Describe(b.Limit)
		return a, true
	}
	for _, r := range rows {
		if status.Diagnosis(r["diagnosis"]).IsIdleHolders() {
			return Advice{Node: r["node"], Bucket: b.ID, Text: r["why"], Remedy: r["what_helps"]}, true
		}
	}
	return Advice{}, false
}
