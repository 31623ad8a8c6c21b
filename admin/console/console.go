// Package console implements the admin console, to which operators connect as to a database.
// A new command is declared in commands.go and run from dispatch.go; fleet.go lists those that accept
// FLEET. The tables that SHOW returns are in package status.
package console

import (
	"context"
	"crypto/hmac"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strconv"
	"strings"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/tds"
)

// Node is the part of a node that console commands control.
type Node interface {
	// ReloadAndDescribe reloads the configuration, and returns what has changed. If tenants would lose
	// their routing rule and fall back to another server, the operator must confirm how many.
	// fallbacks is that number. redirects has the tokens of the redirects that the operator confirms.
	ReloadAndDescribe(fallbacks int, redirects ...string) (Reloaded, error)
	// Vacate makes all nodes close their idle connections to a database of a bucket's server. An
	// empty database means all databases. The error names the nodes that have not confirmed.
	Vacate(bucket, database string) error
	// Stop drains the node and shuts it down.
	Stop()
}

// Console lets the logins in admin.users inspect and administer the node over TDS. It implements
// session.Console.
type Console struct {
	ctx      context.Context // ends when the console closes
	node     Node
	status   *status.Node
	log      *slog.Logger
	database string
	users    map[string]user // by name in lower case
}

type user struct {
	name     string
	password bucket.Digest
	rank     int
}

// ranks orders the roles. Each role includes those of lower rank.
var ranks = map[string]int{configs.RoleStats: 1, configs.RoleOperator: 2, configs.RoleAdmin: 3}

// New returns the console, or nil if the configuration has no console users. It serves until ctx
// ends.
func New(ctx context.Context, cfg *configs.Config, n Node, s *status.Node, log *slog.Logger) session.Console {
	if len(cfg.Admin.Users) == 0 {
		return nil
	}
	c := &Console{ctx: ctx, node: n, status: s, log: log, database: cfg.Admin.Database, users: map[string]user{}}
	for _, u := range cfg.Admin.Users {
		name := strings.ToLower(u.User)
		c.users[name] = user{name: u.User, password: s.Sessions.Credentials.Digest(realm, name, u.Password.Reveal()), rank: rankOf(u)}
	}
	return c
}

func rankOf(u configs.AdminUser) (rank int) {
	for _, r := range u.Roles {
		rank = max(rank, ranks[strings.ToLower(r)])
	}
	return rank
}

// realm takes the place of a bucket id in the digest of a console password. No bucket can have this
// id, so a console digest never matches a bucket's.
const realm = "admin.users"

// Serves implements session.Console.
func (c *Console) Serves(l *tds.Login7) bool { return strings.EqualFold(l.Database, c.database) }

// login checks a password. A digest is computed for unknown users too: the time that it takes
// must not show which users exist.
func (c *Console) login(name, password, from string) (u user, ok bool) {
	key := strings.ToLower(name)
	sum := c.status.Sessions.Credentials.Digest(realm, key, password)
	u, known := c.users[key]
	if right := hmac.Equal(sum[:], u.password[:]); !known || !right {
		c.log.Warn("console login failed", "user", name, "from", from)
		return user{}, false
	}
	return u, true
}

// Role returns a user's highest role, or "" if the login fails. HTTP authentication uses it.
func (c *Console) Role(name, password, from string) string {
	u, _ := c.login(name, password, from)
	for role, rank := range ranks {
		if rank == u.rank {
			return role
		}
	}
	return ""
}

// Open implements session.Console.
func (c *Console) Open(l *tds.Login7, id actor.ID, from string) session.Operator {
	u, ok := c.login(l.UserName, l.Password, from)
	if !ok {
		return nil
	}
	c.log.Info("console login", "user", u.name, "from", from, "client", id, "app", l.AppName)
	return &operator{Console: c, id: id, user: u.name, rank: u.rank, from: from}
}

// Run executes commands for a user who was authenticated over HTTP, without a console login. ctx ends
// when the console closes, and request when the client interrupts the commands.
func Run(ctx, request context.Context, n Node, s *status.Node, log *slog.Logger, who, role, from, text string) session.ConsoleAnswer {
	o := operator{Console: &Console{ctx: ctx, node: n, status: s, log: log}, user: who, rank: ranks[role], from: from}
	return o.run(request, text)
}

