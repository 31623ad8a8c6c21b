package routing

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"sluice.internal/sluice.git/configs"
)

// This file checks each change of the table for redirects, and remembers them for the status.

// Clients describes the connected clients.
type Clients interface {
	// Census returns the clients in this process. With everywhere, it adds those of all processes and nodes that respond.
	Census(ctx context.Context, s Scope, everywhere bool) AffectedClients
	// Paused reports whether this node makes the clients of a group wait, whichever bucket they get.
	Paused(ClientGroup) bool
}

// Consent is what an operator allows a reload to do.
type Consent struct {
	Fallbacks int                 // the number of names that may fall back to another server
	Redirect  func(Redirect) bool // reports whether a redirect is confirmed; nil confirms none
}

func (c Consent) confirms(r Redirect) bool { return c.Redirect != nil && c.Redirect(r) }

// ConfirmsToken reports whether the operator has confirmed name=target, for a change that is no Redirect.
func (c Consent) ConfirmsToken(token string) bool {
	name, target, _ := strings.Cut(token, "=")
	return c.confirms(Redirect{Name: name, To: target})
}

// ConfirmTokens returns the value of Consent.Redirect for an operator's list of [Redirect.Token].
func ConfirmTokens(tokens []string) func(Redirect) bool {
	confirmed := map[string]bool{}
	for _, token := range tokens {
		confirmed[configs.FoldName(token)] = true
	}
	return func(r Redirect) bool { return confirmed[configs.FoldName(r.Token())] }
}

const (
	// redirectPeriod is how long the status reports a redirect that stays in effect.
	redirectPeriod = 24 * time.Hour
	// maxRemembered limits the applied redirects that the status keeps.
	maxRemembered = 1000
)

// AppliedRedirect is a redirect that has taken effect.
type AppliedRedirect struct {
	Redirect
	At time.Time `json:"at"`
}

// History is what a node remembers of earlier changes. Its JSON form passes to the new process of an upgrade.
type History struct {
	Addresses addressHistory    `json:"addresses,omitempty"`
	Hosts     hostHistory       `json:"hosts,omitzero"`    // nil only before the first change
	Applied   []AppliedRedirect `json:"applied,omitempty"` // the latest first
}

// with returns the history once next, which has the given redirects, is in effect. A redirect that undoes a
// remembered one is a correction, so neither is kept.
func (h History) with(next *Table, redirects []Redirect, now time.Time) History {
	var applied, earlier []AppliedRedirect
	corrections := map[[3]string]bool{} // by name, wrong bucket and right server
	for _, r := range h.Applied {
		switch {
		case now.Sub(r.At) >= redirectPeriod:
		case r.inEffect(next):
			earlier = append(earlier, r)
		case r.Name != "":
			corrections[[3]string{r.Name, r.To, next.servers[r.From]}] = true
		}
	}
	for _, r := range redirects {
		if len(applied) < maxRemembered && !corrections[[3]string{r.Name, r.From, r.Address}] {
			applied = append(applied, AppliedRedirect{r, now})
		}
	}
	h.Applied = slices.Concat(applied, earlier[:min(len(earlier), maxRemembered-len(applied))])
	return h
}

// withAddresses returns the history with the previous addresses once next has replaced old.
func (h History) withAddresses(old, next *Table) History {
	h.Addresses = h.Addresses.afterChange(old, next)
	h.Hosts = h.Hosts.afterChange(old, next)
	return h
}

// guardState is immutable once it is stored.
type guardState struct {
	History
	refusedFiles     []Redirect // why the last reload or upgrade was refused
	refusedMapping   []Redirect // why the directory's last read is not in effect
	refusedFallbacks []Redirect // the names that would have fallen back in a refused reload
	applied          []Redirect // see refusalRecord.Applied
}

// Redirects returns the redirects that await a confirmation, and the recent ones that are in effect.
func (l *Live) Redirects() (refused []Redirect, applied []AppliedRedirect) {
	g := l.guard.Load()
	seen := map[string]bool{}
	for _, r := range slices.Concat(g.refusedMapping, g.refusedFiles) {
		if key := r.From + "\x00" + r.Token(); !seen[key] {
			seen[key] = true
			refused = append(refused, r)
		}
	}
	return refused, slices.DeleteFunc(slices.Clone(g.Applied), func(r AppliedRedirect) bool { return time.Since(r.At) >= redirectPeriod })
}

