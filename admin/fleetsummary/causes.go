package fleetsummary

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/routing"
)

// addAdvice adds advice for each row of SHOW POOLING whose diagnosis satisfies matches. Several nodes usually report
// the same finding, so it keeps one row for each bucket and remedy.
func (s *summary) addAdvice(rows []status.Row, matches func(status.Diagnosis) bool) {
	seen := map[[2]string]bool{}
	for _, r := range rows {
		if key := [2]string{r["bucket"], r["what_helps"]}; matches(status.Diagnosis(r["diagnosis"])) && !seen[key] {
			a := Advice{Node: r["node"], Bucket: r["bucket"], Text: r["why"], Remedy: s.withFleetPrefix(r["what_helps"])}
			seen[key], s.Advice = true, append(s.Advice, a)
		}
	}
}

// addFailedUpgrade adds the failed upgrade in a row of SHOW HEALTH, if it has one.
func (s *summary) addFailedUpgrade(r status.Row) {
	if failure := r["failed_upgrade"]; failure != "" {
		remedy := "The previous version keeps serving, but a restart may fail. Correct the cause and run sluice upgrade --keep-clients, or reinstall that version."
		if routing.IsRefusal(failure) {
			remedy = "The previous version keeps serving, and a restart does not apply the redirect either. Correct or confirm it, and run sluice upgrade --keep-clients."
		}
		s.Advice = append(s.Advice, Advice{Node: r["node"], Text: "the upgrade failed at " + failure, Remedy: remedy})
	}
}

// addRedirects adds the redirects in a row of SHOW HEALTH. Several nodes usually report the same ones, so it adds each
// text once.
func (s *summary) addRedirects(r status.Row) {
	for _, text := range status.SplitList(r["redirects"]) {
		if !slices.ContainsFunc(s.Advice, func(a Advice) bool { return a.Text == text }) {
			s.Advice = append(s.Advice, Advice{
				Node: r["node"], Text: text,
				Remedy: s.withFleetPrefix("See SHOW REDIRECTS. If this is a mistake, correct the files and reload. If it was applied, check the other server for wrong writes."),
			})
		}
	}
}

// BlockedBuckets returns up to three buckets in which a client may be blocking others. They have connections in use,
// and show a delay or are nearly full. Paused and unreachable buckets come late, and those that are only full come last.
func (s Snapshot) BlockedBuckets() (ids []string) {
	const most = 3
	var delayed, full []Bucket
	for _, b := range s.Buckets {
		switch {
		case b.InUse == 0:
		case s.showsDelay(&b):
			delayed = append(delayed, b)
		case b.isNearlyFull():
			full = append(full, b)
		}
	}
	slices.SortStableFunc(delayed, func(x, y Bucket) int { return trueFirst(x.isAvailable(), y.isAvailable()) })
	for _, b := range append(delayed, full...) {
		ids = append(ids, b.ID)
	}
	return ids[:min(len(ids), most)]
}

// showsDelay reports whether a bucket has a queue, advice or failing requests.
func (s Snapshot) showsDelay(b *Bucket) bool {
	isAdvised := slices.ContainsFunc(s.Advice, func(a Advice) bool { return a.Bucket == b.ID })
	return b.Waiting > 0 || isAdvised || b.Status == statusFailing
}

// addHolders adds the confirmed blockers, and then up to one Holder for each of the other BlockedBuckets, with the likely
// blockers first. all is the rows of SHOW BACKENDS, and answers the result of serverAnswers.
func (s *summary) addHolders(all []status.Row, answers map[string][]status.Row) {
	unexplained, byID := s.BlockedBuckets(), map[string]*Bucket{}
	for i := range s.Buckets {
		b := &s.Buckets[i]
		byID[b.ID] = b
		if s.addConfirmedBlockers(b, answers[b.ID]) {
			unexplained = slices.DeleteFunc(unexplained, func(id string) bool { return id == b.ID })
		}
	}
	for _, id := range unexplained {
		rows := slices.DeleteFunc(slices.Clone(all), func(r status.Row) bool { return r["bucket"] != id })
		s.addHolder(byID[id], rows, answers[id])
	}
	slices.SortStableFunc(s.Holders, func(x, y Holder) int { return trueFirst(x.LikelyBlocker, y.LikelyBlocker) })
	s.listTroubledBucketsFirst()
}

// addHolder adds the Holder of a bucket without a confirmed blocker, if it needs one. rows are those of its connections.
func (s *summary) addHolder(b *Bucket, rows, answer []status.Row) {
	inUse := slices.DeleteFunc(slices.Clone(rows), func(r status.Row) bool { return r["state"] != "in use" })
	if len(inUse) == 0 {
		return
	}
	h, isDelayed := chooseHolder(inUse, answer), s.showsDelay(b)
	isStuck := s.addStuckPool(b, rows, h.LikelyBlocker)
	switch {
	case h.LikelyBlocker && (isDelayed || isStuck):
		s.dropSymptoms(b.ID)
		s.Holders = append(s.Holders, h)
	case b.Waiting > 0:
		s.Holders = append(s.Holders, h)
	}
}

// dropSymptoms drops a bucket's advice, because blocked requests only make the server look slow and their tenant noisy.
func (s *summary) dropSymptoms(bucket string) {
	s.Advice = slices.DeleteFunc(s.Advice, func(a Advice) bool { return a.Bucket == bucket })
}