// operator is one console session. It implements session.Operator.
type operator struct {
	*Console
	id   actor.ID
	user string
	rank int
	from string

	// outcomes builds the rows of SHOW OUTCOMES. It is nil unless the last PAUSE or RESUME of clients had a list.
	outcomes func() status.Table

	waiting context.Context // canceled when the running batch is interrupted or the console closes

	// reconnectErr is the error of the last RECONNECT that some node did not confirm. It does not end its
	// batch, because a dead node must not keep a later RESUME from running.
	reconnectErr *refusal.Error

	dryRun dryRun
	remote bool // true when running this node's part of a FLEET command
}

// Run implements session.Operator. It escapes text values, because tools print them to terminals as is.
func (o *operator) Run(request context.Context, batch string) session.ConsoleAnswer {
	a := o.run(request, batch)
	results := a.Results
	if a.Outcomes != nil {
		results = append(slices.Clip(results), *a.Outcomes)
	}
	for _, r := range results {
		for _, row := range r.Rows {
			for i, v := range row {
				if s, ok := v.(string); ok {
					row[i] = status.Printable(s)
				}
			}
		}
	}
	return a
}

// Reset restores the SET options of a new connection.
func (o *operator) Reset() { o.dryRun = nil }

func (o *operator) run(request context.Context, text string) (a session.ConsoleAnswer) {
	waiting, cancel := o.waitContext(request)
	defer cancel()
	o.waiting = waiting
	if o.dryRun == nil {
		o.dryRun = dryRun{}
	}
	batch := parseBatch(text)
	a.Err = checkIntent(batch)
	parseOnly, conditional := setsParseOnly(batch), false
	var unconfirmed *refusal.Error // the error of the batch's first RECONNECT that some node did not confirm
	var afterUnconfirmed []parsedStatement
	size := 0 // of a.Results
	for i, st := range batch {
		conditional = conditional || st.conditional()
		// After an error, dry-run options can still be turned on, but not off.
		o.dryRun.apply(st, conditional || a.Err != nil)
		if st.verb == "" || a.Err != nil {
			continue
		}
		rest := batch[i+1:]
		var r session.ConsoleResult
		err := checkResultSize(st, size)
		if err == nil {
			r, err = o.runStatement(st, parseOnly, &a)
		}
		switch {
		case err == nil:
			a.Results = append(a.Results, r)
			size += sizeOf(r)
		case err != o.reconnectErr:
			a.Err = err
		case unconfirmed == nil:
			unconfirmed = err
			afterUnconfirmed = rest
		}
		if request.Err() != nil {
			a.Err = o.interruption(st, a.Err, rest)
		} else {
			a.Err = o.withSkippedCommands(a.Err, rest)
		}
	}
	if unconfirmed != nil {
		a.Err = withReconnectError(a.Err, unconfirmed, afterUnconfirmed)
	}
	return a
}

func (o *operator) runStatement(st parsedStatement, parseOnly bool, a *session.ConsoleAnswer) (session.ConsoleResult, *refusal.Error) {
	switch st.verb {
	case "SELECT":
		return o.runSelect(st.args), nil
	case "EXEC", "EXECUTE", "SP_WHO", "SP_WHO2", "HELP", "?":
		if show, ok := equivalentShow(st); ok {
			t, err := o.runOnNode(show, a)
			return session.ConsoleResult(t), err
		}
		return session.ConsoleResult{Message: "the console does not run procedures"}, nil
	case "SET":
		return session.ConsoleResult{}, o.rejectSet(st.args)
	}
	st, err := parseClauses(st)
	if err != nil {
		return session.ConsoleResult{}, err
	}
	if roleFor(st.verb) == "" || !st.isCommand() {
		return session.ConsoleResult{}, badCommand("unknown command %s%s; SHOW HELP lists the commands", st.verb, didYouMean(st.verb, verbs()))
	}
	option := o.dryRun.blockingOption(st.verb)
	if parseOnly {
		option = "PARSEONLY"
	}
	if option != "" {
		return session.ConsoleResult{Message: st.verb + " was not run, because " + option + " is ON."}, nil
	}
	t, err := o.execute(st, a)
	return session.ConsoleResult(t), err
}

