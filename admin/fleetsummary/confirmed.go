package fleetsummary

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/analysis/inspect/blocking"
	"sluice.internal/sluice.git/internal/plural"
)

// maxConfirmed limits the confirmed blockers of one bucket in Snapshot.Holders.
const maxConfirmed = 3

func findingOf(r status.Row) blocking.Finding { return blocking.Finding(r["finding"]) }

// serverAnswers returns the rows of SHOW BLOCKERS for each bucket whose server has answered. Every node reports on the
// whole fleet, so it keeps the rows of one node: preferably one that has counted requests that are set aside, then one
// that has identified a client, and then the newest.
func serverAnswers(rows []status.Row) map[string][]status.Row {
	rows = slices.DeleteFunc(slices.Clone(rows), func(r status.Row) bool { return findingOf(r) == "" || findingOf(r) == blocking.NoAnswer })
	best := map[string]status.Row{}
	for _, r := range rows {
		was := best[r["bucket"]]
		if was == nil || cmp.Or(
			trueFirst(r.Int("set_aside") > 0, was.Int("set_aside") > 0),
			trueFirst(findingOf(r) == blocking.OwnClient, findingOf(was) == blocking.OwnClient), cmp.Compare(r.Int("age_ms"), was.Int("age_ms")),
		) < 0 {
			best[r["bucket"]] = r
		}
	}
	answers := map[string][]status.Row{}
	for _, r := range rows {
		id := r["bucket"]
		listed := slices.ContainsFunc(answers[id], func(other status.Row) bool { return other["spid"] == r["spid"] }) // by another process of the node
		if r["node"] == best[id]["node"] && !listed {
			answers[id] = append(answers[id], r)
		}
	}
	return answers
}

// addConfirmedBlockers adds the head blockers in a bucket's rows of SHOW BLOCKERS, and reports whether there are any.
func (s *summary) addConfirmedBlockers(b *Bucket, rows []status.Row) bool {
	hasSetAside := slices.ContainsFunc(rows, func(r status.Row) bool { return r.Int("set_aside") > 0 })
	if b.Waiting == 0 && !hasSetAside { // the stall has ended since the server's answer
		return false
	}
	added := 0
	for _, r := range rows {
		if !findingOf(r).IsBlocker() || added == maxConfirmed {
			continue
		}
		h := confirmedHolder(r)
		s.Holders = append(s.Holders, h)
		added++
		if r["stalls_pool"] == "true" {
			s.dropSymptoms(b.ID)
			b.markStuck(statusBlocked)
			text := fmt.Sprintf("spid %d blocks %d of %d connections", h.SPID, h.BlockedConnections, b.Limit)
			if h.SetAside > 0 {
				text += ", and " + plural.Count(h.SetAside, "request") + " set aside"
			}
			s.addProblem("", Problem{Kind: status.KindQueue, Bucket: b.ID, Text: text})
		}
	}
	return added > 0
}

// withdrawIdleTimeoutAdvice removes that remedy from buckets with a confirmed blocker. An operator who followed it in a
// stall would end every open edit.
func (s *summary) withdrawIdleTimeoutAdvice() {
	withdraw := func(bucket string, remedy *string) {
		hasBlocker := slices.ContainsFunc(s.Holders, func(h Holder) bool { return h.Confirmed && h.Bucket == bucket })
		if hasBlocker && strings.Contains(*remedy, "idle_transaction_timeout") {
			*remedy = "Deal with the head blocker first; the other clients may be harmless."
		}
	}
	for i, a := range s.Advice {
		withdraw(a.Bucket, &s.Advice[i].Remedy)
	}
	for i, u := range s.Unshared {
		withdraw(u.Bucket, &s.Unshared[i].Remedy)
	}
}

func confirmedHolder(r status.Row) Holder {
	h := holderOf(r)
	h.Node = r["client_node"]
	h.LikelyBlocker = true
	h.InactiveMS = r.Int("idle_ms")
	h.Confirmation = Confirmation{
		Confirmed: true, Finding: findingOf(r), BlockedRequests: r.Int("blocked_requests"), BlockedConnections: r.Int("blocked_connections"),
		SetAside: r.Int("set_aside"), SchemaChange: r["schema_change"], Remedy: r["what_helps"], KillCommand: r["kill_command"],
	}
	if h.Phase == status.NotReading {
		h.Phase = "busy"
		h.UnreadMS = h.InactiveMS
	}
	return h
}
