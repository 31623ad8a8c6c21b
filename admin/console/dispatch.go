package console

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/cluster/pause"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/internal/sleep"
	"sluice.internal/sluice.git/internal/startupkey"
)

// This file runs the commands that change state.

const (
	inspectTimeout = time.Second      // timeout for a governor's reply
	pauseWait      = 10 * time.Second // how long PAUSE waits by default
	maxPauseWait   = 10 * time.Minute
	pausePoll      = 10 * time.Millisecond
)

// maxArgs is the maximum number of arguments of each command.
var maxArgs = map[string]int{"PAUSE": 2, "RESUME": 2, "DISABLE": 1, "ENABLE": 1, "RECONNECT": 2, "WAIT_CLOSE": 2, "KILL": 1000, "SHUTDOWN": 1, "CONFIRM": 2, "RELOAD": 2003, "REREAD": 2, "FORGET": 3}

// dispatchCommand executes a command that changes state.
func (o *operator) dispatchCommand(st parsedStatement, a *session.ConsoleAnswer) (status.Table, *refusal.Error) {
	if st.verb == "CONFIRM" && len(st.args) > 0 && st.args[0].is("SERVER") && len(st.where) == 0 {
		return o.addLocalOnlyNote(o.confirmServer(st.args[1:]))
	}
	if most := maxArgs[st.verb]; len(st.args) > most {
		return status.Table{}, badCommand("%s: unexpected text after %q", st.verb, parsedStatement{verb: st.verb, args: st.args[:most]}.String())
	}
	if _, ok := st.where.Value("node"); ok {
		return status.Table{}, badCommand("WHERE node requires the FLEET prefix")
	}
	if len(st.where) > 0 && st.verb != "KILL" {
		return status.Table{}, badCommand("%s does not accept WHERE", st.verb)
	}
	switch st.verb {
	case "PAUSE":
		return o.addLocalOnlyNote(o.pause(st.args, st.allNodes))
	case "RESUME":
		return o.addLocalOnlyNote(o.resume(st.args, st.allNodes))
	case "DISABLE", "ENABLE":
		return o.addLocalOnlyNote(o.disable(st))
	case "RECONNECT":
		return o.reconnect(st.args)
	case "WAIT_CLOSE":
		return o.addLocalOnlyNote(o.waitClose(st.args))
	case "FORGET":
		return o.forgetMoves(st.args)
	case "REREAD":
		return o.addLocalOnlyNote(o.reread(st.args))
	case "KILL":
		return o.addLocalOnlyNote(o.kill(st))
	case "CONFIRM":
		return o.addLocalOnlyNote(o.confirm(st.args))
	case "RELOAD":
		return o.addLocalOnlyNote(o.reload(st.args))
	case "DRAIN", "SHUTDOWN":
		return o.shutDown(st.args, a)
	}
	return status.Table{}, badCommand("%s cannot be run here", st.verb)
}

func (o *operator) shutDown(args []token, a *session.ConsoleAnswer) (status.Table, *refusal.Error) {
	if len(args) > 0 && !wordIn(args[0], []string{"WAIT_FOR_CLIENTS", "WAIT_FOR_SERVERS"}) {
		return status.Table{}, badCommand("SHUTDOWN accepts only WAIT_FOR_CLIENTS; it always waits for clients, for up to shutdown_timeout")
	}
	a.After = o.node.Stop // stop only after the response is sent
	return textResult("the node is draining and will then stop; this console stays available until then"), nil
}

// addLocalOnlyNote reminds the operator that a command without FLEET affects only this node. It
// puts the reminder in t.Message if the node is in a fleet. err is returned unchanged.
func (o *operator) addLocalOnlyNote(t status.Table, err *refusal.Error) (status.Table, *refusal.Error) {
	if !o.remote && !o.status.Fleet.Alone() {
		t.Message = "This command applied only to node " + o.status.Name() + ". Use the FLEET prefix to run it on all nodes."
	}
	return t, err
}

// textResult returns a table with a single text value.
func textResult(text string) status.Table {
	t := status.NewTable("result")
	t.Add(text)
	return t
}

// buckets returns the bucket that a command's first argument names, and the remaining arguments. If
// the command has no arguments, or only a timeout, it returns all buckets.
func (o *operator) buckets(args []token) (about []status.Bucket, rest []token, err *refusal.Error) {
	all := o.status.Buckets()
	if len(args) == 0 {
		return all, nil, nil
	}
	b, err := o.bucket(args[0])
	if err == nil {
		return []status.Bucket{b}, args[1:], nil
	}
	if _, bad := strconv.Atoi(args[0].text); bad != nil || args[0].quoted || len(args) > 1 {
		return nil, nil, err
	}
	return all, args, nil // the argument is a timeout in seconds, not a bucket
}

