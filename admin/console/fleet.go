package console

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/cluster/agreement"
	"sluice.internal/sluice.git/cluster/fleet"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/tds"
)

// fleetVerbs are the commands that take the prefix FLEET.
var fleetVerbs = []string{"SHOW", "KILL", "PAUSE", "RESUME", "DISABLE", "ENABLE", "WAIT_CLOSE", "RELOAD", "CONFIRM", "REREAD", "TRACE"}

const (
	replyTimeout      = 5 * time.Second // timeout for a node's reply, in addition to the command's own wait
	reloadTimeout     = time.Minute
	maxNodeListLength = 1800 // maximum characters in a list of nodes; drivers truncate longer messages
)

// outcome is one node's result of a FLEET command.
type outcome struct {
	node string
	reply
	unresponsive bool // the node did not respond; Detail has the reason
}

// runOnAllNodes runs a command on every node and merges the results.
func (o *operator) runOnAllNodes(st parsedStatement, a *session.ConsoleAnswer) (status.Table, *refusal.Error) {
	if err := checkFleet(st); err != nil {
		return status.Table{}, err
	}
	payload, err := json.Marshal(o.newRequest(st))
	if err != nil {
		return status.Table{}, badCommand("%v", err)
	}
	ctx, cancel := o.callContext(st)
	defer cancel()
	results := o.status.Fleet.CallAll(ctx, fleetTopic, payload)
	if name, ok := st.where.Value("node"); ok {
		if results = slices.DeleteFunc(results, func(r fleet.Result) bool { return !strings.EqualFold(r.Node, name) }); len(results) == 0 {
			return status.Table{}, badCommand("unknown node %s; FLEET SHOW VERSION lists the nodes", name)
		}
	}
	all := outcomes(results)
	if i := slices.IndexFunc(all, outcome.killedOne); i >= 0 && st.killsBlocker() { // the node's other processes do not have the client
		all = all[i : i+1]
	}
	t, failure := merge(st, all)
	if _, oneNode := st.where.Value("node"); failure == nil && st.verb == "RELOAD" && !oneNode {
		if found := o.status.Agreement.Differences(o.ctx); len(found) > 0 {
			t, failure = status.Table{}, badCommand("all nodes reloaded, but writes may reach different servers: %.*s. Correct the files, and reload again", maxNodeListLength, agreement.Describe(found))
		}
	}
	if failure != nil {
		a.Nodes = new(session.ConsoleResult(mergeRows(all, true)))
	}
	return t, failure
}

func (o *operator) newRequest(st parsedStatement) request {
	r := request{Verb: st.verb, Where: st.where, Limit: st.limit, Caller: callerWithRank(o.status.Config().Admin, o.user, o.rank), From: o.from}
	for _, t := range st.args {
		r.Args = append(r.Args, argument{t.text, t.quoted})
	}
	return r
}

// callContext returns the context in which other processes are called for a command.
func (o *operator) callContext(st parsedStatement) (context.Context, context.CancelFunc) {
	if st.waitsForClients() {
		return context.WithTimeout(o.waiting, o.fleetTimeout(st))
	}
	return context.WithTimeout(o.ctx, o.fleetTimeout(st))
}

// checkFleet refuses commands that have no safe meaning on all nodes.
func checkFleet(st parsedStatement) *refusal.Error {
	_, oneNode := st.where.Value("node")
	_, byID := st.where.Value("client")
	switch {
	case st.verb == "RECONNECT", st.verb == "FORGET", st.verb == "SHOW" && len(st.args) > 0 && wordIn(st.args[0], []string{"NODES", "HELP"}):
		return badCommand("this command already applies to all nodes; omit FLEET")
	case !slices.Contains(fleetVerbs, st.verb):
		return badCommand("FLEET works with %s", strings.Join(fleetVerbs, ", "))
	case st.killsBlocker() && !oneNode:
		return badCommand(killBlockerUsage)
	case st.verb == "KILL" && (byID || len(st.args) > 0) && !oneNode:
		return badCommand("each node has its own client ids: use FLEET KILL WHERE node = '...' AND client = ...")
	}
	return nil
}

// fleetTimeout returns how long nodes may take to respond to a command.
func (o *operator) fleetTimeout(st parsedStatement) time.Duration {
	switch st.verb {
	case "RELOAD", "CONFIRM":
		return reloadTimeout
	case "RESUME": // each node first compares its routing with the others
		return agreement.Timeout + replyTimeout
	case "PAUSE", "WAIT_CLOSE":
		wait, _ := parseTimeout(st.verb, st.args[max(len(st.args)-1, 0):])
		return max(wait, pauseWait) + replyTimeout
	}
	return replyTimeout
}

