package routing

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"reflect"
	"slices"
	"strings"

	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/routing/rules"
)

// Changes describes how a reload would reroute existing names. A name is a database that a bucket
// lists, an entry of the directory, or a route.
type Changes struct {
	Moved int // number of names that are routed to a different server
	// FallBack is how many of the moved names have lost their own rule, and now match a more general
	// one such as default_bucket. An incomplete file would cause the same change, so an operator must
	// confirm this number.
	FallBack  int
	examples  []string
	fallbacks []Redirect // the first of those names
}

const maxExamples = 3

// precedence lists the routing steps, most specific first.
var precedence = []rules.RoutedBy{rules.ByRoute, rules.ByDirectory, rules.ByDatabaseList, rules.ByServerName, rules.ByDefaultBucket, rules.ByOnlyBucket}

// Compare counts the names that would go to a different server if the table next replaced old. A name
// that next routes nowhere is not counted, because its logins are refused.
func Compare(old, next *Table) Changes {
	c := comparison{old: old, next: next, routes: map[configs.Login]bool{}}
	for _, r := range next.Router.Config().Routes {
		if RoutesWriters(r) {
			c.routes[sampleLogin(r)] = true
		}
	}
	// A name can appear in several settings, such as a database list and the directory. Count it only
	// under the setting that routes it in the old table.
	cfg := old.Router.Config()
	typical := map[string]configs.Login{"": {}} // one sample login for each bucket of the new table
	known := func(l configs.Login, by rules.RoutedBy) {
		from, to := old.Resolve(l), next.Resolve(l)
		typical[to.Bucket] = l
		if from.By == by {
			c.count(l, from, to)
		}
	}
	for name, id := range old.Listed {
		known(configs.Login{Database: name}, rules.ByDatabaseList)
		if old.Resolve(configs.Login{Database: name}).By != rules.ByDatabaseList { // several buckets may list the database
			known(configs.Login{Database: name, ServerName: id}, rules.ByServerName)
		}
	}
	if old.Directory != nil {
		for name := range affectedNames(old, next) {
			known(WithName(configs.Login{}, cfg.Directory.Key, name), rules.ByDirectory)
		}
	}
	for _, r := range cfg.Routes {
		if RoutesWriters(r) {
			c.countRoute(sampleLogin(r), typical)
		}
	}
	return c.Changes
}

// affectedNames yields the directory entries of old that Compare must examine. Usually only the
// directory has changed, and it yields just the changed entries. That keeps the reload short, which
// matters because a tenant that is being moved waits for it. If routes, servers or the directory's key
// have changed, it yields all entries.
func affectedNames(old, next *Table) iter.Seq2[string, string] {
	a, b := old.Router.Config(), next.Router.Config()
	if next.Directory != nil && a.Directory.Key == b.Directory.Key && maps.Equal(old.servers, next.servers) && reflect.DeepEqual(a.Routes, b.Routes) {
		return old.Directory.Mapping.ChangedIn(next.Directory.Mapping)
	}
	return old.Directory.Mapping.All
}

type comparison struct {
	Changes
	old, next *Table
	routes    map[configs.Login]bool // the conditions of next's routes
}

// countRoute counts a route of the old table as one moved name if any of its clients would change
// servers. If the route was removed, its clients' new server can depend on their tenant. countRoute
// then tries the route with each sample login in tenants.
func (c *comparison) countRoute(route configs.Login, tenants map[string]configs.Login) {
	if c.count(route, c.old.Resolve(route), c.next.Resolve(route)) || c.routes[route] {
		return
	}
	for _, t := range tenants {
		l := route
		l.Database = cmp.Or(l.Database, t.Database)
		l.User = cmp.Or(l.User, t.User)
		l.ServerName = cmp.Or(l.ServerName, t.ServerName)
		if c.count(route, c.old.Resolve(l), c.next.Resolve(l)) {
			return
		}
	}
}

// count reports whether login l would go to a different server, and if so increments c.Moved. If the
// cause is that l has lost its routing rule, count also increments c.FallBack and records an example.
func (c *comparison) count(l configs.Login, from, to Destination) bool {
	if to.Server == "" || to.Server == from.Server {
		return false
	}
	c.Moved++
	lost := slices.Index(precedence, to.By) > slices.Index(precedence, from.By) ||
		from.By == rules.ByRoute && !c.routes[sampleLogin(c.old.Router.Config().Routes[from.Route])]
	if lost && c.next.servers[from.Bucket] != to.Server {
		c.FallBack++
		if len(c.fallbacks) < maxRemembered {
			c.fallbacks = append(c.fallbacks, fallbackRedirect(l, from, to))
		}
		c.examples = append(c.examples, fmt.Sprintf("%s from %s (%s) to %s (%s)", describe(l), cmp.Or(from.Bucket, "no bucket"), from.By, to.Bucket, to.By))
		slices.Sort(c.examples)
		c.examples = c.examples[:min(len(c.examples), maxExamples)]
	}
	return true
}

// Check returns an error if the reload needs a confirmation that the operator has not given. If any
// names fall back, confirmed must equal c.FallBack. An exact number is required so that an operator
// who has approved 3 names cannot move 300 by accident.
func (c Changes) Check(confirmed int) error {
	if c.FallBack == 0 || c.FallBack == confirmed {
		return nil
	}
	return fmt.Errorf("names would fall back to another server, because the setting that routes them is gone: %d, such as %s. Restore the setting, or repeat `sluice reload` with --confirm %[1]d added (in the console: [FLEET] RELOAD FALLBACKS %[1]d)",
		c.FallBack, strings.Join(c.examples, ", "))
}

// RoutesWriters reports whether r can decide where writes go: it names a bucket, and is not limited to
// logins with read-only intent.
func RoutesWriters(r configs.Route) bool {
	return r.Bucket != "" && (r.ReadOnly == nil || !*r.ReadOnly)
}

// sampleLogin returns a login that matches a route. A pattern matches its own text.
func sampleLogin(r configs.Route) configs.Login {
	lower := strings.ToLower
	return configs.Login{Database: lower(r.Database), User: lower(r.User), ServerName: lower(r.ServerName), AppName: lower(r.AppName)}
}

func describe(l configs.Login) string {
	var parts []string
	for _, field := range [][2]string{{"database", l.Database}, {"user", l.User}, {"server_name", l.ServerName}, {"app_name", l.AppName}} {
		if field[1] != "" {
			parts = append(parts, fmt.Sprintf("%s %q", field[0], field[1]))
		}
	}
	return cmp.Or(strings.Join(parts, " with "), "any other login")
}
