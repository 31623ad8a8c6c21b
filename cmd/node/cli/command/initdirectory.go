package command

import (
	"context"
	"encoding/csv"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/routing"
	"sluice.internal/sluice.git/routing/directory"
	"sluice.internal/sluice.git/routing/rules"
)

// If tenants share a database name, a tenant directory routes them by login or DNS alias.

const directoryFile = "tenants.csv"

// The values of --route-by.
const (
	routeAuto         = "auto"
	routeByDatabase   = string(configs.DirectoryByDatabase)
	routeByUser       = string(configs.DirectoryByUser)
	routeByServerName = string(configs.DirectoryByServerName)
)

// directoryEntry is a row of the directory.
type directoryEntry struct {
	name   string
	bucket *plannedBucket
}

// bucketsByName maps case-folded logins or database names to their bucket, or to nil if they occur in several.
type bucketsByName map[string]*plannedBucket

func (h bucketsByName) of(name string) *plannedBucket { return h[configs.FoldName(name)] }

func (h bucketsByName) add(name string, b *plannedBucket) {
	key := configs.FoldName(name)
	if earlier, seen := h[key]; name == "" || seen && earlier != b {
		b = nil
	}
	h[key] = b
}

// chooseRouting fills in p.directoryKey and p.entries if a tenant directory is to select the bucket. dir
// is where init writes its files.
func (p *plan) chooseRouting(routeBy, dir string) error {
	users, databases := bucketsByName{}, bucketsByName{}
	for _, b := range p.buckets {
		for _, c := range b.connections {
			users.add(c.User, b)
			databases.add(c.Database, b)
		}
	}
	if routeBy != routeByServerName && len(p.aliasRows) > 0 {
		p.note("", "The aliases are ignored. To route by them, run init with --route-by server_name.")
	}
	if routeBy == routeByDatabase || routeBy == routeAuto && !p.needsRoutingByLogin(users) {
		return nil
	}
	if existing := findTenantDirectoryFile(dir); existing != "" {
		if routeBy != routeAuto {
			return fmt.Errorf("--route-by %s: nothing was written, because %s already has a tenant directory", routeBy, existing)
		}
		p.note(existing, "A tenant directory already exists, so none was created. To route by login, set directory.key to user.")
		return nil
	}
	if routeBy == routeByServerName {
		p.directoryKey = configs.DirectoryByServerName
		return p.addAliasEntries()
	}
	p.directoryKey = configs.DirectoryByUser
	p.addLoginEntries(users, databases)
	if len(p.entries) == 0 {
		return fmt.Errorf("--route-by %s: nothing was written, because no connection string has a SQL login (User Id) that is used on only one server", routeBy)
	}
	return nil
}

// needsRoutingByLogin reports whether a database name is on several servers whose clients have different logins. It
// ignores system databases.
func (p *plan) needsRoutingByLogin(users bucketsByName) bool {
	databases := bucketsByName{}
	for _, b := range p.buckets {
		for _, c := range b.connections {
			isSystem := slices.Contains([]string{"master", "tempdb", "model", "msdb"}, strings.ToLower(c.Database))
			if users.of(c.User) == nil || c.Database == "" || isSystem {
				continue
			}
			databases.add(c.Database, b)
			if databases.of(c.Database) == nil {
				return true
			}
		}
	}
	return false
}

// addLoginEntries adds an entry for each login that is used on only one server, and a note for each connection string
// that no rule routes.
func (p *plan) addLoginEntries(users, databases bucketsByName) {
	listed := bucketsByName{}
	for _, b := range p.buckets {
		for _, c := range b.connections {
			switch {
			case listed.of(c.User) != nil:
			case users.of(c.User) != nil:
				listed.add(c.User, b)
				p.entries = append(p.entries, directoryEntry{c.User, b})
			case databases.of(c.Database) != nil:
			case c.User == "":
				p.note(b.id, "A connection string has no SQL login, and its database does not select a bucket. Add its user to "+directoryFile+", or add a route; see docs/tenants.md.")
			default:
				p.note(fmt.Sprintf("login %q", c.User), "The login is on several servers, so it is not in "+directoryFile+" and will be refused. Add a route for it; see docs/tenants.md.")
			}
		}
	}
}

// findTenantDirectoryFile returns the path of a file in dir that is or configures a tenant directory, or "".
func findTenantDirectoryFile(dir string) string {
	tenants, proxy := filepath.Join(dir, directoryFile), filepath.Join(dir, "proxy.yaml")
	if _, err := os.Lstat(tenants); err == nil {
		return tenants
	}
	var settings struct{ Directory struct{ File, Query string } }
	text, _ := os.ReadFile(proxy) // an unreadable or invalid file is reported later, when the configuration is loaded
	if yaml.Unmarshal(text, &settings) == nil && settings.Directory.File+settings.Directory.Query != "" {
		return proxy
	}
	return ""
}

// directoryWording has the texts that depend on the directory's key.
var directoryWording = map[configs.DirectoryKey]struct{ entry, comment, note string }{
	configs.DirectoryByUser: {
		"login",
		"# Each tenant's login selects its bucket.\n",
		"Only clients with the same login share a connection. For the cost of a login per tenant, see docs/sizing.md.",
	},
	configs.DirectoryByServerName: {
		"server name",
		"# The DNS alias that a client connects to selects its bucket. An unknown alias is refused,\n# unless you add default_bucket or list a bucket's databases.\n",
		"Clients that validate Sluice's certificate need their alias in it; see docs/tenants.md.",
	},
}

// directorySetting returns the text that precedes the directory's path in buckets.yaml.
func directorySetting(key configs.DirectoryKey) string {
	return directoryWording[key].comment + "directory:\n  key: " + string(key) + "\n  file: "
}

func (p *plan) directoryCSV() string {
	rows := [][]string{{string(p.directoryKey), "bucket"}}
	for _, e := range p.entries {
		rows = append(rows, []string{e.name, e.bucket.id})
	}
	var text strings.Builder
	_ = csv.NewWriter(&text).WriteAll(rows) // a strings.Builder cannot fail
	return text.String()
}

// checkDirectory reads the new directory as a node would. It fails if the directory cannot route one of the names, or
// if an existing proxy.yaml would route logins with an unknown alias.
func (p *plan) checkDirectory(cfg *configs.Config) error {
	m, err := directory.Read(context.Background(), cfg)
	if err != nil {
		return err
	}
	for _, e := range p.entries {
		if id, _ := m.Lookup(e.name); id != e.bucket.id {
			return fmt.Errorf("%s cannot route the %s %q; add a route for it", directoryFile, directoryWording[p.directoryKey].entry, e.name)
		}
	}
	if w := routing.AliasFallbacks(rules.NewRouter(cfg)); len(w) > 0 && p.directoryKey == configs.DirectoryByServerName {
		return errors.New(w[0])
	}
	return nil
}
