package routing

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/routing/directory"
	"sluice.internal/sluice.git/routing/rules"
)

// This file finds routing rules that probably do not work as intended. It only warns, because a corrected rule
// would move connected clients to another server.

// DeadRoutes returns a warning for each route that cannot match.
func DeadRoutes(r *rules.Router) (warnings []string) {
	routes := r.Config().Routes
	for i, route := range routes {
		if problem := serverNameProblem(route.ServerName); problem != "" {
			warnings = append(warnings, fmt.Sprintf("routes[%d]: server_name %q %s", i, route.ServerName, problem))
		} else if j := shadowingRoute(r, i); j >= 0 && hasConditions(routes[j]) { // package configs reports a route without conditions
			warnings = append(warnings, fmt.Sprintf("routes[%d] never matches, because routes[%d] matches its logins first; move it up, or remove it", i, j))
		}
	}
	return warnings
}

// DeadEntries returns a warning for each entry of the directory that cannot match.
func DeadEntries(r *rules.Router, m *directory.Mapping) (warnings []string) {
	key := r.Config().Directory.Key
	for name, bucket := range m.All {
		name = directory.DisplayName(name)
		if key == configs.DirectoryByServerName {
			if problem := serverNameProblem(name); problem != "" {
				warnings = append(warnings, fmt.Sprintf("the entry %q %s", name, problem))
				continue
			}
		}
		l := WithName(configs.Login{}, key, name)
		d := r.Route(l, nil)
		l.ReadOnly = true
		if d.By == rules.ByRoute && !strings.EqualFold(d.Bucket, bucket) && r.Route(l, nil).By == rules.ByRoute {
			warnings = append(warnings, fmt.Sprintf("the entry %q never matches, because routes[%d] sends its logins to bucket %q first", name, d.Route, d.Bucket))
		}
	}
	slices.Sort(warnings)
	return warnings
}

// colonPort matches a port in the notation of URLs. An IPv6 address has more colons.
var colonPort = regexp.MustCompile(`^[^:]+:\d+$`)

// severalNames matches a list of aliases, as init accepts it. A comma before a digit begins a port instead.
var severalNames = regexp.MustCompile(`[^\s,][\s;|]+\S|,\s*\pL`)

// serverNameProblem returns why normal logins cannot match a server name or pattern, or "".
func serverNameProblem(name string) string {
	name = strings.TrimRight(name, " ")
	switch {
	case severalNames.MatchString(name):
		return "looks like several names, but is compared as one; give each name its own row or route"
	case session.ServerHost(name) != name, colonPort.MatchString(name):
		return "never matches, because logins are compared without tcp:, an instance name or a port; give only the host name"
	case len(name) > 1 && strings.HasSuffix(name, "."):
		return "matches only clients that also write the final dot; remove it"
	}
	return ""
}

func hasConditions(r configs.Route) bool {
	return sampleLogin(r) != configs.Login{} || r.ReadOnly != nil
}

// shadowingRoute returns the index of an earlier route if earlier routes match all the logins of route i, and
// otherwise -1. It tests sample logins with the shortest and the longest names that the patterns allow.
func shadowingRoute(r *rules.Router, i int) (earlier int) {
	route := r.Config().Routes[i]
	if strings.Contains(route.User, `\`) { // Windows accounts can still match by their alias
		return -1
	}
	for _, star := range []string{"", strings.Repeat("?", maxNameLength)} {
		fill := func(pattern string) string {
			if pattern == "" {
				return star
			}
			return strings.ReplaceAll(pattern, "*", star)
		}
		for _, readOnly := range []bool{true, false} {
			if route.ReadOnly != nil && *route.ReadOnly != readOnly {
				continue
			}
			l := configs.Login{Database: fill(route.Database), User: fill(route.User), ServerName: fill(route.ServerName), AppName: fill(route.AppName), ReadOnly: readOnly}
			if earlier = r.MatchRoute(l); route.Bucket != "" {
				earlier = r.Route(l, nil).Route // an earlier route without a bucket does not override this route's bucket
			}
			if earlier == i {
				return -1
			}
		}
	}
	return earlier
}

// maxNameLength is the number of characters that a name in LOGIN7 can have (MS-TDS 2.2.6.4).
const maxNameLength = 128

// AliasFallbacks returns a warning for each way in which a login with an unknown server name still
// reaches a bucket. It considers only the databases that are routed by server name.
func AliasFallbacks(r *rules.Router) (warnings []string) {
	c := r.Config()
	var scopes []configs.Route // the databases that are routed by server name
	if c.Directory.Enabled() && c.Directory.Key == configs.DirectoryByServerName {
		scopes = append(scopes, configs.Route{})
	}
	databases := []string{""} // the empty name stands for any other database
	for _, route := range c.Routes {
		if RoutesWriters(route) && strings.Trim(route.ServerName, "*") != "" {
			scopes = append(scopes, configs.Route{Database: route.Database})
		}
		databases = append(databases, route.Database)
	}
	if len(scopes) == 0 {
		return nil
	}
	for _, b := range c.Buckets {
		databases = append(append(databases, b.Database), b.Databases...)
	}
	inScope, seen := rules.NewRouter(&configs.Config{Routes: scopes}), map[string]bool{}
	var general rules.Decision // the decision for unlisted databases, which is reported only once
	for _, name := range databases {
		l := configs.Login{Database: name}
		d := r.Route(l, nil)
		if d.Bucket == "" || d == general || seen[configs.FoldName(name)] || inScope.MatchRoute(l) < 0 {
			continue
		}
		seen[configs.FoldName(name)] = true
		which := fmt.Sprintf("database %q", name)
		if name == "" {
			general = d
			which = "any database that has no rule"
		}
		warnings = append(warnings, fmt.Sprintf("logins with an unknown server name go to bucket %q for %s, and can write to the wrong server; to refuse them, %s", d.Bucket, which, fallbackRemedy(d)))
	}
	return warnings
}

func fallbackRemedy(d rules.Decision) string {
	switch d.By {
	case rules.ByRoute:
		return fmt.Sprintf("add a server_name to routes[%d]", d.Route)
	case rules.ByDatabaseList:
		return "remove the database from the bucket's list"
	case rules.ByDefaultBucket:
		return "remove default_bucket"
	default:
		return "set combine_routes: false"
	}
}