func outcomes(results []fleet.Result) []outcome {
	all := make([]outcome, len(results))
	for i, r := range results {
		all[i].node = r.Node
		if err := r.Decode(&all[i].reply); err != nil {
			all[i].reply, all[i].unresponsive = reply{Cause: refusal.BadCommand, Detail: err.Error()}, true
		}
	}
	return all
}

// merge combines the nodes' outcomes into the result of a FLEET command. If every node failed, the
// result is an error. If only some failed, SHOW and TRACE return the other nodes' rows and name the
// failed nodes. A command that changes state returns only an error in that case, because many drivers
// miss an error that follows rows.
func merge(st parsedStatement, all []outcome) (status.Table, *refusal.Error) {
	var done, failed []string
	for _, n := range all {
		if n.Cause != 0 {
			failed = append(failed, n.node+": "+n.Detail)
		} else {
			done = append(done, n.node+": "+n.summary())
		}
	}
	sameError := !slices.ContainsFunc(all, func(n outcome) bool { return n.unresponsive || n.Cause == 0 || n.Detail != all[0].Detail })
	switch {
	case sameError:
		return status.Table{}, &refusal.Error{Cause: all[0].Cause, Detail: all[0].Detail}
	case len(done) == 0:
		return status.Table{}, badCommand("no node confirmed FLEET %s. %s", st.verb, joinNodeMessages(failed))
	case len(failed) > 0 && !st.isReadOnly():
		return status.Table{}, badCommand("FLEET %s is incomplete, and nothing was undone. Not confirmed by %s. Done on %s", st.verb, joinNodeMessages(failed), joinNodeMessages(done))
	}
	t := mergeRows(all, st.isReadOnly())
	t.Message = status.OmittedRowsMessage(t.LeftOut)
	if len(failed) > 0 {
		t.Message = strings.TrimSpace("No rows from " + joinNodeMessages(failed) + ". " + t.Message)
	}
	return t, nil
}

func (n outcome) killedOne() bool {
	return n.Cause == 0 && slices.ContainsFunc(status.Rows(n.table()), func(r status.Row) bool { return r.Int("clients") == 1 })
}

// summary describes a node's result in a few words.
func (n outcome) summary() string {
	at := slices.IndexFunc(n.Columns, func(c column) bool { return c.Name == "result" })
	if len(n.Rows) == 1 && at >= 0 && at < len(n.Rows[0]) && n.Rows[0][at] != nil {
		return *n.Rows[0][at]
	}
	return fmt.Sprintf("%d buckets", len(n.Rows))
}

// joinNodeMessages joins one message per node into a text that fits in an error. It truncates long
// messages. If it still runs out of room, it ends with "and N more".
func joinNodeMessages(lines []string) string {
	var b strings.Builder
	for i, line := range lines {
		if b.Len() > maxNodeListLength/2 {
			fmt.Fprintf(&b, "; and %d more", len(lines)-i)
			break
		}
		if i > 0 {
			b.WriteString("; ")
		}
		fmt.Fprintf(&b, "%.*s", max(maxNodeListLength/2/len(lines)-2, 40), line)
	}
	return b.String()
}

// mergeRows builds one table from the rows of all nodes, with the node's name as the first column. It
// matches columns by name, because nodes may run different versions. If failures is true, it appends
// the column node_error, and each failed node gets one row with its error there.
func mergeRows(all []outcome, failures bool) status.Table {
	t := status.NewTable("node")
	at := map[string]int{}
	for _, n := range all {
		for _, c := range n.Columns {
			if _, known := at[c.Name]; !known && c.Name != "node" {
				at[c.Name] = len(t.Columns)
				t.Columns = append(t.Columns, tds.ResultColumn{Name: c.Name, Kind: c.Kind})
			}
		}
	}
	if failures {
		t.Columns = append(t.Columns, tds.ResultColumn{Name: "node_error"})
	}
	addRow := func(node string) []any {
		row := make([]any, len(t.Columns))
		row[0], t.Rows = node, append(t.Rows, row)
		return row
	}
	for _, n := range all {
		t.LeftOut += n.LeftOut
		if n.Cause != 0 {
			addRow(n.node)[len(t.Columns)-1] = n.Detail
		}
		for _, texts := range n.Rows {
			row := addRow(n.node)
			for i, text := range texts[:min(len(texts), len(n.Columns))] {
				if to, ok := at[n.Columns[i].Name]; ok && text != nil {
					row[to] = valueOf(t.Columns[to].Kind, *text)
				}
			}
		}
	}
	return t
}

// valueOf parses a cell that status.Text has formatted.
func valueOf(kind tds.ResultKind, text string) any {
	var (
		v   any = text
		err error
	)
	switch kind {
	case tds.ResultInt:
		v, err = strconv.ParseInt(text, 10, 64)
	case tds.ResultFloat:
		v, err = strconv.ParseFloat(text, 64)
	case tds.ResultBit:
		v, err = strconv.ParseBool(text)
	default:
	}
	if err != nil {
		return nil
	}
	return v
}
