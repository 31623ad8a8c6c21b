package fleetsummary

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"sluice.internal/sluice.git/cmd/node/internal/admin/status"
)

// addAdvice adds the noisy tenants, slow servers and overloads in SHOW POOLING. Several nodes usually
// see the same one, so it keeps one row for each bucket and remedy.
func (s *summary) addAdvice(rows []status.Row) {
	seen := map[[2]string]bool{}
	for _, r := range rows {
		if key := [2]string{r["bucket"], r["what_helps"]}; status.IsAdvice(r["why"]) && !seen[key] {
			a := Advice{Node: r["node"], Bucket: r["bucket"], Text: r["why"], Remedy: r["what_helps"]}
			if len(s.nodes) > 1 { // the operator's console may be on another node
				a.Remedy = strings.ReplaceAll(a.Remedy, "SHOW ", "FLEET SHOW ")
			}
			seen[key], s.Advice = true, append(s.Advice, a)
		}
	}
}

// addFailedUpgrade adds the failed upgrade in a row of SHOW HEALTH, if it has one.
func (s *summary) addFailedUpgrade(r status.Row) {
	if failure := r["failed_upgrade"]; failure != "" {
		s.Advice = append(s.Advice, Advice{
			Node: r["node"], Text: "the upgrade failed at " + failure,
			Remedy: "The previous version keeps serving, but a restart may fail. Correct the cause and run sluice upgrade, or reinstall that version.",
		})
	}
}

// BlockedBuckets returns up to three buckets in which a client may be blocking others. They have
// connections in use, and either a queue or advice. Paused and failing buckets come last.
func (s Snapshot) BlockedBuckets() (ids []string) {
	const most = 3
	advised := map[string]bool{}
	for _, a := range s.Advice {
		advised[a.Bucket] = true
	}
	buckets := slices.Clone(s.Buckets)
	slices.SortStableFunc(buckets, func(x, y Bucket) int { return trueFirst(x.Status == ok, y.Status == ok) })
	for _, b := range buckets {
		if (b.Waiting > 0 || advised[b.ID]) && b.InUse > 0 && len(ids) < most {
			ids = append(ids, b.ID)
		}
	}
	return ids
}

// addHolders adds up to one Holder for each of BlockedBuckets, with the likely blockers first. Its
// argument is the rows of SHOW BACKENDS.
func (s *summary) addHolders(all []status.Row) {
	for _, id := range s.BlockedBuckets() {
		rows := slices.DeleteFunc(slices.Clone(all), func(r status.Row) bool { return r["state"] != "in use" || r["bucket"] != id })
		if len(rows) == 0 {
			continue
		}
		r, blocks := likelyBlocker(rows)
		if blocks { // its victims make the server look slow, and their tenant noisy
			s.Advice = slices.DeleteFunc(s.Advice, func(a Advice) bool { return a.Bucket == id })
		} else if !slices.ContainsFunc(s.Buckets, func(b Bucket) bool { return b.ID == id && b.Waiting > 0 }) {
			continue
		}
		s.Holders = append(s.Holders, Holder{
			Bucket: id, Node: r["node"], Client: r.Int("client"), SPID: r.Int("spid"), User: r["user"], Database: r["database"], App: r["app"], Address: r["address"],
			Phase: r["phase"], InTransaction: r["in_transaction"] == "true", Pins: r["pins"], HeldMS: r.Int("held_ms"), UnreadMS: r.Int("unread_ms"),
			LikelyBlocker: blocks, InactiveMS: status.InactiveMS(r),
		})
	}
	slices.SortStableFunc(s.Holders, func(x, y Holder) int { return trueFirst(x.LikelyBlocker, y.LikelyBlocker) })
}

// likelyBlocker picks one of a bucket's connections in use. blocks is true if its client is inactive,
// may hold locks, and shares its database with a long-running request. Otherwise it is an inactive
// client in a transaction, which may lock another database, or else the client that has held its
// connection longest.
//
// Transactions rank above application locks, which jobs routinely hold while they are idle.
func likelyBlocker(rows []status.Row) (r status.Row, blocks bool) {
	delayed := map[string]bool{} // databases with a long-running request
	for _, r := range rows {
		if status.MayBeBlocked(r) {
			delayed[strings.ToLower(r["database"])] = true
		}
	}
	isInactive := func(r status.Row) bool { return status.InactiveMS(r) > 0 }
	mayLockData := func(r status.Row) bool {
		return isInactive(r) && (r["in_transaction"] == "true" || r.Int("unread_ms") > 0)
	}
	hasVictims := func(r status.Row) bool { return isInactive(r) && delayed[strings.ToLower(r["database"])] }
	suspicion := func(r status.Row) int64 {
		if mayLockData(r) || hasVictims(r) {
			return status.InactiveMS(r)
		}
		return 0
	}
	r = slices.MinFunc(rows, func(x, y status.Row) int {
		return cmp.Or(trueFirst(hasVictims(x), hasVictims(y)), trueFirst(mayLockData(x), mayLockData(y)),
			cmp.Compare(suspicion(y), suspicion(x)), cmp.Compare(y.Int("held_ms"), x.Int("held_ms")))
	})
	return r, hasVictims(r) && (mayLockData(r) || waitsForAppLock(rows, r["database"]))
}

// waitsForAppLock reports whether a long-running request in a database is asking for an application
// lock.
func waitsForAppLock(rows []status.Row, database string) bool {
	return slices.ContainsFunc(rows, func(r status.Row) bool {
		return status.MayBeBlocked(r) && strings.EqualFold(r["database"], database) && strings.Contains(strings.ToLower(r["statement"]), "sp_getapplock")
	})
}

// KillCommand returns the console command that disconnects the holder. It includes the address,
// because a node that has restarted may have given the id to another client.
func (h Holder) KillCommand() string {
	return fmt.Sprintf("FLEET KILL WHERE node = %s AND client = %d AND address = %s", status.Quote(h.Node), h.Client, status.Quote(h.Address))
}
