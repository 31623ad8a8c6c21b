package rules

import (
	"fmt"
	"strings"

	"sluice.internal/sluice.git/configs"
)

// Unless combine_routes is set, configuring any route switches off routing by buckets[].databases.
// This file finds the listed databases that are stranded as a result: their logins no longer reach
// their bucket.

const combineFix = "set combine_routes: true to use the lists after the routes, or combine_routes: false if this is intended"

func ignoresListsByDefault(c *configs.Config) bool { return !c.UsesLists() && c.CombineRoutes == nil }

// describeStranded returns a message about the stranded databases, and reports whether there are
// any. A database is stranded if a bucket lists it, but a login to it neither matches a route nor
// reaches that bucket. The "counts" function can exclude a login by returning false.
func (r *Router) describeStranded(counts func(configs.Login) bool) (description string, found bool) {
	c := r.c
	if !ignoresListsByDefault(c) {
		return "", false
	}
	const shown = 3
	var examples []string
	total := 0
	for _, b := range c.Buckets {
		for _, name := range b.DistinctDatabases() {
			l := configs.Login{Database: name}
			if r.bucketByDatabase[configs.FoldName(name)] == inSeveralBuckets {
				l.ServerName = b.ID
			}
			if d := r.Route(l, nil); d.By == ByRoute || d.Bucket == b.ID || !counts(l) {
				continue
			}
			if total++; total <= shown {
				examples = append(examples, fmt.Sprintf("%s of bucket %s", name, b.ID))
			}
		}
	}
	list := strings.Join(examples, ", ")
	if total > shown {
		list += fmt.Sprintf(" and %d more", total-shown)
	}
	fate := "are refused"
	if c.DefaultBucket != "" {
		fate = "go to default_bucket " + c.DefaultBucket
	}
	return fmt.Sprintf("routes switch off routing by buckets[].databases, so logins to %s %s unless a route matches them: %s", list, fate, combineFix), total > 0
}

// CheckReload returns an [*configs.Error] if a reload to c would cut a database off from its bucket. This
// can happen when c has routes but does not set combine_routes, because buckets[].databases is then
// ignored. Only databases that the old router found through those lists count.
func CheckReload(c *configs.Config, old *Router) error {
	if !ignoresListsByDefault(c) {
		return nil
	}
	description, found := NewRouter(c).describeStranded(func(l configs.Login) bool {
		by := old.Route(l, nil).By
		return by == ByDatabaseList || by == ByServerName
	})
	if !found {
		return nil
	}
	return c.ErrorAt("routes", description)
}