// maxOtherCandidates limits Holder.OtherCandidates.
const maxOtherCandidates = 3

func holderOf(r status.Row) Holder {
	phase, unreadMS := status.PhaseOnServer(r)
	return Holder{
		Bucket: r["bucket"], Node: r["node"], Client: r.Int("client"), SPID: r.Int("spid"), User: r["user"], Database: r["database"], App: r["app"], Address: r["address"],
		Phase: phase, InTransaction: r["in_transaction"] == "true", Pins: r["pins"], HeldMS: r.Int("held_ms"), UnreadMS: unreadMS,
		InactiveMS: status.InactiveMS(r), MayHaveWritten: status.WriteEvidence(r) > 0, Host: r["host"],
	}
}

// suspect is a connection in use, with the evidence that it blocks others.
type suspect struct {
	Holder
	mayLockData bool // the client is inactive in a transaction, or with an unread result
	hasVictims  bool // the client is inactive, and its database has a long-running request
	mayBlock    bool // hasVictims is true, and the client may hold the kind of lock that the long-running request waits for
	busyWriter  bool // the client is active in a transaction that may have written, and its database has another long-running request
	writes      int  // 1 if the transaction may have written, -1 if it has not, 0 if unknown
	// leadMS is the time from when the client became inactive to the start of its database's oldest long-running
	// request. It is unrelatedMS if the client became inactive much earlier, or after that start.
	leadMS int64
}

const unrelatedMS = 10_000

// rankSuspects sorts a bucket's connections in use, with the likeliest blocker first. If no client has mayBlock set,
// it prefers a busyWriter, then an inactive client in a transaction, which may hold locks in another database, and
// then the client that has held its connection longest.
//
// Transactions rank above application locks, which jobs routinely hold while they are idle.
func rankSuspects(rows []status.Row) (all []suspect) {
	delayMS, requests, wantsAppLock := map[string]int64{}, map[string]int{}, map[string]bool{} // by database, for long-running requests
	for _, r := range rows {
		if database := strings.ToLower(r["database"]); status.MayBeBlocked(r) {
			delayMS[database] = max(delayMS[database], cmp.Or(r.Int("running_ms"), r.Int("held_ms")))
			requests[database]++
			wantsAppLock[database] = wantsAppLock[database] || strings.Contains(strings.ToLower(r["statement"]), "sp_getapplock")
		}
	}
	for _, r := range rows {
		s, database := suspect{Holder: holderOf(r), leadMS: unrelatedMS}, strings.ToLower(r["database"])
		delay, delayed := delayMS[database]
		s.mayLockData, s.hasVictims = s.InactiveMS > 0 && (s.InTransaction || s.UnreadMS > 0), s.InactiveMS > 0 && delayed
		s.mayBlock = s.hasVictims && (s.mayLockData || wantsAppLock[database])
		if s.mayBlock {
			const skewMS = 100 // the rows are read at slightly different times
			s.writes = status.WriteEvidence(r)
			if s.InactiveMS+skewMS >= delay {
				s.leadMS = min(s.InactiveMS-delay, unrelatedMS)
			}
		}
		s.busyWriter = s.MayHaveWritten && status.MayBeBlocked(r) && requests[database] > 1
		all = append(all, s)
	}
	suspiciousMS := func(s suspect) int64 {
		if s.mayLockData || s.hasVictims {
			return s.InactiveMS
		}
		return 0
	}
	slices.SortStableFunc(all, func(x, y suspect) int {
		return cmp.Or(trueFirst(x.mayBlock, y.mayBlock), trueFirst(x.busyWriter, y.busyWriter),
			trueFirst(x.hasVictims, y.hasVictims), trueFirst(x.mayLockData, y.mayLockData),
			cmp.Compare(y.writes, x.writes), cmp.Compare(x.leadMS, y.leadMS), cmp.Compare(suspiciousMS(y), suspiciousMS(x)), cmp.Compare(y.HeldMS, x.HeldMS))
	})
	return all
}

// chooseHolder returns the Holder of a bucket without a confirmed blocker. Only if the server has not answered, it
// guesses: it returns the client that rankSuspects ranks first, and lists in it the other possible blockers.
func chooseHolder(rows, answer []status.Row) Holder {
	if len(answer) > 0 {
		h := holderOf(slices.MaxFunc(rows, func(x, y status.Row) int { return cmp.Compare(x.Int("held_ms"), y.Int("held_ms")) }))
		h.Confirmation = Confirmation{Finding: findingOf(answer[0]), Remedy: answer[0]["what_helps"]}
		return h
	}
	all := rankSuspects(rows)
	h := all[0].Holder
	h.LikelyBlocker = all[0].mayBlock
	h.Suspect = !h.LikelyBlocker && slices.ContainsFunc(all, func(s suspect) bool { return s.HeldMS > h.HeldMS })
	for i, s := range all {
		if !s.mayBlock {
			break
		}
		if h.Candidates++; i > 0 && i <= maxOtherCandidates {
			h.OtherCandidates = append(h.OtherCandidates, s.Holder)
		}
	}
	switch {
	case h.Candidates > 1:
		h.Warning = fmt.Sprintf("This is a guess: %d clients may be the blocker. To confirm one, %s", h.Candidates, status.FindBlocker)
	case h.LikelyBlocker:
		h.Warning = "This is a guess. To confirm it, " + status.FindBlocker
	}
	return h
}