// parseTimeout parses a command's timeout argument.
func parseTimeout(verb string, args []token) (time.Duration, *refusal.Error) {
	if len(args) == 0 {
		return pauseWait, nil
	}
	n, err := strconv.Atoi(args[0].text)
	if err != nil || n < 0 || n > int(maxPauseWait.Seconds()) {
		return 0, badCommand("%s: %q is not a number of seconds from 0 to %d", verb, args[0].text, int(maxPauseWait.Seconds()))
	}
	return time.Duration(n) * time.Second, nil
}

// sendToGovernors sends a message to the buckets' governors, and returns the buckets that have accepted it. It
// omits those that have stopped and closed their backends, as in a process that is about to exit.
func sendToGovernors(to []status.Bucket, m bucket.Msg) (accepted []status.Bucket, _ *refusal.Error) {
	for _, b := range to {
		switch err := b.Governor.Tell(m); {
		case err == nil:
			accepted = append(accepted, b)
		case !errors.Is(err, actor.ErrStopped) || b.Gauges.Open.Load() > 0:
			return nil, badCommand("bucket %s did not accept the command: %v", b.ID, err)
		}
	}
	return accepted, nil
}

// allBucketsMatch returns a function that reports whether f is true for all buckets.
func allBucketsMatch(all []status.Bucket, f func(*bucket.Gauges) bool) func() bool {
	return func() bool {
		return !slices.ContainsFunc(all, func(b status.Bucket) bool { return !f(b.Gauges) })
	}
}

func (o *operator) pause(args []token, allNodes bool) (status.Table, *refusal.Error) {
	about, rest, err := o.buckets(args)
	if err != nil {
		return status.Table{}, err
	}
	wait, err := parseTimeout("PAUSE", rest)
	if err != nil {
		return status.Table{}, err
	}
	warning := o.orderBuckets(about, pause.BucketCommand{Pause: true, Fleet: allNodes})
	if about, err = sendToGovernors(about, bucket.Pause{}); err != nil {
		return status.Table{}, err
	}
	waitUntil(o.ctx, inspectTimeout, allBucketsMatch(about, func(g *bucket.Gauges) bool { return g.Paused.Load() == 1 }))
	waitUntil(o.waiting, wait, allBucketsMatch(about, func(g *bucket.Gauges) bool { return g.Open.Load() == 0 || g.Paused.Load() == 0 }))
	if err := o.checkStillPaused(about); err != nil {
		return status.Table{}, err
	}
	return bucketStateTable(about, func(b status.Bucket) string {
		if n := b.Gauges.Open.Load(); n > 0 {
			return "paused, but " + strconv.FormatInt(n, 10) + " backends are " + stillInUse + ": SHOW BACKENDS " + b.ID + " lists their clients" + warning
		}
		return "paused: no backend is open" + warning
	}), nil
}

// waitUntil polls until f returns true, the timeout expires or ctx ends.
func waitUntil(ctx context.Context, most time.Duration, f func() bool) {
	ctx, cancel := context.WithTimeout(ctx, most)
	defer cancel()
	tick := time.NewTicker(pausePoll)
	defer tick.Stop()
	for !f() {
		if !sleep.Until(ctx, tick.C) {
			return
		}
	}
}

func (o *operator) resume(args []token, allNodes bool) (status.Table, *refusal.Error) {
	force := len(args) > 0 && args[len(args)-1].is("FORCE")
	if force && len(args) == 1 { // a bucket may be named FORCE
		_, unknown := o.bucket(args[0])
		force = unknown != nil
	}
	if force {
		args = args[:len(args)-1]
	}
	if len(args) > 1 {
		return status.Table{}, badCommand("RESUME: unexpected text after %q", parsedStatement{verb: "RESUME", args: args[:1]}.String())
	}
	about, rest, err := o.buckets(args)
	if err == nil && len(rest) > 0 {
		err = badCommand("unknown bucket %s", rest[0].text)
	}
	if err == nil && !force {
		err = o.checkAgreement(about, allNodes)
	}
	if err != nil {
		return status.Table{}, err
	}
	warning := o.orderBuckets(about, pause.BucketCommand{Fleet: allNodes})
	if about, err = sendToGovernors(about, bucket.Resume{}); err != nil {
		return status.Table{}, err
	}
	waitUntil(o.ctx, inspectTimeout, allBucketsMatch(about, func(g *bucket.Gauges) bool { return g.Paused.Load() == 0 }))
	return bucketStateTable(about, func(status.Bucket) string { return "resumed" + warning }), nil
}

