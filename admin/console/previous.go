package console

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"sync"

	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/cluster/fleet"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/limits"
)

// After an upgrade, a command for this node also runs in the node's previous processes. A FLEET command does not use
// this file's forwarding, because it calls every process directly.

// ErrPreviousNotReloaded means that the serving process has reloaded, but a previous process has not
// confirmed its own reload.
var ErrPreviousNotReloaded = errors.New("the serving process has reloaded, but the clients of the previous process may still use the old routes")

// callPrevious runs a command in a previous process. The reply is empty if that process has ended, or does not have
// the bucket or client that the command names.
func callPrevious(ctx context.Context, f *fleet.Fleet, p limits.Process, r request) reply {
	payload, _ := json.Marshal(r) // encoding plain values cannot fail
	answer, err := f.CallPrevious(ctx, p, fleetTopic, payload)
	theirs := outcomes([]fleet.Result{{Reply: answer, Err: err}})[0].reply
	if errors.Is(err, fleet.ErrNoPrevious) || isUnknownClientOrBucket(theirs.Detail) {
		return reply{}
	}
	return theirs
}

func isUnknownClientOrBucket(detail string) bool {
	return strings.HasPrefix(detail, "unknown client") || strings.HasPrefix(detail, "unknown bucket")
}

// runOnNode runs a command in this process, and also in the previous ones if combiningRules lists it.
func (o *operator) runOnNode(st parsedStatement, a *session.ConsoleAnswer) (status.Table, *refusal.Error) {
	how, shared := combiningRules[st.combiningRuleKey()]
	if o.remote || !shared {
		return o.runInProcess(st, a)
	}
	previous := o.status.Fleet.Previous()
	if len(previous) == 0 {
		return o.runInProcess(st, a)
	}
	if o.status.Fleet.Alone() {
		how = how.forStandalone()
	}
	ctx, cancel := o.callContext(st)
	defer cancel()
	r := o.newRequest(st)
	var (
		replies []func() reply
		asking  sync.WaitGroup
	)
	defer asking.Wait()
	for _, p := range previous {
		ask := sync.OnceValue(func() reply { return callPrevious(ctx, o.status.Fleet, p, r) })
		replies = append(replies, ask)
		switch {
		case st.waitsForClients():
			asking.Go(func() { ask() })
		// Ask the oldest process first, so that a client that moves to a newer process is not missed.
		case st.verb == "KILL", st.verb == "SHOW":
			ask()
		}
	}
	t, err := o.runInProcess(st, a)
	if err != nil && !isUnknownClient(err) {
		return t, err
	}
	for _, ask := range replies {
		theirs := ask() // call even after a failure, so that the command reaches every process that it can
		if err == nil || isUnknownClient(err) {
			t, err = how.addReply(st, t, err, theirs)
		}
	}
	return t, err
}

func isUnknownClient(err *refusal.Error) bool { return strings.HasPrefix(err.Detail, "unknown client") }

// addReply merges the reply of a previous process into own, the result so far. err is the error so far:
// either nil or "unknown client".
func (c combiningRule) addReply(st parsedStatement, own status.Table, err *refusal.Error, theirs reply) (status.Table, *refusal.Error) {
	switch {
	case theirs.Cause != 0 && (err != nil || !st.isReadOnly()):
		return status.Table{}, badCommand("%s is incomplete, and nothing was undone. Not confirmed by the node's previous process: %s", st.verb, theirs.Detail)
	case theirs.Cause != 0:
		own.Message = strings.TrimSpace("No rows from the node's previous process: " + theirs.Detail + ". " + own.Message)
	case len(theirs.Columns) == 0:
	case err != nil:
		return theirs.table(), nil
	case st.verb == "KILL":
		return combineKills(st, own, theirs.table()), nil
	default:
		return c.combine(own, theirs.table(), st.limit), nil
	}
	return own, err
}

func (o *operator) runInProcess(st parsedStatement, a *session.ConsoleAnswer) (status.Table, *refusal.Error) {
	switch st.verb {
	case "SHOW":
		return o.show(st)
	case "TRACE":
		return o.trace(st)
	}
	return o.dispatchCommand(st, a)
}

// combiningRuleKey returns the argument of SHOW in lower case, or else the verb.
func (st parsedStatement) combiningRuleKey() string {
	if st.verb == "SHOW" && len(st.args) > 0 {
		return strings.ToLower(st.args[0].text)
	}
	return st.verb
}

func (r reply) table() status.Table {
	t := mergeRows([]outcome{{reply: r}}, false)
	t.Columns = t.Columns[1:] // drop the column with the node's name
	for i, row := range t.Rows {
		t.Rows[i] = row[1:]
	}
	return t
}
