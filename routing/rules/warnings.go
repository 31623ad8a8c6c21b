package rules

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"sluice.internal/sluice.git/configs"
)

// Warnings describes the rules and lists of a valid configuration that may not do what their author thinks.
func Warnings(c *configs.Config) []string {
	r := NewRouter(c)
	var w []string
	if description, found := r.describeStranded(func(configs.Login) bool { return true }); found {
		w = append(w, description)
	}
	return slices.Concat(w, r.unreachableUserWarnings(), r.sharedDatabaseWarnings())
}

func (r *Router) unreachableUserWarnings() []string {
	var w []string
	for i, u := range r.c.Users {
		if first := r.MatchUser(u.User); first >= 0 && first < i {
			w = append(w, fmt.Sprintf("users[%d] (%s) is never reached: users[%d] matches first", i, u.User, first))
		}
	}
	return configs.Abridge(w)
}

// sharedDatabaseWarnings warns of databases that several buckets list. That is normal if a directory
// routes by something other than the database.
func (r *Router) sharedDatabaseWarnings() []string {
	d := r.c.Directory
	if !r.c.UsesLists() || d.Enabled() && (d.Key == configs.DirectoryByUser || d.Key == configs.DirectoryByServerName) {
		return nil
	}
	buckets := map[string][]string{}
	for _, b := range r.c.Buckets {
		for name := range b.ListedDatabases {
			if r.bucketByDatabase[configs.FoldName(name)] != inSeveralBuckets {
				continue
			}
			if key := strings.ToLower(name); !slices.Contains(buckets[key], b.ID) {
				buckets[key] = append(buckets[key], b.ID)
			}
		}
	}
	var w []string
	for _, name := range slices.Sorted(maps.Keys(buckets)) {
		ids := buckets[name]
		w = append(w, fmt.Sprintf("database %s is in %d buckets (%s): its logins are routed by server name, which must be a bucket's id", name, len(ids), strings.Join(ids[:min(3, len(ids))], ", ")))
	}
	return configs.Abridge(w)
}
