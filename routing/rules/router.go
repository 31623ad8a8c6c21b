// Package rules applies the routes, user entries and database lists of a configuration to a login. It does no I/O.
package rules

import (
	"fmt"
	"slices"

	"sluice.internal/sluice.git/configs"
)

// Router finds the bucket and the rules that apply to a login, in time that does not depend
// on the number of databases, routes or users. It is immutable and safe for concurrent use.
type Router struct {
	c                *configs.Config
	ids              map[string]string // configured bucket ids, keyed by their case-folded form
	bucketByDatabase map[string]int32  // case-folded database name to its index in c.Buckets, or inSeveralBuckets
	more             map[string]string // bucket ids of the databases added by WithDatabases, by folded name
	bucketsWithLists []string          // ids of the buckets whose database lists are used for routing
	routes           *ruleIndex
	users            *ruleIndex
	tenants          *ruleIndex

	usesLists bool
}

// inSeveralBuckets marks a database that more than one bucket lists.
const inSeveralBuckets = -1

// NewRouter indexes c, which must not change afterwards.
func NewRouter(c *configs.Config) *Router {
	r := &Router{c: c, usesLists: c.UsesLists(), ids: make(map[string]string, len(c.Buckets))}
	count := 0
	for _, b := range c.Buckets {
		count += len(b.Databases)
	}
	r.bucketByDatabase = make(map[string]int32, count)
	for i, b := range c.Buckets {
		r.ids[configs.FoldName(b.ID)] = b.ID
		before := len(r.bucketByDatabase)
		for name := range b.ListedDatabases {
			key, at := configs.FoldName(name), int32(i)
			if other, taken := r.bucketByDatabase[key]; taken && other != at {
				at = inSeveralBuckets
			}
			r.bucketByDatabase[key] = at
		}
		if len(r.bucketByDatabase) > before && r.usesLists {
			r.bucketsWithLists = append(r.bucketsWithLists, b.ID)
		}
	}
	r.routes = newRuleIndex(len(c.Routes), 4, func(i, field int) string {
		route := &c.Routes[i]
		return [...]string{route.Database, route.User, route.ServerName, route.AppName}[field]
	})
	r.routes.dropRepeats(func(i int) string {
		route := &c.Routes[i]
		return fmt.Sprint(route.Bucket == "", or(route.ReadOnly, false), or(route.ReadOnly, true))
	})
	r.users = newRuleIndex(len(c.Users), 1, func(i, _ int) string { return c.Users[i].User })
	r.tenants = newRuleIndex(len(c.Fairness.Tenants), 1, func(i, _ int) string { return c.Fairness.Tenants[i].Tenant })
	return r
}

// WithDatabases returns a router that also routes the given databases as if a bucket listed them. more
// maps names, folded by [configs.FoldName], to bucket ids, and replaces the argument of an earlier call.
func (r *Router) WithDatabases(more map[string]string) *Router {
	next := *r
	next.more = more
	return &next
}

// Config returns the configuration that r indexes.
func (r *Router) Config() *configs.Config { return r.c }

// RoutedBy is the step of routing that decided where a login goes.
type RoutedBy string

// The steps of routing, in order of precedence.
const (
	ByRoute         RoutedBy = "route"
	ByDirectory     RoutedBy = "directory"
	ByDatabaseList  RoutedBy = "databases"
	ByServerName    RoutedBy = "server_name"
	ByDefaultBucket RoutedBy = "default_bucket"
	ByOnlyBucket    RoutedBy = "only_bucket"
	ByNothing       RoutedBy = "none"
)

// Decision is where a login goes, and why.
type Decision struct {
	Bucket string // empty: the login is refused
	By     RoutedBy
	Route  int // index into Config.Routes, if By is ByRoute
}

// DirectoryLookup returns the bucket that the tenant directory has for a name. A name may be
// found without a bucket.
type DirectoryLookup func(name string) (bucket string, found bool)

// Route decides where l goes; directory is nil if there is none. The first step that matches the
// login decides, even if its bucket does not exist: an unknown target is never guessed.
func (r *Router) Route(l configs.Login, directory DirectoryLookup) Decision {
	c := r.c
	if i := r.matchRoute(l, true); i >= 0 {
		return Decision{Bucket: r.ids[configs.FoldName(c.Routes[i].Bucket)], By: ByRoute, Route: i}
	}
	if directory != nil {
		id, found := directory(c.Directory.Key.Of(l))
		if !found && c.Directory.Key == configs.DirectoryByUser && l.UserAlias != "" {
			id, found = directory(l.UserAlias)
		}
		if found {
			return Decision{Bucket: r.ids[configs.FoldName(id)], By: ByDirectory}
		}
	}
	return r.fallback(l)
}

