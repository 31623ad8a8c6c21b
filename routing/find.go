package routing

import (
	"slices"
	"strings"

	"sluice.internal/sluice.git/configs"
)

// FindDatabase reports whether the directory, a bucket's list or a route names a database. A rule that
// matches every name does not count. If the name is not found, nearest is the most similar known name.
func (t *Table) FindDatabase(name string) (found bool, nearest string) {
	c := t.Router.Config()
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
	if key := configs.FoldName(name); t.Keeps(name) || slices.ContainsFunc(names, func(s string) bool { return configs.FoldName(s) == key }) {
		return true, ""
	}
	if t.Directory != nil && c.Directory.Key == configs.DirectoryByDatabase {
		return t.findInDirectory(name, names)
	}
	return false, configs.Nearest(name, names)
}

// FindUser is like FindDatabase, for a user name. Only a directory keyed by user lists all users,
// so without such a directory every name counts as found.
func (t *Table) FindUser(name string) (found bool, nearest string) {
	c := t.Router.Config()
	if t.Directory == nil || c.Directory.Key != configs.DirectoryByUser {
		return true, ""
	}
	for _, route := range c.Routes {
		if strings.Trim(route.User, "*") != "" && (configs.Route{User: route.User}).Matches(configs.Login{User: name}) {
			return true, ""
		}
	}
	return t.findInDirectory(name, nil)
}

// FindServerName is like FindDatabase, for the server name of a login. A bucket's id counts as one.
func (t *Table) FindServerName(name string) (found bool, nearest string) {
	c := t.Router.Config()
	var names []string
	for _, b := range c.Buckets {
		names = append(names, b.ID)
	}
	for _, route := range c.Routes {
		if strings.Trim(route.ServerName, "*") != "" {
			names = append(names, route.ServerName)
		}
	}
	if slices.ContainsFunc(names, func(s string) bool { return configs.Route{ServerName: s}.Matches(configs.Login{ServerName: name}) }) {
		return true, ""
	}
	if t.Directory != nil && c.Directory.Key == configs.DirectoryByServerName {
		return t.findInDirectory(name, names)
	}
	return false, configs.Nearest(name, names)
}

// DirectoryUse returns the directory's key, and whether it maps any name to a bucket. The key is "" without a directory.
func (t *Table) DirectoryUse(bucket string) (key configs.DirectoryKey, used bool) {
	if t.Directory == nil {
		return "", false
	}
	return t.Router.Config().Directory.Key, t.Mapping().Count(bucket) > 0
}

// findInDirectory looks a name up in the directory. If the name is not there, the second result is
// the most similar name. The candidates are the directory's names and those in the "others" slice.
func (t *Table) findInDirectory(name string, others []string) (found bool, nearest string) {
	if _, found := t.Directory.Lookup()(name); found {
		return true, ""
	}
	for other := range t.Directory.Mapping.Names() {
		if d := len(other) - len(name); -2 <= d && d <= 2 {
			others = append(others, other)
		}
	}
	return false, configs.Nearest(name, others)
}
