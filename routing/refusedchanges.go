package routing

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/routing/directory"
)

// This file decides how a starting node leaves out the changes that were refused. It does no I/O; restart.go applies
// its decisions.

const refusalVersion = 1

// refusalRecord is what a node has refused, with the routing that it uses instead. Its JSON form is saved, and passes between
// nodes.
type refusalRecord struct {
	Version   int        `json:"version"`
	Files     []Redirect `json:"files,omitempty"` // these three are as in guardState
	Mapping   []Redirect `json:"mapping,omitempty"`
	Fallbacks []Redirect `json:"fallbacks,omitempty"`
	// Applied has changes that are in effect on the node, and that another node's refusal must therefore not undo.
	Applied  []Redirect      `json:"applied,omitempty"`
	Accepted acceptedRouting `json:"accepted,omitzero"` // only if something is refused
}

func (r refusalRecord) changes() []Redirect { return slices.Concat(r.Files, r.Mapping, r.Fallbacks) }

// acceptedRouting has the keys of a configuration that choose a login's server.
type acceptedRouting struct {
	Buckets       []acceptedBucket `json:"buckets"`
	Routes        []configs.Route  `json:"routes,omitempty"`
	DefaultBucket string           `json:"default_bucket,omitempty"`
	CombineRoutes *bool            `json:"combine_routes,omitempty"`
}

type acceptedBucket struct {
	ID            string   `json:"id"`
	Host          string   `json:"host"`
	Port          int      `json:"port,omitempty"`
	FailoverHosts []string `json:"failover_hosts,omitempty"`
	Databases     []string `json:"databases,omitempty"`
}

func acceptedRoutingOf(c *configs.Config) acceptedRouting {
	a := acceptedRouting{Routes: c.Routes, DefaultBucket: c.DefaultBucket, CombineRoutes: c.CombineRoutes}
	for _, b := range c.Buckets {
		a.Buckets = append(a.Buckets, acceptedBucket{b.ID, b.Host, b.Port, b.FailoverHosts, b.Databases})
	}
	return a
}

func (a acceptedRouting) find(b configs.Bucket) (acceptedBucket, bool) {
	for _, was := range a.Buckets {
		if strings.EqualFold(was.ID, b.ID) || strings.EqualFold(was.ID, b.FormerID) {
			return was, true
		}
	}
	return acceptedBucket{}, false
}

// withAddresses returns c with the accepted addresses of the buckets whose new address was refused.
func (a acceptedRouting) withAddresses(c configs.Config, refused []Redirect) *configs.Config {
	c.Buckets = slices.Clone(c.Buckets)
	for i := range c.Buckets {
		b := &c.Buckets[i]
		was, found := a.find(*b)
		if found && slices.ContainsFunc(refused, func(r Redirect) bool { return r.Name == "" && r.From == b.ID }) {
			b.Host = was.Host
			b.Port = was.Port
			b.FailoverHosts = was.FailoverHosts
		}
	}
	return &c
}

// withRules returns c with the accepted rules for choosing a bucket.
func (a acceptedRouting) withRules(c configs.Config) *configs.Config {
	c.Routes = a.Routes
	c.DefaultBucket = a.DefaultBucket
	c.CombineRoutes = a.CombineRoutes
	c.Buckets = slices.Clone(c.Buckets)
	for i, b := range c.Buckets {
		was, _ := a.find(b)
		c.Buckets[i].Databases = was.Databases
	}
	return &c
}

// inEffectIn returns the changes that t has.
func inEffectIn(t *Table, changes []Redirect) []Redirect {
	return slices.DeleteFunc(slices.Clone(changes), func(r Redirect) bool { return !r.inEffect(t) })
}

// stillRefused returns the changes of r that t has, except those that some node has applied.
func (r refusalRecord) stillRefused(t *Table, applied []Redirect) refusalRecord {
	tokens := map[string]bool{}
	for _, a := range applied {
		tokens[a.Token()] = true
	}
	keep := func(changes []Redirect) []Redirect {
		return slices.DeleteFunc(inEffectIn(t, changes), func(c Redirect) bool { return tokens[c.Token()] })
	}
	r.Files = keep(r.Files)
	r.Mapping = keep(r.Mapping)
	r.Fallbacks = keep(r.Fallbacks)
	if c := t.Router.Config(); GuardingKey(c, c) == "" { // the operator has turned confirmations off
		r.Files, r.Mapping = nil, nil
	}
	return r
}

var errRefusedAtStart = errors.New("the configuration has a change that a reload has refused, and the node cannot start without it")

// undo returns t without the refused changes, and with as little else undone as possible. lastGood returns the
// directory's last good mapping, or nil.
func (r refusalRecord) undo(t *Table, lastGood func() *directory.State) (*Table, error) {
	refused := r.changes()
	addresses := r.Accepted.withAddresses(*t.Router.Config(), refused)
	rules := r.Accepted.withRules(*addresses)
	for _, stale := range []bool{false, true} {
		d := t.Directory
		if stale {
			if d = lastGood(); d == nil {
				break
			}
			d = d.Rejecting(t.Directory, RedirectError(slices.DeleteFunc(slices.Clone(refused), func(r Redirect) bool { return r.Name == "" })))
		}
		for _, c := range []*configs.Config{addresses, rules} {
			if c.Validate() != nil || d != nil && d.MissingBucket(c) != "" {
				continue
			}
			if next := NewTable(c, d).keeping(maps.Clone(t.kept)); len(inEffectIn(next, refused)) == 0 {
				return next, nil
			}
		}
	}
	return nil, fmt.Errorf("%w: %s. Undo that change. If it is right, make it again once the node runs, and confirm it with sluice reload",
		errRefusedAtStart, strings.Join(DescribeRedirects("", refused), "; "))
}

// appliedAfter returns the changes that are in effect once p has replaced old, the latest first. before has the earlier
// ones.
func appliedAfter(before []Redirect, old *Table, p Plan) []Redirect {
	all := slices.Concat(p.Redirects, p.Rerouted.fallbacks)
	for _, c := range hostChanges(old, p.Table) {
		all = append(all, Redirect{From: c.now.ID, Address: c.address})
	}
	all = append(all, inEffectIn(p.Table, before)...)
	return all[:min(len(all), maxRemembered)]
}

// fallbackError means that a reload was refused, because names would fall back to another server.
type fallbackError struct {
	error
	fallbacks []Redirect
	redirects RedirectError // the same files' redirects that lack a confirmation
}

func fallbackRedirect(l configs.Login, from, to Destination) Redirect {
	name := cmp.Or(l.Database, l.User, l.ServerName, l.AppName, "routes")
	return Redirect{Name: displayName(name), From: from.Bucket, To: to.Bucket, Address: to.Server, Example: l}
}
