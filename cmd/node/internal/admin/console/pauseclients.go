package console

import (
	"slices"
	"strconv"
	"strings"

	"sluice.internal/sluice.git/actors/refusal"
	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/cmd/node/internal/admin/status"
	"sluice.internal/sluice.git/cmd/node/internal/cluster/pause"
)

// PAUSE and RESUME by database, user, application or address act on all nodes.

// pauseKinds maps each keyword or WHERE key that selects clients to its kind of pause.
var pauseKinds = map[string]session.PauseKind{
	"database": session.PauseDatabase, "user": session.PauseUser, "address": session.PauseAddress,
	"application": session.PauseApplication, "app": session.PauseApplication,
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
	session.Pause
	seconds []token // the timeout of PAUSE; at most one token
	to      []token // the target bucket of RESUME; at most one token
	force   bool
}

// parsePause reads "kind name [options]" or "[options] WHERE kind = name".
func parsePause(st parsedStatement) (c pauseCommand, ok bool) {
	var rest []token
	switch {
	case len(st.where) == 1:
		c.Pause, rest = session.Pause{Kind: pauseKinds[st.where[0].Key], Name: st.where[0].Value}, st.args
	case len(st.where) == 0 && len(st.args) > 1:
		c.Pause, rest = session.Pause{Kind: pauseKinds[strings.ToLower(st.args[0].text)], Name: st.args[1].text}, st.args[2:]
	}
	if c.force = len(rest) > 0 && rest[len(rest)-1].is("FORCE"); c.force {
		rest = rest[:len(rest)-1]
	}
	switch {
	case st.verb == "PAUSE" && len(rest) == 1:
		c.seconds, rest = rest, nil
	case st.verb == "RESUME" && len(rest) == 2 && rest[0].is("TO") && (c.Kind == session.PauseDatabase || c.Kind == session.PauseUser):
		c.to, rest = rest[1:], nil
	}
	return c, c.Kind != "" && len(rest) == 0
}

// authorName returns "user on node", which is recorded as the author of pauses and moves.
func (o *operator) authorName() string { return o.user + " on " + o.status.Name() }

func (o *operator) pauseClients(st parsedStatement) (status.Table, *refusal.Error) {
	c, ok := parsePause(st)
	if !ok {
		return status.Table{}, badCommand("expected PAUSE DATABASE name [seconds] [FORCE] or RESUME DATABASE name [TO bucket] [FORCE], or the same with one USER, APPLICATION or ADDRESS; quote a name that contains spaces or punctuation")
	}
	if st.verb == "RESUME" {
		return o.resumeClients(c)
	}
	wait, bad := parseTimeout("PAUSE", c.seconds)
	if bad != nil {
		return status.Table{}, bad
	}
	nodes, err := o.status.Pauses.Pause(o.ctx, pause.Command{Pause: c.Pause, By: o.authorName(), Wait: wait, Force: c.force})
	if err != nil {
		return status.Table{}, badCommand("PAUSE %v: %v", c.Pause, err)
	}
	t := status.NewTable("node", "bucket", "waiting:i", "holding:i", "result")
	for _, n := range nodes {
		result := "paused: no request is running and no transaction is open"
		if n.Holding > 0 {
			result += "; " + strconv.Itoa(n.Holding) + " idle clients still hold a server connection"
		}
		if n.Warning != "" {
			result += "; warning: " + n.Warning
		}
		t.Add(n.Name, n.Bucket, n.Waiting, n.Holding, result)
	}
	return t, nil
}

func (o *operator) resumeClients(c pauseCommand) (status.Table, *refusal.Error) {
	order := pause.ResumeCommand{Pause: c.Pause, By: o.authorName(), Force: c.force}
	for _, to := range c.to {
		b, bad := o.bucket(to)
		if bad != nil {
			return status.Table{}, bad
		}
		order.To = b.ID
	}
	nodes, err := o.status.Pauses.Resume(o.ctx, order)
	if err != nil {
		return status.Table{}, badCommand("RESUME %v: %v", c.Pause, err)
	}
	t := status.NewTable("node", "bucket", "result", "recorded:b")
	if len(nodes) == 0 {
		t.Add(o.status.Name(), "", c.String()+" is not paused", false)
	}
	for _, n := range nodes {
		result := "resumed"
		if n.Err != nil {
			result = "not confirmed (" + n.Err.Error() + "): the node resumes when it next reads the pauses"
		} else if n.Held != "" {
			result = "held until its mapping is corrected: " + n.Held
		}
		t.Add(n.Name, n.Bucket, result, n.Recorded)
	}
	return t, nil
}

// forgetMoves carries out FORGET MOVE and FORGET ALL MOVES.
func (o *operator) forgetMoves(args []token) (status.Table, *refusal.Error) {
	var tenant *session.Pause
	switch {
	case len(args) == 2 && args[0].is("ALL") && args[1].is("MOVES"):
	case len(args) == 3 && args[0].is("MOVE") && wordIn(args[1], []string{"DATABASE", "USER"}):
		tenant = &session.Pause{Kind: pauseKinds[strings.ToLower(args[1].text)], Name: args[2].text}
	default:
		return status.Table{}, badCommand("expected FORGET MOVE DATABASE name, FORGET MOVE USER name or FORGET ALL MOVES")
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
