package console

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/tds"
)

// combiningRule says how to merge a command's results from two processes of a node. The zero
// value concatenates their rows.
type combiningRule struct {
	// If grouped is set, rows with equal key columns are merged, as by GROUP BY. The merged row has the serving
	// process's values, except in the columns that sum and highest name.
	grouped           bool
	key, sum, highest []string
	// mergeCells, if set, merges text columns that depend on each other. own is the serving process's row, and
	// theirs a previous process's.
	mergeCells func(own, theirs status.Row) status.Row
}

func groupBy(key, sum, highest string) combiningRule {
	return combiningRule{grouped: true, key: strings.Fields(key), sum: strings.Fields(sum), highest: strings.Fields(highest)}
}

func (c combiningRule) merging(cells func(own, theirs status.Row) status.Row) combiningRule {
	c.mergeCells = cells
	return c
}

// forStandalone returns c adapted to a standalone node, where the fleet_ columns must be summed too. In a fleet, each
// process already has the totals of all processes from gossip.
func (c combiningRule) forStandalone() combiningRule {
	c.sum = slices.Concat(c.sum, []string{"fleet_held", "fleet_in_use", "fleet_open", "fleet_waiting"})
	return c
}

var bucketStates = groupBy("bucket", "in_use open waiting", "")

// combiningRules has the rule for each command that also runs in previous processes, keyed by combiningRuleKey.
// RELOAD, RECONNECT, DRAIN and the pauses of clients reach those processes by other means.
var combiningRules = map[string]combiningRule{
	"clients": {}, "client": {}, "previous": {}, "backends": {}, "servers": {}, "sockets": {}, "queue": {}, "pins": {},
	"pools": {}, "pooling": {}, "errors": {}, "timeouts": {}, "statements": {}, "tenants": {}, "TRACE": {}, "KILL": {},

	"health":    {grouped: true, sum: []string{"clients"}, mergeCells: status.MergeProblems},
	"processes": groupBy("pid role", "clients", ""),
	"lists":     groupBy("list", "items", ""),
	"buckets": groupBy("bucket", "held in_use idle opening cleaning open waiting paused_waiting extended_waits set_aside clients "+
		"saved_clients saved_bytes table_saves table_restores restore_failures save_failures", "oldest_wait_ms active_keys").merging(status.MergeSaveFailures),
	"databases": groupBy("name bucket", "current_connections waiting", ""),
	"users":     groupBy("user", "clients waiting busy idle_in_transaction idle login", ""),
	"stats":     groupBy("bucket", "requests requests_s rows errors served_ms waited_ms", "avg_served_ms avg_waited_ms"),
	"pauses":    groupBy("kind name", "active waiting holding unbuffered clients", ""),
	"REREAD":    groupBy("bucket", "catalogs", ""),
	"CONFIRM":   groupBy("", "", ""),

	"PAUSE": bucketStates, "RESUME": bucketStates, "DISABLE": bucketStates, "ENABLE": bucketStates, "WAIT_CLOSE": bucketStates,
}

// sharedLists are the rows of SHOW LISTS that count the same things in every process, and so are not summed.
var sharedLists = []string{"nodes", "buckets", "paused buckets"}

// stillInUse appears in the result of a command that timed out while waiting for a bucket's connections to close.
const stillInUse = "still in use"

// combine adds theirs, the result of a previous process, to own. It matches columns by name, because the versions
// may differ. limit is the command's LIMIT, or 0.
func (c combiningRule) combine(own, theirs status.Table, limit int) status.Table {
	index := map[string]int{}
	for i, r := range status.Rows(own) {
		index[c.keyOf(r)] = i
	}
	for i, r := range status.Rows(theirs) {
		row := make([]any, len(own.Columns))
		for j, column := range own.Columns {
			if at := slices.Index(theirs.Columns, column); at >= 0 {
				row[j] = theirs.Rows[i][at]
			}
		}
		if at, both := index[c.keyOf(r)]; !c.grouped || !both {
			own.Rows = append(own.Rows, row)
		} else if !slices.Contains(sharedLists, r["list"]) {
			c.combineRow(own.Columns, own.Rows[at], row)
		}
	}
	if c.grouped {
		own.LeftOut = max(own.LeftOut, theirs.LeftOut)
	} else {
		own.LeftOut += theirs.LeftOut
	}
	if limit > 0 {
		own.Truncate(limit)
	}
	if own.LeftOut > 0 {
		own.Message = status.OmittedRowsMessage(own.LeftOut)
	}
	return own
}

func (c combiningRule) keyOf(r status.Row) string {
	var key strings.Builder
	for _, name := range c.key {
		key.WriteString(r[name] + "\x00")
	}
	return key.String()
}

func (c combiningRule) combineRow(columns []tds.ResultColumn, own, theirs []any) {
	var merged status.Row
	if c.mergeCells != nil {
		both := status.Rows(status.Table{Columns: columns, Rows: [][]any{own, theirs}})
		merged = c.mergeCells(both[0], both[1])
	}
	for i, column := range columns {
		if text, ok := merged[column.Name]; ok {
			own[i] = text
			continue
		}
		switch v := theirs[i].(type) {
		case int64:
			own[i] = combineNumber(c, column.Name, own[i], v)
		case float64:
			own[i] = combineNumber(c, column.Name, own[i], v)
		case string:
			own[i] = combineText(column.Name, own[i], v)
		}
	}
}

// backendCount finds the number in a result that contains stillInUse.
var backendCount = regexp.MustCompile(`\d+`)

func combineText(column string, own any, theirs string) any {
	switch text, _ := own.(string); {
	case column == "previous_process" && text != "":
		return text + "; " + theirs
	case column == "previous_process":
		return theirs
	case column == "relays":
		all := append(status.SplitList(text), status.SplitList(theirs)...)
		slices.Sort(all)
		return status.JoinList(slices.Compact(all))
	case column != "result" || !strings.Contains(theirs, stillInUse):
		return own
	case strings.Contains(text, stillInUse):
		x, _ := strconv.Atoi(backendCount.FindString(text))
		y, _ := strconv.Atoi(backendCount.FindString(theirs))
		return strings.Replace(text, strconv.Itoa(x), strconv.Itoa(x+y), 1)
	}
	return theirs
}

func combineNumber[T int64 | float64](c combiningRule, column string, own any, theirs T) any {
	switch x, _ := own.(T); {
	case slices.Contains(c.sum, column):
		return x + theirs
	case slices.Contains(c.highest, column):
		return max(x, theirs)
	}
	return own
}

// combineKills returns the result of a KILL that has succeeded in both processes.
func combineKills(st parsedStatement, own, theirs status.Table) status.Table {
	var (
		killed  int64
		unknown = map[string]int{} // by id, the number of processes that do not have the client
	)
	for _, r := range append(status.Rows(own), status.Rows(theirs)...) {
		killed += r.Int("clients")
		_, ids, _ := strings.Cut(r["result"], "unknown client ")
		for id := range strings.SplitSeq(ids, ", ") {
			unknown[id]++
		}
	}
	t := killedTable(killed)
	if st.killsBlocker() {
		t = killedBlockerTable(killed > 0)
	} else if len(st.where) == 0 {
		var ended, missing []string
		for _, id := range st.args {
			if unknown[id.text] < 2 {
				ended = append(ended, id.text)
			} else {
				missing = append(missing, id.text)
			}
		}
		t = killedIDsTable(ended, missing)
	}
	t.Message = own.Message
	return t
}