// Inherit continues the history of the process that this one replaces. Call it before Run.
func (l *Live) Inherit(h History) { l.guard.Store(&guardState{History: h}) }

// GuardingKey returns a key that makes a change need confirmations, or "" if none is set. The running configuration
// counts too, because an outdated file may lack both the key and a bucket's current address.
func GuardingKey(old, next *configs.Config) string {
	switch {
	case old.ConfirmRedirects || next.ConfirmRedirects:
		return redirectsKey
	case old.ConfirmNewHosts || next.ConfirmNewHosts:
		return newHostsKey
	}
	return ""
}

// review returns the redirects that next would cause, and the redirects and new hosts that lack a required
// confirmation. An address that is both needs only one.
func (l *Live) review(ctx context.Context, next *Table, consent Consent) (redirects []Redirect, unconfirmed RedirectError) {
	redirects, unconfirmed = l.findRedirects(ctx, next, consent, l.isPaused)
	for _, r := range l.findNewHosts(ctx, next, consent, redirects) {
		if !slices.ContainsFunc(unconfirmed, r.hasSameToken) {
			unconfirmed = append(unconfirmed, r)
		}
	}
	return redirects, unconfirmed
}

// findRedirects returns the redirects that next would cause, and those of them that lack a required confirmation.
//
// With confirm_redirects, the clients of all nodes count. Otherwise a node without a name's clients would apply the
// change, and send the name's next client to the wrong server.
//
// A refused name stays refused, even after its clients have left, unless lifted reports true for it.
func (l *Live) findRedirects(ctx context.Context, next *Table, consent Consent, lifted func(ClientGroup) bool) (all []Redirect, unconfirmed RedirectError) {
	old, state := l.Table(), l.guard.Load()
	if old.Router != next.Router {
		all = addressRedirects(old, next, state.Addresses, l.resolve(ctx, old, next))
		// A restart may have applied the rest of a refused change, so that no other bucket has the address any more.
		for _, r := range inEffectIn(next, state.refusedFiles) {
			if r.Name == "" && r.To != "" && !r.inEffect(old) && !slices.ContainsFunc(all, r.hasSameToken) && old.servers[r.From] != "" {
				all = append(all, r)
			}
		}
	}
	scope, guarded := scopeOfChange(old, next), GuardingKey(old.Router.Config(), next.Router.Config()) == redirectsKey
	if len(all) == 0 && scope.IsEmpty() {
		return nil, nil
	}
	scope.OnlyGroups = len(all) == 0
	census := l.o.Clients.Census(ctx, scope, guarded)
	if len(all) > 0 {
		before, after := indexBuckets(old), indexBuckets(next)
		for i, r := range all {
			all[i].Clients = census.ByBucket[configs.FoldName(before.find(after.byName[configs.FoldName(r.From)]).ID)]
		}
	}
	for _, r := range slices.Concat(state.refusedFiles, state.refusedMapping) {
		if g := (ClientGroup{Login: r.Example, Bucket: r.From}); r.Name != "" && !lifted(g) {
			census.Groups = append(census.Groups, g)
		}
	}
	all = append(all, nameRedirects(old, next, census.Groups)...)
	for i, r := range all {
		all[i].OneNode = census.OneNode
		if guarded && !r.Returns && !consent.confirms(r) {
			unconfirmed = append(unconfirmed, all[i])
		}
	}
	return all, unconfirmed
}

func (l *Live) isPaused(g ClientGroup) bool { return l.o.Clients.Paused(g) }

// Plan is a change of the table that has been checked, but not applied.
type Plan struct {
	Table     *Table
	Rerouted  Changes
	Redirects []Redirect // those that the change applies

	refusedMapping RedirectError // why Table keeps the directory's previous mapping
}

