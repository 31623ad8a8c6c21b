package console

import (
	"slices"
	"strconv"
	"strings"

	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/cluster/pause"
	"sluice.internal/sluice.git/internal/refusal"
)

// PAUSE and RESUME by database, user, server name, application or address act on all nodes.

// pauseKinds maps each keyword or WHERE key that selects clients to its kind of pause.
var pauseKinds = map[string]session.PauseKind{
	"database": session.PauseDatabase, "user": session.PauseUser, "address": session.PauseAddress,
	"application": session.PauseApplication, "app": session.PauseApplication, "server_name": session.PauseServerName,
}

// pausesClients reports whether st is a PAUSE or RESUME of clients, such as PAUSE DATABASE sales,
// rather than of buckets. A bucket may itself be named "database". Then PAUSE database and PAUSE
// database 30 mean that bucket.
func (o *operator) pausesClients(st parsedStatement) bool {
	switch {
	case st.verb != "PAUSE" && st.verb != "RESUME":
		return false
	case slices.ContainsFunc(st.where, func(t status.Term) bool { return pauseKinds[t.Key] != "" }):
		return true
	case len(st.args) == 0 || st.args[0].quoted || pauseKinds[strings.ToLower(st.args[0].text)] == "":
		return false
	}
	named := len(st.args) > 1
	if len(st.args) == 2 && st.verb == "PAUSE" && !st.args[1].quoted {
		_, notSeconds := strconv.Atoi(st.args[1].text)
		named = notSeconds != nil
	}
	_, noBucket := o.bucket(st.args[0])
	return named || noBucket != nil
}

// pauseCommand is a PAUSE or RESUME of clients.
type pauseCommand struct {
	names   []session.Pause // more than one if the command has a list, even if the list repeats a name
	seconds []token         // the timeout of PAUSE; at most one token
	to      []token         // the target bucket of RESUME; at most one token
	force   bool
}

// parsePause reads "kind name [, name]... [options]" or "[options] WHERE kind = name".
func parsePause(st parsedStatement) (c pauseCommand, ok bool) {
	var kind session.PauseKind
	var rest []token
	switch {
	case len(st.where) == 1:
		kind, rest = pauseKinds[st.where[0].Key], st.args
		c.names = []session.Pause{{Kind: kind, Name: st.where[0].Value}}
	case len(st.where) == 0 && len(st.args) > 1:
		kind = pauseKinds[strings.ToLower(st.args[0].text)]
		var names []token
		names, rest = cutList(st.args[1:])
		for _, t := range names {
			if len(names) > 1 && (t.is("FORCE") || !t.quoted && !isWordByte(t.text[0])) { // a stray comma
				return c, false
			}
			c.names = append(c.names, session.Pause{Kind: kind, Name: t.text})
		}
	}
	c.force = len(rest) > 0 && rest[len(rest)-1].is("FORCE")
	if c.force {
		rest = rest[:len(rest)-1]
	}
	switch {
	case st.verb == "PAUSE" && len(rest) == 1 && !rest[0].is(","):
		c.seconds, rest = rest, nil
	case st.verb == "RESUME" && len(rest) == 2 && rest[0].is("TO") && kind != session.PauseApplication && kind != session.PauseAddress:
		c.to, rest = rest[1:], nil
	}
	return c, kind != "" && len(rest) == 0
}

// cutList splits off the comma-separated tokens with which ts begins. ts must not be empty.
func cutList(ts []token) (items, rest []token) {
	items, rest = []token{ts[0]}, ts[1:]
	for len(rest) > 1 && rest[0].is(",") {
		items, rest = append(items, rest[1]), rest[2:]
	}
	return items, rest
}

// authorName returns "user on node", which is recorded as the author of pauses and moves.
func (o *operator) authorName() string { return o.user + " on " + o.status.Name() }

func (o *operator) pauseClients(st parsedStatement, a *session.ConsoleAnswer) (status.Table, *refusal.Error) {
	o.outcomes = nil
	c, ok := parsePause(st)
	if !ok {
		return status.Table{}, badCommand("expected PAUSE DATABASE name [, name]... [seconds] [FORCE] or RESUME DATABASE name [, name]... [TO bucket] [FORCE], or the same with USER, SERVER_NAME, APPLICATION or ADDRESS; quote a name that contains spaces or punctuation")
	}
	if len(c.names) > pause.MaxPauses {
		return status.Table{}, badCommand("%s: nothing was changed, because the list has %d names, and the limit is %d", st.verb, len(c.names), pause.MaxPauses)
	}
	run, byNode, byName := o.runPause, pausedNodes, pausedNames
	if st.verb == "RESUME" {
		run = o.runResume
		byNode = o.resumedNodes
		byName = resumedNames
	}
	all, bad := run(c)
	switch {
	case bad != nil:
		return status.Table{}, bad
	case len(c.names) > 1:
		o.outcomes = func() status.Table { return byName(all) }
		if bad = listError(st.verb, all); bad != nil {
			a.Outcomes = new(session.ConsoleResult(byName(all)))
			return status.Table{}, bad
		}
		return byName(all), nil
	case all[0].Err != nil:
		return status.Table{}, badCommand("%s %v: %v", st.verb, all[0].Pause, all[0].Err)
	}
	return byNode(all[0]), nil
}

func (o *operator) runPause(c pauseCommand) ([]pause.Outcome, *refusal.Error) {
	wait, bad := parseTimeout("PAUSE", c.seconds)
	if bad != nil {
		return nil, bad
	}
	return o.status.Pauses.Pause(o.waiting, pause.Command{Names: c.names, By: o.authorName(), Wait: wait, Force: c.force}), nil
}

func (o *operator) runResume(c pauseCommand) ([]pause.Outcome, *refusal.Error) {
	order := pause.ResumeCommand{Names: c.names, By: o.authorName(), Force: c.force}
	for _, to := range c.to {
		b, bad := o.bucket(to)
		if bad != nil {
			return nil, bad
		}
		order.To = b.ID
	}
	return o.status.Pauses.Resume(o.ctx, order), nil
}

// forgetMoves carries out FORGET MOVE and FORGET ALL MOVES.
func (o *operator) forgetMoves(args []token) (status.Table, *refusal.Error) {
	var tenant *session.Pause
	switch {
	case len(args) == 2 && args[0].is("ALL") && args[1].is("MOVES"):
	case len(args) == 3 && args[0].is("MOVE") && wordIn(args[1], []string{"DATABASE", "USER", "SERVER_NAME"}):
		tenant = &session.Pause{Kind: pauseKinds[strings.ToLower(args[1].text)], Name: args[2].text}
	default:
		return status.Table{}, badCommand("expected FORGET MOVE DATABASE name, FORGET MOVE USER name, FORGET MOVE SERVER_NAME name or FORGET ALL MOVES")
	}
	n, err := o.status.Pauses.Forget(o.ctx, tenant, o.authorName())
	if err != nil {
		return status.Table{}, badCommand("FORGET: %v", err)
	}
	if n == 0 && tenant != nil {
		return status.Table{}, badCommand("no move of %v is recorded; SHOW MOVES lists them", *tenant)
	}
	return textResult("records cleared on all nodes: " + strconv.Itoa(n)), nil
}