// disable runs DISABLE and ENABLE, which reject or admit a bucket's new clients.
func (o *operator) disable(st parsedStatement) (status.Table, *refusal.Error) {
	if len(st.args) == 0 {
		return status.Table{}, badCommand("%s requires a bucket", st.verb)
	}
	b, err := o.bucket(st.args[0])
	if err != nil {
		return status.Table{}, err
	}
	text := "new clients are accepted"
	b.Disabled.Store(st.verb == "DISABLE")
	if b.Disabled.Load() {
		text = "new clients are rejected; existing clients stay connected"
	}
	return bucketStateTable([]status.Bucket{b}, func(status.Bucket) string { return text }), nil
}

// reconnect closes the idle backends of a bucket or database on all nodes. Backends in use are
// closed when they are released.
func (o *operator) reconnect(args []token) (status.Table, *refusal.Error) {
	about, database, text := o.status.Buckets(), "", "idle backends are closed; busy backends will be closed on release"
	if len(args) > 0 {
		b, err := o.bucket(args[0])
		if err != nil {
			return status.Table{}, err
		}
		about = []status.Bucket{b}
	}
	if len(args) > 1 {
		database = args[1].text
		text = "idle backends in " + database + " are closed; busy backends will be closed on release"
	}
	var failure *refusal.Error
	seen := map[string]bool{} // one call covers all buckets of a server
	for _, b := range about {
		if server := strings.ToLower(b.Address); !seen[server] {
			seen[server] = true
			if err := o.node.Vacate(b.ID, database); err != nil && failure == nil {
				failure = badCommand("RECONNECT may have left connections of bucket %s open: %v. Run it again", b.ID, err)
			}
		}
	}
	if failure != nil {
		o.reconnectErr = failure
		return status.Table{}, failure
	}
	return bucketStateTable(about, func(status.Bucket) string { return text }), nil
}

// waitClose waits for the backends that were in use during RECONNECT to close.
func (o *operator) waitClose(args []token) (status.Table, *refusal.Error) {
	about, rest, err := o.buckets(args)
	if err != nil {
		return status.Table{}, err
	}
	wait, err := parseTimeout("WAIT_CLOSE", rest)
	if err != nil {
		return status.Table{}, err
	}
	left := func(b status.Bucket) int { return o.status.CountRetiringBackends(o.ctx, b) }
	waitUntil(o.waiting, wait, func() bool {
		return !slices.ContainsFunc(about, func(b status.Bucket) bool { return left(b) > 0 })
	})
	return bucketStateTable(about, func(b status.Bucket) string {
		if n := left(b); n > 0 {
			return strconv.Itoa(n) + " backends opened before RECONNECT are " + stillInUse + ": SHOW BACKENDS " + b.ID + " lists their clients"
		}
		return "all backends opened before RECONNECT are closed"
	}), nil
}

// bucketStateTable returns a table of the buckets' states, with the command's result for each.
func bucketStateTable(about []status.Bucket, result func(status.Bucket) string) status.Table {
	t := status.NewTable("bucket", "paused:b", "in_use:i", "open:i", "waiting:i", "result")
	for _, b := range about {
		g := b.Gauges
		t.Add(b.ID, g.Paused.Load() == 1, g.InUse()+g.Dialing.Load(), g.Open.Load(), b.Sessions.Waiting(), result(b))
	}
	return t
}

// rejectSet rejects SET with an error that tells the user to edit the configuration, so that the change also
// survives a restart.
func (o *operator) rejectSet(args []token) *refusal.Error {
	asked := args[0].text
	for _, v := range o.status.Config().ShortValues() {
		if !strings.EqualFold(v.Key, asked) && !strings.HasSuffix(strings.ToLower(v.Key), "."+strings.ToLower(asked)) {
			continue
		}
		how := "change it there, then RELOAD"
		if v.From == "default" {
			how = "set it in the configuration, then RELOAD"
		}
		if !v.Live {
			how = strings.Replace(how, "RELOAD", startupkey.Action(), 1)
		}
		return badCommand("SET cannot change settings. %s is %q (%s): %s", v.Key, v.Value, v.From, how)
	}
	return badCommand("SET cannot change settings, and %s is not a known setting; SHOW CONFIG lists them", asked)
}
