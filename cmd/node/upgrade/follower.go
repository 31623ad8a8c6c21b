package upgrade

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/actors/session/resident"
	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/cluster/handover"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/sleep"
	"sluice.internal/sluice.git/routing"
)

// callCheckLogins asks the serving process whether it would accept each of a list of logins, and for which server.
const callCheckLogins = "judge.v1"

const (
	// maxLoginsPerCall limits the size of one callCheckLogins call, so that it does not delay
	// ledger calls on the same link.
	maxLoginsPerCall = 1000
	// reviewInterval is how often a previous process reviews its clients.
	reviewInterval = time.Second
)

// follower runs in a previous process, and applies the serving process's configuration to its clients. It reloads the
// same files, but the older version may reject them, and some keys are not reloadable. So it also asks the serving
// process for its verdict on each client's login.
type follower struct {
	sessions          *session.Server
	log               *slog.Logger
	config            func() *configs.Config
	reloadFiles       func(routing.Consent) (warnings []string, err error)
	findFormerServers func() resident.FormerServers
	publishedLag      *atomic.Pointer[status.Lag]

	mu              sync.Mutex     // held during a reload or a review
	link            *handover.Link // to the serving process
	lag             status.Lag
	routesMatch     bool // both processes routed all clients alike at the last check, and nothing has changed since
	misrouted       map[resident.Names]bool
	reloadSucceeded bool     // a reload has succeeded since the upgrade
	eviction        eviction // the drain of connections to former servers; fixed once reloadSucceeded is set
	// drainDeadlines has an entry for each reviewed client: the deadline of its drain, or zero if it may stay. A
	// client's login is checked for refusal only once for each upgrade, because a later reload disconnects nobody.
	drainDeadlines map[uint64]time.Time
}

func newFollower(c *Coordinator, l *handover.Link) *follower {
	return &follower{
		sessions: c.sessions, link: l, log: c.log, config: c.config, reloadFiles: c.reloadReplaced, publishedLag: &c.status.Lag,
		findFormerServers: c.host.FormerServers, drainDeadlines: map[uint64]time.Time{},
	}
}

// follow switches to another serving process, and makes the next review check all clients again.
func (f *follower) follow(l *handover.Link) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.link = l
	f.routesMatch = false
	f.reloadSucceeded = false
	maps.DeleteFunc(f.drainDeadlines, func(_ uint64, deadline time.Time) bool { return deadline.IsZero() })
}

// reloadReplaced reloads a process that an upgrade has replaced, unless it has begun to close.
func (c *Coordinator) reloadReplaced(consent routing.Consent) (warnings []string, err error) {
	c.unlessClosed(func() { warnings, err = c.host.ReloadReplaced(consent) })
	return warnings, err
}

// reloadOutcome is the result of a reload in the previous process.
type reloadOutcome struct {
	Failure  string   `json:"failure,omitempty"`
	Warnings []string `json:"warnings,omitempty"`
}

// reload reloads the configuration files. Unless it returns an error, no client can afterwards reach a server other
// than the one that the serving process would choose.
func (f *follower) reload(ctx context.Context, fallbacks int) (reloadOutcome, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	warnings, err := f.reloadFiles(routing.Consent{Fallbacks: fallbacks, Redirect: func(r routing.Redirect) bool { return f.servingHasApplied(ctx, r) }})
	outcome := reloadOutcome{Warnings: warnings}
	if err != nil {
		outcome.Failure = strings.Join(strings.Fields(err.Error()), " ")
	}
	if !f.reloadSucceeded {
		f.reloadSucceeded = err == nil
		f.eviction = eviction{f.findFormerServers(), time.Now().Add(f.config().ShutdownTimeout)}
		for id := range f.eviction.from {
			f.log.Warn("draining clients that hold connections to a former server", "bucket", id)
		}
	}
	f.lag.ReloadError = outcome.Failure
	f.routesMatch = false
	return outcome, f.review(ctx)
}

// servingHasApplied reports whether the serving process has applied a redirect. It has accepted the files, and so any
// address, but it may have kept the directory's previous mapping. mu must be held.
func (f *follower) servingHasApplied(ctx context.Context, r routing.Redirect) bool {
	if r.Name == "" {
		return true
	}
	l := r.Example
	login := resident.Login{Bucket: r.From, Names: resident.Names{
		User: l.User, UserAlias: l.UserAlias, Database: l.Database, App: l.AppName, Server: l.ServerName, ReadOnly: l.ReadOnly,
	}}
	theirs, err := askVerdicts(ctx, f.link, []resident.Client{{Login: login}})
	return err == nil && strings.EqualFold(theirs[login].Server, r.Address)
}