// Plan reads the directory, and checks a reload to c. The caller must have called Lock. If the operator has
// asked for the reload, the caller must pass any error to Refuse.
//
// A directory with unconfirmed redirects is treated like an unreadable one, so that it cannot block an urgent change.
func (l *Live) Plan(ctx context.Context, c *configs.Config, consent Consent) (Plan, error) {
	next, err := l.prepare(ctx, c)
	if err != nil {
		return Plan{}, err
	}
	p, unconfirmed, err := l.check(ctx, next, consent)
	if err != nil || unconfirmed == nil {
		return p, err
	}
	old := l.Table().Directory
	if old.SameSource(next.Directory) && old.Mapping != next.Mapping() {
		if stale, err := l.tableFor(c, old.Rejecting(next.Directory, unconfirmed)); err == nil {
			if p, rest, err := l.check(ctx, stale, consent); err == nil && rest == nil {
				p.refusedMapping = unconfirmed
				return p, nil
			}
		}
	}
	return Plan{}, unconfirmed
}

func (l *Live) check(ctx context.Context, next *Table, consent Consent) (p Plan, unconfirmed RedirectError, err error) {
	if p.Table, p.Rerouted, err = succeed(l.Table(), next, consent.Fallbacks); err == nil {
		p.Redirects, unconfirmed = l.review(ctx, p.Table, consent)
		return p, unconfirmed, nil
	}
	_, unconfirmed = l.review(ctx, next, consent)
	return p, nil, fallbackError{err, p.Rerouted.fallbacks, unconfirmed}
}

// Refuse records why a reload or an upgrade was refused. The caller must have called Lock.
func (l *Live) Refuse(why error) {
	g := *l.guard.Load()
	if redirects, ok := errors.AsType[RedirectError](why); ok {
		g.refusedFiles = redirects
	} else if e, ok := errors.AsType[fallbackError](why); ok {
		g.refusedFiles, g.refusedFallbacks = e.redirects, e.fallbacks
	}
	l.guard.Store(&g)
	l.saveRefusal()
}

// Apply makes a plan's table the current one. The caller must Publish before it releases the lock.
func (l *Live) Apply(p Plan) {
	g := l.guardAfter(p)
	g.History = g.withAddresses(l.Table(), p.Table)
	g.refusedFiles, g.refusedFallbacks = nil, nil
	g.applied = appliedAfter(g.applied, l.Table(), p)
	l.guard.Store(&g)
	l.commit(p.Table)
	l.saveRefusal()
}

// guardAfter logs the redirects of a plan, and returns the state once the plan is in effect.
func (l *Live) guardAfter(p Plan) guardState {
	g := *l.guard.Load()
	if d := p.Table.Directory; d == nil || d.Err == nil || p.refusedMapping != nil { // a failed read shows nothing new
		g.refusedMapping = p.refusedMapping
	}
	g.History = g.with(p.Table, p.Redirects, time.Now())
	for _, line := range DescribeRedirects("", p.Redirects) {
		l.o.Log.Warn("clients are redirected to another bucket's server", "redirect", line)
	}
	return g
}

// planRefresh checks next, the result of the directory's own refresh. It lifts no refusal, because a pause may have
// another purpose, and no operator sees the result.
func (l *Live) planRefresh(ctx context.Context, next *Table) Plan {
	redirects, unconfirmed := l.findRedirects(ctx, next, Consent{}, func(ClientGroup) bool { return false })
	if unconfirmed == nil {
		return Plan{Table: next, Redirects: redirects}
	}
	old := l.Table().Directory
	var why error = unconfirmed
	// Keep the error while only the numbers of clients change, because each new error is logged.
	if earlier, ok := errors.AsType[RedirectError](old.Err); ok && slices.EqualFunc(earlier, unconfirmed, Redirect.hasSameToken) {
		why = earlier
	}
	return Plan{Table: next.withDirectory(old.Rejecting(next.Directory, why)), refusedMapping: unconfirmed}
}

// PlanUpgrade checks what a new process would change if it started with c. It returns the redirects, and the history
// for that process. The caller must have called Lock. A refusal is recorded.
func (l *Live) PlanUpgrade(ctx context.Context, c *configs.Config) ([]Redirect, History, error) {
	old, h := l.Table(), l.History()
	next, err := l.prepare(ctx, c)
	if err != nil {
		return nil, h, err
	}
	next = next.keeping(maps.Clone(old.kept))
	redirects, unconfirmed := l.review(ctx, next, Consent{})
	if unconfirmed != nil {
		l.Refuse(unconfirmed)
		return nil, h, unconfirmed
	}
	return redirects, h.with(next, redirects, time.Now()).withAddresses(old, next), nil
}

// History returns what the node remembers of earlier changes.
func (l *Live) History() History { return l.guard.Load().History }
