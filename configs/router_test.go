package configs

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
)

const listedBuckets = `
buckets:
  - {id: b1, host: h1, max_connections: 1, databases: [app1, shared]}
  - {id: b2, host: h2, max_connections: 1, databases: [app2, shared]}
  - {id: replica, host: h3, max_connections: 1}
`

const replicaRoute = "routes: [{database: app1, read_only: true, bucket: replica}]\n"

func TestRoutingPrecedence(t *testing.T) {
	const combined, directory = "combine_routes: true\n", "directory: {file: t.csv}\n"
	lookup := func(name string) (string, bool) {
		id, found := map[string]string{"app1": "B2", "unassigned": "", "orphan": "gone"}[name]
		return id, found
	}
	for _, tt := range []struct {
		name, yaml string
		login      Login
		want       Decision
	}{
		{"route before list", listedBuckets + replicaRoute + combined, Login{Database: "app1", ReadOnly: true}, Decision{Bucket: "replica", By: ByRoute}},
		{"list after route", listedBuckets + replicaRoute + combined, Login{Database: "app1"}, Decision{Bucket: "b1", By: ByDatabaseList}},
		{"server name after route", listedBuckets + replicaRoute + combined, Login{Database: "shared", ServerName: "B2"}, Decision{Bucket: "b2", By: ByServerName}},
		{"only bucket after route", oneBucket + "routes: [{user: x, bucket: b1}]\n" + combined, Login{}, Decision{Bucket: "b1", By: ByOnlyBucket}},
		{"not combined", listedBuckets + replicaRoute, Login{Database: "app2"}, Decision{By: ByNothing}},
		{"route before directory", listedBuckets + replicaRoute + directory, Login{Database: "app1", ReadOnly: true}, Decision{Bucket: "replica", By: ByRoute}},
		{"directory before list", listedBuckets + directory, Login{Database: "app1"}, Decision{Bucket: "b2", By: ByDirectory}},
		{"a directory combines", listedBuckets + replicaRoute + directory, Login{Database: "app2"}, Decision{Bucket: "b2", By: ByDatabaseList}},
		{"unless told not to", listedBuckets + replicaRoute + directory + "combine_routes: false\n", Login{Database: "app2"}, Decision{By: ByNothing}},
		{"by user", listedBuckets + "directory: {file: t.csv, key: user}\n", Login{Database: "x", User: "app1"}, Decision{Bucket: "b2", By: ByDirectory}},
		{"by server name", listedBuckets + "directory: {file: t.csv, key: server_name}\n", Login{ServerName: "app1"}, Decision{Bucket: "b2", By: ByDirectory}},
		{"default last", listedBuckets + directory + "default_bucket: b1\n", Login{Database: "x"}, Decision{Bucket: "b1", By: ByDefaultBucket}},
		{"no default for an unassigned name", listedBuckets + directory + "default_bucket: b1\n", Login{Database: "unassigned"}, Decision{By: ByDirectory}},
		{"no default for a removed bucket", listedBuckets + directory + "default_bucket: b1\n", Login{Database: "orphan"}, Decision{By: ByDirectory}},
		{"no only bucket with a directory", oneBucket + directory, Login{Database: "x"}, Decision{By: ByNothing}},
	} {
		c := mustParse(t, tt.yaml)
		var dir DirectoryLookup
		if c.Directory.Enabled() {
			dir = lookup
		}
		if got := NewRouter(c).Route(tt.login, dir); got != tt.want {
			t.Errorf("%s: got %+v, want %+v", tt.name, got, tt.want)
		}
	}
}

func TestIndexAgreesWithScan(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	word := func(alphabet string) string {
		letters, w := []rune(alphabet), make([]rune, rng.IntN(4))
		for i := range w {
			w[i] = letters[rng.IntN(len(letters))]
		}
		return string(w)
	}
	const names, patterns = "aAbÉé ", "aAbÉé *?"
	matched := 0
	for range 200 {
		c := &Config{}
		for range rng.IntN(20) {
			r := Route{Database: word(patterns), User: word(patterns), ServerName: word("*"), AppName: word("a*")}
			if rng.IntN(3) == 0 {
				r.ReadOnly = new(rng.IntN(2) == 0)
			}
			c.Routes = append(c.Routes, r)
			c.Users = append(c.Users, UserRule{User: word(patterns)})
			c.Fairness.Tenants = append(c.Fairness.Tenants, TenantRule{Tenant: word(patterns), Weight: len(c.Users)})
		}
		r := NewRouter(c)
		for range 30 {
			l := Login{Database: word(names), User: word(names), ServerName: word(names), AppName: word("a"), ReadOnly: rng.IntN(2) == 0}
			got, _ := r.TenantTerms(l.User)
			want, _ := c.TenantTerms(l.User)
			if r.MatchRoute(l) != c.MatchRoute(l) || r.MatchUser(l.User) != c.MatchUser(l.User) || got != want {
				t.Fatalf("%+v is matched differently in %+v", l, c)
			}
			if c.MatchRoute(l) > 0 {
				matched++
			}
		}
	}
	if matched < 500 {
		t.Errorf("only %d logins matched a later route", matched)
	}
}

