package rules

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/configs"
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
		login      configs.Login
		want       Decision
	}{
		{"route before list", listedBuckets + replicaRoute + combined, configs.Login{Database: "app1", ReadOnly: true}, Decision{Bucket: "replica", By: ByRoute}},
		{"list after route", listedBuckets + replicaRoute + combined, configs.Login{Database: "app1"}, Decision{Bucket: "b1", By: ByDatabaseList}},
		{"server name after route", listedBuckets + replicaRoute + combined, configs.Login{Database: "shared", ServerName: "B2"}, Decision{Bucket: "b2", By: ByServerName}},
		{"only bucket after route", oneBucket + "routes: [{user: x, bucket: b1}]\n" + combined, configs.Login{}, Decision{Bucket: "b1", By: ByOnlyBucket}},
		{"not combined", listedBuckets + replicaRoute, configs.Login{Database: "app2"}, Decision{By: ByNothing}},
		{"route before directory", listedBuckets + replicaRoute + directory, configs.Login{Database: "app1", ReadOnly: true}, Decision{Bucket: "replica", By: ByRoute}},
		{"directory before list", listedBuckets + directory, configs.Login{Database: "app1"}, Decision{Bucket: "b2", By: ByDirectory}},
		{"a directory combines", listedBuckets + replicaRoute + directory, configs.Login{Database: "app2"}, Decision{Bucket: "b2", By: ByDatabaseList}},
		{"unless told not to", listedBuckets + replicaRoute + directory + "combine_routes: false\n", configs.Login{Database: "app2"}, Decision{By: ByNothing}},
		{"by user", listedBuckets + "directory: {file: t.csv, key: user}\n", configs.Login{Database: "x", User: "app1"}, Decision{Bucket: "b2", By: ByDirectory}},
		{"by server name", listedBuckets + "directory: {file: t.csv, key: server_name}\n", configs.Login{ServerName: "app1"}, Decision{Bucket: "b2", By: ByDirectory}},
		{"default last", listedBuckets + directory + "default_bucket: b1\n", configs.Login{Database: "x"}, Decision{Bucket: "b1", By: ByDefaultBucket}},
		{"no default for an unassigned name", listedBuckets + directory + "default_bucket: b1\n", configs.Login{Database: "unassigned"}, Decision{By: ByDirectory}},
		{"no default for a removed bucket", listedBuckets + directory + "default_bucket: b1\n", configs.Login{Database: "orphan"}, Decision{By: ByDirectory}},
		{"no only bucket with a directory", oneBucket + directory, configs.Login{Database: "x"}, Decision{By: ByNothing}},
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
		c := &configs.Config{}
		for range rng.IntN(20) {
			r := configs.Route{Database: word(patterns), User: word(patterns), ServerName: word("*"), AppName: word("a*")}
			if rng.IntN(3) == 0 {
				r.ReadOnly = new(rng.IntN(2) == 0)
			}
			c.Routes = append(c.Routes, r)
			c.Users = append(c.Users, configs.UserRule{User: word(patterns)})
			c.Fairness.Tenants = append(c.Fairness.Tenants, configs.TenantRule{Tenant: word(patterns), Weight: len(c.Users)})
		}
		r := NewRouter(c)
		for range 30 {
			l := configs.Login{Database: word(names), User: word(names), ServerName: word(names), AppName: word("a"), ReadOnly: rng.IntN(2) == 0}
			got, _ := r.AccountTerms(l.User, "")
			want, _ := scanTenants(c, l.User)
			if r.MatchRoute(l) != scanRoutes(c, l) || r.MatchUser(l.User) != scanUsers(c, l.User) || got != want {
				t.Fatalf("%+v is matched differently in %+v", l, c)
			}
			if scanRoutes(c, l) > 0 {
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
	c := &configs.Config{}
	for i := range 1000 {
		c.Routes = append(c.Routes, configs.Route{Database: "shared", User: fmt.Sprint("u", i)}, configs.Route{Database: fmt.Sprintf("t%d_*", i), AppName: "shop"})
	}
	for key, rules := range NewRouter(c).routes.rules {
		if len(rules) > 1 {
			t.Errorf("%d routes are filed under %+v", len(rules), key)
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
			t.Errorf("%s: warnings %q", tt.name, Warnings(now))
		}
		err := CheckReload(now, NewRouter(mustParse(t, listedBuckets+tt.old)))
		if errors.Is(err, configs.ErrInvalid) != tt.refused || tt.refused && !strings.Contains(err.Error(), "set combine_routes: true") {
			t.Errorf("%s: reload: %v", tt.name, err)
		}
	}
}

// scanTenants returns the weight and the connection limit of a tenant.
func scanTenants(c *configs.Config, name string) (weight, maxConnections int) {
	for _, t := range c.Fairness.Tenants {
		if matchesUser(t.Tenant, name) {
			return max(t.Weight, 1), or(t.MaxConnections, c.Fairness.MaxConnections)
		}
	}
	return 1, c.Fairness.MaxConnections
}

// scanRoutes returns the index of the first route that matches l, or -1.
func scanRoutes(c *configs.Config, l configs.Login) int {
	for i, r := range c.Routes {
		if r.Matches(l) {
			return i
		}
	}
	return -1
}

// scanUsers returns the index of the first entry of the users list that matches
// name, or -1.
func scanUsers(c *configs.Config, name string) int {
	for i, u := range c.Users {
		if matchesUser(u.User, name) {
			return i
		}
	}
	return -1
}

func TestRouteLogin(t *testing.T) {
	const three = `
buckets:
  - {id: b1, host: h1, max_connections: 1, database: app1, databases: [shared]}
  - {id: b2, host: h2, max_connections: 1, database: App2, databases: [shared]}
  - {id: b3, host: h3, max_connections: 1}
`
	const rules = `
routes:
  - {database: "app1*", read_only: true, bucket: b3}
  - {database: "app1*", bucket: B1}
  - {server_name: "*.reports", user: "r?", app_name: "*Studio*", bucket: b2}
`
	tests := []struct {
		name, yaml string
		login      configs.Login
		want       string // expected bucket; empty: no route
	}{
		{"database", three, configs.Login{Database: "app1"}, "b1"},
		{"database in other case", three, configs.Login{Database: "aPP2"}, "b2"},
		{"database wins over server name", three, configs.Login{Database: "app1", ServerName: "b2"}, "b1"},
		{"database of two buckets", three, configs.Login{Database: "shared"}, ""},
		{"database of two buckets, server name decides", three, configs.Login{Database: "shared", ServerName: "B2"}, "b2"},
		{"server name", three, configs.Login{ServerName: "b3"}, "b3"},
		{"unknown", three, configs.Login{Database: "other", ServerName: "h1"}, ""},
		{"nothing said", three, configs.Login{}, ""},
		{"default", three + "default_bucket: b3\n", configs.Login{Database: "other"}, "b3"},
		{"only bucket", oneBucket, configs.Login{Database: "other"}, "b1"},
		{"route", three + rules, configs.Login{Database: "APP1_x"}, "b1"},
		{"route by intent", three + rules, configs.Login{Database: "app1", ReadOnly: true}, "b3"},
		{"route with all conditions", three + rules, configs.Login{ServerName: "a.reports", User: "r1", AppName: "SQL Server Management Studio"}, "b2"},
		{"route lacking one", three + rules, configs.Login{ServerName: "a.reports", User: "rr1", AppName: "Studio"}, ""},
		{"routes switch off matching by database", three + rules, configs.Login{Database: "app2"}, ""},
		{"routes switch off the only bucket", oneBucket + "routes: [{database: x, bucket: b1}]\n", configs.Login{Database: "y"}, ""},
		{"routes, then default", three + rules + "default_bucket: b2\n", configs.Login{Database: "x"}, "b2"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			b, ok := routeLogin(mustParse(t, tt.yaml), tt.login)
			if b.ID != tt.want || ok != (tt.want != "") {
				t.Errorf("got %q, %v, want %q", b.ID, ok, tt.want)
			}
		})
	}
}

// The only bucket left after a reload does not get the logins of removed buckets.
func TestOnlyBucketLeft(t *testing.T) {
	const two = "buckets: [{id: b1, host: h1, max_connections: 1, database: app1}, {id: b2, host: h2, max_connections: 1, database: app2}]\n"
	const left = "buckets: [{id: b2, host: h2, max_connections: 1, database: app2}]\n"
	route := func(c *configs.Config, database string) string {
		b, _ := routeLogin(c, configs.Login{Database: database})
		return b.ID
	}
	before, after := mustParse(t, two), mustParse(t, left)
	after.Follow(before)
	if got := route(after, "app1"); got != "" {
		t.Errorf("a login for what was removed goes to %q", got)
	}
	if got := route(after, "app2"); got != "b2" {
		t.Errorf("a login for what stayed goes to %q", got)
	}
	if w := strings.Join(after.Warnings, "\n"); !strings.Contains(w, "b2 is the only one left") {
		t.Errorf("warnings: %s", w)
	}
	again := mustParse(t, left)
	again.Follow(after)
	if got := route(again, "app1"); got != "" {
		t.Errorf("after another reload it goes to %q", got)
	}
	chosen := mustParse(t, left+"default_bucket: b2\n")
	chosen.Follow(again)
	if got := route(chosen, "app1"); got != "b2" {
		t.Errorf("with a default it goes to %q", got)
	}
	if got := route(mustParse(t, left), "app1"); got != "b2" {
		t.Errorf("after a start it goes to %q", got)
	}
}

// SQL Server ignores trailing spaces in a name, so they do not affect routing.
func TestSpacesBehindNames(t *testing.T) {
	c := &configs.Config{Buckets: []configs.Bucket{{ID: "b1", Database: "app1"}, {ID: "b2", Database: "app2"}}, Users: []configs.UserRule{{User: "app"}}}
	if scanUsers(c, "APP  ") != 0 || scanUsers(c, " app") != -1 {
		t.Error("a user gets around its entry")
	}
	if b, ok := routeLogin(c, configs.Login{Database: "App2 "}); !ok || b.ID != "b2" {
		t.Errorf("the database leads to %q", b.ID)
	}
}

// routeLogin returns the bucket for l, ignoring the tenant directory.
func routeLogin(c *configs.Config, l configs.Login) (b configs.EffectiveBucket, ok bool) {
	return c.Bucket(NewRouter(c).Route(l, nil).Bucket)
}

func TestSharedDatabaseIsNormalWithADirectoryOfLogins(t *testing.T) {
	c := &configs.Config{Buckets: []configs.Bucket{{ID: "a", Databases: []string{"app"}}, {ID: "b", Databases: []string{"app"}}}}
	c.Directory.File = "tenants.csv"
	for key, want := range map[configs.DirectoryKey]int{configs.DirectoryByUser: 0, configs.DirectoryByServerName: 0, configs.DirectoryByDatabase: 1} {
		c.Directory.Key = key
		if got := NewRouter(c).sharedDatabaseWarnings(); len(got) != want {
			t.Errorf("key %v: %q", key, got)
		}
	}
}

// A route inherits unset values from its bucket, and then from the node.
func TestRoutePooling(t *testing.T) {
	c := mustParse(t, `
proxy: {pooling: observe}
buckets:
  - {id: b1, host: h1, max_connections: 1, pooling: transaction, pins: {silence: [cursor, TEMP_TABLE], raise: set_option}}
  - {id: b2, host: h2, max_connections: 1}
routes:
  - {app_name: a, bucket: b1}
  - {app_name: b, bucket: b1, pooling: session}
  - {app_name: c, bucket: b1, pins: {silence: []}}
  - {app_name: d, bucket: b2, pooling: transaction, pins: {raise: [unseen_code]}}
  - {app_name: e, bucket: b2}
default_bucket: b1
`)
	for app, want := range map[string]string{
		"a": "0 b1 transaction [cursor TEMP_TABLE] [set_option]",
		"b": "1 b1 session [cursor TEMP_TABLE] [set_option]",
		"c": "2 b1 transaction [] [set_option]",
		"d": "3 b2 transaction [] [unseen_code]",
		"e": "4 b2 observe [] []",
		"f": "-1 b1 transaction [cursor TEMP_TABLE] [set_option]",
	} {
		l := configs.Login{AppName: app}
		b, ok := routeLogin(c, l)
		if !ok {
			t.Fatalf("%s: no bucket", app)
		}
		i := scanRoutes(c, l)
		mode, pins := c.RoutePooling(i, b)
		if got := fmt.Sprint(i, " ", b.ID, " ", mode, " ", pins.Silence, " ", pins.Raise); got != want {
			t.Errorf("%s: %s, want %s", app, got, want)
		}
	}
}

func TestClientTimeouts(t *testing.T) {
	c := mustParse(t, `
proxy: {query_timeout: 1m, idle_transaction_timeout: 5m}
buckets: [{id: b1, host: db, max_connections: 5, query_timeout: 2m, session_timeout: 1h}, {id: b2, host: db2, max_connections: 5}]
routes: [{database: a, bucket: b1, query_timeout: 3m}, {bucket: b2}]
users: [{user: "report*", query_timeout: 0, client_idle_timeout: 7s}]
`)
	minute := time.Minute
	for _, tc := range []struct {
		user  string
		route int
		b     int
		want  configs.ClientTimeouts
	}{
		{"app", -1, 0, configs.ClientTimeouts{Query: 2 * minute, IdleTransaction: 5 * minute, Session: time.Hour}},
		{"app", 0, 0, configs.ClientTimeouts{Query: 3 * minute, IdleTransaction: 5 * minute, Session: time.Hour}},
		{"app", 1, 1, configs.ClientTimeouts{Query: minute, IdleTransaction: 5 * minute}},
		{"Reporting", 0, 0, configs.ClientTimeouts{ClientIdle: 7 * time.Second, IdleTransaction: 5 * minute, Session: time.Hour}},
	} {
		if got := c.ClientTimeouts(scanUsers(c, tc.user), tc.route, c.Buckets[tc.b]); got != tc.want {
			t.Errorf("%+v: got %+v", tc, got)
		}
	}
	if got := c.ShortestTimeout(); got != 7*time.Second {
		t.Errorf("the shortest is %v", got)
	}
	if got := mustParse(t, oneBucket).ShortestTimeout(); got != 0 {
		t.Errorf("%v is set by default", got)
	}
	if again := mustParse(t, c.Dump()); again.ClientTimeouts(0, 0, again.Buckets[0]) != c.ClientTimeouts(0, 0, c.Buckets[0]) {
		t.Errorf("lost in\n%s", c.Dump())
	}
}

func TestWarnings(t *testing.T) {
	users := mustParse(t, oneBucket+"users: [{user: 'a*', query_timeout: 1}, {user: abc, query_timeout: 2}]")
	if !hasWarning(users, "users[1] (abc) is never reached") {
		t.Errorf("warnings: %q", Warnings(users))
	}
	names := make([]string, 250)
	for i := range names {
		names[i] = fmt.Sprint("db", i)
	}
	if shared := (&configs.Config{Buckets: []configs.Bucket{{ID: "a", Databases: names}, {ID: "b", Databases: names}}}); !hasWarning(shared, "150 more warnings") {
		t.Errorf("%d warnings are not abridged", len(Warnings(shared)))
	}
	poc, err := configs.Load(configs.Sources{Files: []string{"../../configs/testdata/poc/buckets.yaml"}})
	if err != nil {
		t.Fatal(err)
	}
	if !hasWarning(poc, "database tenant_db is in 3 buckets") {
		t.Errorf("warnings: %q", Warnings(poc))
	}
}

func BenchmarkRoute(b *testing.B) {
	for _, list := range []string{"databases", "routes"} {
		for _, count := range []int{120, 96_000} {
			b.Run(fmt.Sprint(list, "/", count), func(b *testing.B) {
				c := manyTenants(list == "routes", count)
				r, l := NewRouter(c), configs.Login{Database: fmt.Sprint("tenant_", count-1), User: "app"}
				for b.Loop() {
					if r.Route(l, nil).Bucket == "" {
						b.Fatal("no route")
					}
				}
			})
		}
	}
}

func manyTenants(byRoutes bool, count int) *configs.Config {
	c := &configs.Config{Buckets: make([]configs.Bucket, 120)}
	for i := range count {
		b, name := &c.Buckets[i%120], fmt.Sprint("tenant_", i)
		b.ID = fmt.Sprint("b", i%120)
		if byRoutes {
			c.Routes = append(c.Routes, configs.Route{Database: name, Bucket: b.ID})
		} else {
			b.Databases = append(b.Databases, name)
		}
	}
	return c
}

const oneBucket = "buckets: [{id: b1, host: db, max_connections: 5}]\n"

func mustParse(t *testing.T, text string) *configs.Config {
	t.Helper()
	file := filepath.Join(t.TempDir(), "proxy.yaml")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	c, err := configs.Load(configs.Sources{Files: []string{file}})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func hasWarning(c *configs.Config, part string) bool {
	return slices.ContainsFunc(Warnings(c), func(w string) bool { return strings.Contains(w, part) })
}

func matchesUser(pattern, name string) bool {
	return configs.Route{User: pattern}.Matches(configs.Login{User: name})
}