// fallback routes a login that matches neither a route nor the directory.
func (r *Router) fallback(l configs.Login) Decision {
	c := r.c
	if len(r.more) > 0 {
		if id, ok := r.more[configs.FoldName(l.Database)]; ok {
			return Decision{Bucket: r.ids[configs.FoldName(id)], By: ByDatabaseList}
		}
	}
	if r.usesLists {
		if i, ok := r.bucketByDatabase[configs.FoldName(l.Database)]; ok && i != inSeveralBuckets {
			return Decision{Bucket: c.Buckets[i].ID, By: ByDatabaseList}
		}
		if id, ok := r.ids[configs.FoldName(l.ServerName)]; ok {
			return Decision{Bucket: id, By: ByServerName}
		}
	}
	switch {
	case c.DefaultBucket != "":
		return Decision{Bucket: r.ids[configs.FoldName(c.DefaultBucket)], By: ByDefaultBucket}
	case c.OnlyBucket() != "":
		return Decision{Bucket: c.OnlyBucket(), By: ByOnlyBucket}
	}
	return Decision{By: ByNothing}
}

// Fallbacks returns the buckets that logins with this name can reach if the directory lacks the name. It
// ignores logins that choose a bucket by server name, unless the directory is keyed by server name.
func (r *Router) Fallbacks(name string) (buckets []string) {
	var l configs.Login
	switch r.c.Directory.Key {
	case configs.DirectoryByUser:
		buckets = slices.Clone(r.bucketsWithLists)
	case configs.DirectoryByServerName:
		buckets, l.ServerName = slices.Clone(r.bucketsWithLists), name
	default:
		l.Database = name
	}
	if id := r.fallback(l).Bucket; id != "" && !slices.Contains(buckets, id) {
		buckets = append(buckets, id)
	}
	return buckets
}

// MatchRoute returns the index of the first route that matches l, or -1. That route supplies the
// login's options, and may have no bucket.
func (r *Router) MatchRoute(l configs.Login) int { return r.matchRoute(l, false) }

func (r *Router) matchRoute(l configs.Login, needsBucket bool) int {
	eligible := func(i int) bool {
		route := &r.c.Routes[i]
		return or(route.ReadOnly, l.ReadOnly) == l.ReadOnly && (route.Bucket != "" || !needsBucket)
	}
	first := r.routes.first(eligible, l.Database, l.User, l.ServerName, l.AppName)
	if l.UserAlias == "" {
		return first
	}
	byAlias := func(i int) bool { return eligible(i) && configs.AppliesToAlias(r.c.Routes[i].User, l.UserAlias) }
	return earlierRule(first, r.routes.first(byAlias, l.Database, l.UserAlias, l.ServerName, l.AppName))
}

// earlierRule returns the lower of two indexes, where -1 means none.
func earlierRule(a, b int) int {
	if a < 0 || b < 0 {
		return max(a, b)
	}
	return min(a, b)
}

// firstForAccount returns the first single-pattern rule that matches an account's name or its alias.
func (x *ruleIndex) firstForAccount(name, alias string) int {
	first := x.first(nil, name)
	if alias == "" {
		return first
	}
	return earlierRule(first, x.first(func(i int) bool { return configs.AppliesToAlias(string(x.patterns[i]), alias) }, alias))
}

// MatchAccount is MatchUser for a user who may have an alias; see [configs.Login].
func (r *Router) MatchAccount(name, alias string) int { return r.users.firstForAccount(name, alias) }

// MatchUser returns the index of the first entry of the users list that matches
// name, or -1.
func (r *Router) MatchUser(name string) int { return r.users.first(nil, name) }

// AccountTerms returns the weight and the connection limit of a tenant. For userAlias, see [configs.Login].
func (r *Router) AccountTerms(tenant, userAlias string) (weight, maxConnections int) {
	f := r.c.Fairness
	if f.Tenant != configs.TenantUser {
		userAlias = ""
	}
	if i := r.tenants.firstForAccount(tenant, userAlias); i >= 0 {
		return max(f.Tenants[i].Weight, 1), or(f.Tenants[i].MaxConnections, f.MaxConnections)
	}
	return 1, f.MaxConnections
}

func or[T any](p *T, unset T) T {
	if p == nil {
		return unset
	}
	return *p
}