// The index compares a login with only a few routes, whichever field the routes
// differ in.
func TestRoutesAreFiledSelectively(t *testing.T) {
	c := &Config{}
	for i := range 1000 {
		c.Routes = append(c.Routes, Route{Database: "shared", User: fmt.Sprint("u", i)}, Route{Database: fmt.Sprintf("t%d_*", i), AppName: "shop"})
	}
	for key, rules := range NewRouter(c).routes.rules {
		if len(rules) > 1 {
			t.Errorf("%d routes are filed under %+v", len(rules), key)
		}
	}
}

func TestFoldNameAgreesWithEqualFold(t *testing.T) {
	words := []string{"Kunde", "kunde", "\u212aunde", "ΟΔΟΣ", "οδος", "οδοσ", "İ", "i", "I", "ı", "straße", "STRASSE", "É", "é", "e"}
	for _, a := range words {
		for _, b := range words {
			if got := FoldName(a) == FoldName(b); got != strings.EqualFold(a, b) {
				t.Errorf("%s and %s are the same name: %v", a, b, got)
			}
		}
	}
}

func TestStrandedDatabases(t *testing.T) {
	const covered = "routes: [{database: app1, bucket: b1}, {database: 'app?', bucket: b2}, {server_name: 'b?', bucket: b1}]\n"
	for _, tt := range []struct {
		name, old, now string
		warning        string // a substring of the expected warning; empty: no warning
		refused        bool
	}{
		{"first route", "", replicaRoute, "app1 of bucket b1, shared of bucket b1, app2 of bucket b2 and 1 more are refused", true},
		{"with a default", "", replicaRoute + "default_bucket: b1\n", "app2 of bucket b2, shared of bucket b2 go to default_bucket b1", true},
		{"key removed", replicaRoute + "combine_routes: true\n", replicaRoute, "are refused", true},
		{"already stranded", replicaRoute, replicaRoute, "are refused", false},
		{"combined", "", replicaRoute + "combine_routes: true\n", "", false},
		{"intended", "", replicaRoute + "combine_routes: false\n", "", false},
		{"routes cover the lists", "", covered, "", false},
	} {
		now := mustParse(t, listedBuckets+tt.now)
		if hasWarning(now, "combine_routes: true") != (tt.warning != "") || tt.warning != "" && !hasWarning(now, tt.warning) {
			t.Errorf("%s: warnings %q", tt.name, now.Warnings)
		}
		err := now.CheckReload(NewRouter(mustParse(t, listedBuckets+tt.old)))
		if errors.Is(err, ErrInvalid) != tt.refused || tt.refused && !strings.Contains(err.Error(), "set combine_routes: true") {
			t.Errorf("%s: reload: %v", tt.name, err)
		}
	}
}

func TestDirectoryKeysAreValidated(t *testing.T) {
	for settings, want := range map[string]string{
		"{file: a, query: b, connection_string: c}": "directory.query = \"b\": cannot be used together",
		"{query: b}":                          "directory.connection_string: is required",
		"{connection_string: c}":              "directory.query: is required",
		"{file: a, key: app}":                 "must be database, user or server_name",
		"{file: a, max_removed_percent: 101}": "must be from 0 to 100",
	} {
		if _, err := parse(t, oneBucket+"directory: "+settings+"\n"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", settings, err)
		}
	}
}

// TenantTerms returns the weight and the connection limit of a tenant.
func (c *Config) TenantTerms(name string) (weight, maxConnections int) {
	for _, t := range c.Fairness.Tenants {
		if matchOrUnset(t.Tenant, name) {
			return max(t.Weight, 1), or(t.MaxConnections, c.Fairness.MaxConnections)
		}
	}
	return 1, c.Fairness.MaxConnections
}

// MatchRoute returns the index of the first route that matches l, or -1.
func (c *Config) MatchRoute(l Login) int {
	for i, r := range c.Routes {
		if r.Matches(l) {
			return i
		}
	}
	return -1
}

// MatchUser returns the index of the first entry of the users list that matches
// name, or -1.
func (c *Config) MatchUser(name string) int {
	for i, u := range c.Users {
		if matchOrUnset(u.User, name) {
			return i
		}
	}
	return -1
}
