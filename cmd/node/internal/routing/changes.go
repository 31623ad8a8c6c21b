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
)

// Changes is the effect of a new table on the names that the old one knows: listed databases, names
// in the directory, and routes.
type Changes struct {
	Moved int // number of names that are routed to a different server
	// FallBack counts the moved names that were not explicitly reassigned: their own rule was removed, so
	// a more general rule applies. An incomplete file has the same effect, so an operator must confirm
	// them.
	FallBack int
	examples []string
}

const maxExamples = 3

// precedence lists the routing steps, most specific first.
var precedence = []configs.RoutedBy{configs.ByRoute, configs.ByDirectory, configs.ByDatabaseList, configs.ByServerName, configs.ByDefaultBucket, configs.ByOnlyBucket}

// Compare returns the effect of replacing old with next. A refused login does not count as moved.
func Compare(old, next *Table) Changes {
	c := comparison{old: old, next: next, routes: map[configs.Login]bool{}}
	for _, r := range next.Router.Config().Routes {
		if RoutesWriters(r) {
			c.routes[sampleLogin(r)] = true
		}
	}
	// Count each name only for the routing step that decides it, to avoid counting it twice.
	cfg := old.Router.Config()
	typical := map[string]configs.Login{"": {}} // one sample login for each bucket of the new table
	known := func(l configs.Login, by configs.RoutedBy) {
		from, to := old.Resolve(l), next.Resolve(l)
		typical[to.Bucket] = l
		if from.By == by {
			c.count(l, from, to)
		}
	}
	for _, b := range cfg.EffectiveBuckets() {
		for _, name := range b.Databases {
			known(configs.Login{Database: name}, configs.ByDatabaseList)
			if old.Resolve(configs.Login{Database: name}).By != configs.ByDatabaseList { // several buckets may list it
				known(configs.Login{Database: name, ServerName: b.ID}, configs.ByServerName)
			}
		}
	}
	if old.Directory != nil {
		for name := range affectedNames(old, next) {
			known(WithName(configs.Login{}, cfg.Directory.Key, name), configs.ByDirectory)
		}
	}
	for _, r := range cfg.Routes {
		if RoutesWriters(r) {
			c.countRoute(sampleLogin(r), typical)
		}
	}
	return c.Changes
}

// affectedNames yields the names of old's directory that next may route differently. A tenant move
// waits for the reload, so in the usual case, where only directory entries change, unchanged names
// are skipped.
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

// countRoute counts a route once if its clients change servers, whichever tenant they name.
func (c *comparison) countRoute(route configs.Login, tenants map[string]configs.Login) {
	if c.count(route, c.old.Resolve(route), c.next.Resolve(route)) || c.routes[route] {
		return
	}
	for _, t := range tenants {
		l := route
		l.Database, l.User, l.ServerName = cmp.Or(l.Database, t.Database), cmp.Or(l.User, t.User), cmp.Or(l.ServerName, t.ServerName)
		if c.count(route, c.old.Resolve(l), c.next.Resolve(l)) {
			return
		}
	}
}

// count reports whether a login changes servers, and if so counts it.
func (c *comparison) count(l configs.Login, from, to Destination) bool {
	if to.Server == "" || to.Server == from.Server {
		return false
	}
	c.Moved++
	lost := slices.Index(precedence, to.By) > slices.Index(precedence, from.By) ||
		from.By == configs.ByRoute && !c.routes[sampleLogin(c.old.Router.Config().Routes[from.Route])]
	if lost && c.next.servers[from.Bucket] != to.Server {
		c.FallBack++
		c.examples = append(c.examples, fmt.Sprintf("%s from %s (%s) to %s (%s)", describe(l), cmp.Or(from.Bucket, "no bucket"), from.By, to.Bucket, to.By))
		slices.Sort(c.examples)
		c.examples = c.examples[:min(len(c.examples), maxExamples)]
	}
	return true
}

// Check returns an error if names fall back to a more general rule and the operator has not
// confirmed their number. The number keeps a confirmation from covering names that the operator
// has not seen.
func (c Changes) Check(confirmed int) error {
	if c.FallBack == 0 || c.FallBack == confirmed {
		return nil
	}
	return fmt.Errorf("names would fall back to another server, because the setting that routes them is gone: %d, such as %s. Restore the setting, or repeat `sluice reload` with --confirm %[1]d added (in the console: [FLEET] RELOAD FALLBACKS %[1]d)",
		c.FallBack, strings.Join(c.examples, ", "))
}

// RoutesWriters reports whether a route chooses the bucket of logins without read-only intent.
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