// execute runs a command if the operator's role allows it, and logs commands that change state.
func (o *operator) execute(st parsedStatement, a *session.ConsoleAnswer) (t status.Table, err *refusal.Error) {
	if role := roleFor(st.verb); o.rank < ranks[role] {
		o.log.Warn("console command denied", "command", st.verb, "user", o.user, "from", o.from, "client", o.id)
		return t, &refusal.Error{Cause: refusal.NotAllowed, Detail: fmt.Sprintf("%s requires the role %s, which user %s does not have", st.verb, role, o.user)}
	}
	switch {
	case o.reachedReplacedProcess(st):
	case o.pausesClients(st):
		t, err = o.pauseClients(st, a)
	case st.verb == "SHOW" && len(st.args) > 0 && st.args[0].is("OUTCOMES"):
		t, err = o.showOutcomes(st)
	case st.verb == "SHOW" && len(st.args) > 0 && st.args[0].is("HOLDERS") && !o.remote:
		t, err = o.showHolders(st)
	case st.fleet:
		t, err = o.runOnAllNodes(st, a)
	default:
		t, err = o.runOnNode(st, a)
	}
	if o.reachedReplacedProcess(st) { // check again: if an upgrade happened while the command ran, the new process may have missed it
		t, err = status.Table{}, badCommand("the node has been upgraded, and this session belongs to the previous version; reconnect and repeat %s", st.verb)
	}
	said := []any{"command", st.String(), "user", o.user, "from", o.from, "client", o.id}
	switch {
	case st.isReadOnly():
	case err != nil:
		o.log.Warn("console command failed", append(said, "err", err.Detail)...)
	default:
		o.log.Info("console command", said...)
	}
	return t, err
}

// reachedReplacedProcess reports whether st must be refused because an upgrade has replaced this
// process. A change made here would not reach the new process. Read-only commands, KILL and this
// process's part of a FLEET command can still run.
func (o *operator) reachedReplacedProcess(st parsedStatement) bool {
	return o.status.Life.Phase().Replaced() && !o.remote && !st.isReadOnly() && st.verb != "KILL"
}

func badCommand(format string, args ...any) *refusal.Error {
	return &refusal.Error{Cause: refusal.BadCommand, Detail: fmt.Sprintf(format, args...)}
}

// show runs a SHOW command.
func (o *operator) show(st parsedStatement) (status.Table, *refusal.Error) {
	args := st.args
	if len(args) == 0 || len(args) > 2 {
		return status.Table{}, badCommand("SHOW requires an argument; see SHOW HELP")
	}
	ctx, cancel := context.WithTimeout(o.ctx, inspectTimeout)
	defer cancel()
	q := status.Query{Rows: status.DefaultRows, Where: st.where, Limit: st.limit}
	if len(args) == 2 && args[0].is("CLIENT") {
		id, err := strconv.ParseUint(args[1].text, 10, 64)
		if _, ok := o.status.Sessions.Look(actor.ID(id)); err != nil || !ok {
			return status.Table{}, badCommand("unknown client %s; SHOW CLIENTS lists the ids", args[1].text)
		}
		q.Client = id
	} else if len(args) == 2 && args[0].is("ROUTE") {
		q.Name = args[1].text
	} else if len(args) == 2 {
		b, err := o.bucket(args[1])
		if err != nil {
			return status.Table{}, err
		}
		q.Bucket = b.ID
	}
	view, ok := o.status.Tables[strings.ToLower(args[0].text)]
	if !ok {
		return status.Table{}, badCommand("unknown command SHOW %s%s; SHOW HELP lists the commands", args[0].text, didYouMean(args[0].text, append(slices.Sorted(maps.Keys(o.status.Tables)), "holders")))
	}
	t, err := o.status.Show(ctx, view, q)
	if err != nil {
		return t, badCommand("%v", err)
	}
	return t, nil
}

// bucket finds a bucket by name, ignoring case.
func (o *operator) bucket(t token) (status.Bucket, *refusal.Error) {
	all := o.status.Buckets()
	i := slices.IndexFunc(all, func(b status.Bucket) bool { return strings.EqualFold(b.ID, t.text) })
	if i < 0 {
		return status.Bucket{}, badCommand("unknown bucket %s%s", t.text, o.suggestBucket(t.text))
	}
	return all[i], nil
}