// run reviews the clients periodically until ctx ends. One review is not enough, because logins may still be in
// progress, and drains have deadlines.
func (f *follower) run(ctx context.Context) {
	for sleep.For(ctx, reviewInterval) {
		f.mu.Lock()
		_ = f.review(ctx) // fails only if the serving process or ctx has ended
		f.mu.Unlock()
	}
}

// review drains the clients that the serving process would refuse or that use a bucket's former address. Clients
// that the serving process routes to another server are made to wait. mu must be held.
func (f *follower) review(ctx context.Context) error {
	clients := f.sessions.Residents()
	isNew := func(c resident.Client) bool { _, known := f.drainDeadlines[c.ID]; return !known }
	if !f.routesMatch || slices.ContainsFunc(clients, isNew) {
		theirs, err := askVerdicts(ctx, f.link, clients)
		if err != nil {
			return err
		}
		f.holdMisrouted(clients, theirs)
		f.scheduleDrains(clients, theirs)
	}
	for _, c := range clients {
		if deadline := f.drainDeadlines[c.ID]; !deadline.IsZero() {
			f.sessions.DrainResident(c, deadline)
		} else if f.eviction.mustDrain(c, time.Now()) {
			f.sessions.DrainResident(c, f.eviction.deadline)
		}
	}
	return nil
}

type verdicts map[resident.Login]resident.Verdict

// askVerdicts asks another process whether it would accept each of the clients' logins, and for which server.
func askVerdicts(ctx context.Context, link *handover.Link, clients []resident.Client) (verdicts, error) {
	all := verdicts{}
	for _, c := range clients {
		for _, l := range c.Logins() {
			all[l] = resident.Verdict{}
		}
	}
	for logins := range slices.Chunk(slices.Collect(maps.Keys(all)), maxLoginsPerCall) {
		var replies []resident.Verdict
		if err := link.Call(ctx, callCheckLogins, logins, &replies); err != nil {
			return nil, err
		}
		if len(replies) != len(logins) {
			return nil, errors.New("incomplete reply from the serving process")
		}
		for i, l := range logins {
			all[l] = replies[i]
		}
	}
	return all, nil
}

func (f *follower) holdMisrouted(clients []resident.Client, theirs verdicts) {
	misrouted := map[resident.Names]bool{}
	for l, v := range theirs {
		if v.Server != f.sessions.Judge(l).Server {
			misrouted[l.Names] = true
		}
	}
	f.lag.Held = 0
	for _, c := range clients {
		if slices.ContainsFunc(c.Logins(), func(l resident.Login) bool { return misrouted[l.Names] }) {
			f.lag.Held++
		}
	}
	if !maps.Equal(misrouted, f.misrouted) {
		f.misrouted = misrouted
		f.sessions.HoldResidents(misrouted)
		f.log.Warn("previous process holds the clients that the serving process routes to another server", "clients", f.lag.Held)
	}
	f.routesMatch = f.lag == status.Lag{}
	f.publishedLag.Store(new(f.lag))
}

// scheduleDrains sets a drain deadline for each new client that the serving process would refuse. Console sessions
// are drained too, because their commands could change nothing in this process.
func (f *follower) scheduleDrains(clients []resident.Client, theirs verdicts) {
	deadline, reasons := time.Now().Add(f.config().ShutdownTimeout), map[string]int{}
	for _, c := range clients {
		_, known := f.drainDeadlines[c.ID]
		switch why := theirs[c.Login].Refusal; {
		case known:
		case c.Console:
			f.drainDeadlines[c.ID] = deadline
		case why != "":
			f.drainDeadlines[c.ID] = deadline
			reasons[why]++
		default:
			f.drainDeadlines[c.ID] = time.Time{}
		}
	}
	for why, count := range reasons {
		f.log.Warn("draining clients that the new configuration refuses", "clients", count, "why", why)
	}
}

// clientsToDrain describes each group of clients that the configuration of a new process would drain.
func (f *follower) clientsToDrain(ctx context.Context, next *handover.Link) (groups []string, err error) {
	clients := f.sessions.Residents()
	theirs, err := askVerdicts(ctx, next, clients)
	if err != nil {
		return nil, err
	}
	var refused, moved int64
	var why string
	for _, c := range clients {
		switch v := theirs[c.Login]; {
		case v.Refusal != "":
			refused++
			why = v.Refusal
		case c.OnFormerServer, !c.Leased.IsZero() && v.Server != f.sessions.Judge(c.Login).Server:
			moved++
		}
	}
	if refused > 0 {
		groups = append(groups, fmt.Sprintf("%s that the new configuration refuses (%s)", formatClientCount(refused), why))
	}
	if moved > 0 {
		groups = append(groups, "up to "+formatClientCount(moved)+" with a connection to a former server")
	}
	return groups, nil
}
