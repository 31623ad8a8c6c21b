package status

import (
	"slices"
	"strings"

	"sluice.internal/sluice.git/configs"
)

// FindDatabase reports whether the directory, a bucket's list or a route names a database. A rule
// that matches every name does not count. Otherwise it returns the nearest name that they have.
func (r Routes) FindDatabase(name string) (found bool, nearest string) {
	c := r.Router.Config()
	var names []string
	for _, b := range c.Buckets {
		names = append(append(names, b.Database), b.Databases...)
	}
	for _, route := range c.Routes {
		if strings.Trim(route.Database, "*") == "" {
			continue
		}
		if (configs.Route{Database: route.Database}).Matches(configs.Login{Database: name}) {
			return true, ""
		}
		names = append(names, route.Database)
	}
	if key := configs.FoldName(name); slices.ContainsFunc(names, func(s string) bool { return configs.FoldName(s) == key }) {
		return true, ""
	}
	if r.Directory != nil && c.Directory.Key == configs.DirectoryByDatabase {
		if _, found := r.Directory.Lookup()(name); found {
			return true, ""
		}
		for other := range r.Directory.Mapping.Names() {
			if d := len(other) - len(name); -2 <= d && d <= 2 {
				names = append(names, other)
			}
		}
	}
	return false, configs.Nearest(name, names)
}
