package routing

import (
	"slices"
	"strings"
	"testing"

	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/routing/rules"
)

func TestServerHost(t *testing.T) {
	for _, name := range []string{"erp", "erp,1433", "erp\x001433", `TCP:erp\A,1433`, "tcp:erp\x001433"} {
		if got := session.ServerHost(name); got != "erp" {
			t.Errorf("%q gives %q", name, got)
		}
	}
}

// expectWarnings checks that there is one warning for each text, which contains it.
func expectWarnings(t *testing.T, got []string, want ...string) {
	t.Helper()
	if !slices.EqualFunc(got, want, strings.Contains) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestDeadRoutes(t *testing.T) {
	type route = configs.Route
	const hidden = "routes[1] never matches, because routes[0]"
	for name, tc := range map[string]struct {
		routes []route
		want   []string
	}{
		"plain names": {routes: []route{{ServerName: "a.example"}, {ServerName: "*.example"}, {ServerName: "fd00::1"}, {ServerName: "."}}},
		"spellings": {
			[]route{{ServerName: "a,1433"}, {ServerName: "tcp:*"}, {ServerName: `c\X`}, {ServerName: "d:1433"}, {ServerName: "e.example."}},
			[]string{`"a,1433" never`, `"tcp:*" never`, `routes[2]: server_name`, `"d:1433" never`, "final dot"},
		},
		"repeated":             {[]route{{Database: "a", Bucket: "b1"}, {Database: "A", Bucket: "b2"}}, []string{hidden}},
		"after a wider route":  {[]route{{Database: "a*", Bucket: "b1"}, {Database: "ab?*", User: "u", ReadOnly: new(true), Bucket: "b2"}}, []string{hidden}},
		"hidden options":       {[]route{{Database: "a", Bucket: "b1"}, {Database: "a", Pooling: configs.PoolingSession}}, []string{hidden}},
		"bucket after options": {routes: []route{{Database: "a", Pooling: configs.PoolingSession}, {Database: "a", Bucket: "b1"}}},
		"after read-only":      {routes: []route{{Database: "a", ReadOnly: new(true), Bucket: "b1"}, {Database: "a", Bucket: "b2"}}},
		"shorter names remain": {routes: []route{{Database: "a?*", Bucket: "b1"}, {Database: "a*", Bucket: "b2"}}},
		"longer names remain":  {routes: []route{{Database: "a", Bucket: "b1"}, {Database: "a*", Bucket: "b2"}}},
		"Windows accounts":     {routes: []route{{User: "corp*", Bucket: "b1"}, {User: `corp\ann`, Bucket: "b2"}}},
	} {
		t.Run(name, func(t *testing.T) {
			expectWarnings(t, DeadRoutes(rules.NewRouter(&configs.Config{Routes: tc.routes})), tc.want...)
		})
	}
}

func TestDeadEntries(t *testing.T) {
	const entries = "name,bucket\nerp1,sql1\n\"erp2,1433\",sql1\nerp3.,sql1\ntcp:erp4,sql1\nold1,sql1\nold2,sql2\nmixed,sql1\n"
	table := start(t, entries, nil, func(c *configs.Config) {
		c.Directory.Key = configs.DirectoryByServerName
		c.Routes = []configs.Route{{ServerName: "old*", Bucket: "sql2"}, {ServerName: "mixed", ReadOnly: new(false), Bucket: "sql2"}}
	})
	expectWarnings(t, DeadEntries(table.Router, table.Mapping()),
		`"erp2,1433" never`, `"erp3." matches only`, `"old1" never matches, because routes[0] sends its logins to bucket "sql2"`, `"tcp:erp4" never`)

	table = start(t, entries, nil, nil) // the same names are valid databases
	expectWarnings(t, DeadEntries(table.Router, table.Mapping()))
}

func TestSeveralAliasesInOneCell(t *testing.T) {
	table := start(t, "name,bucket\na1 a2,sql1\nb1;b2,sql1\n\"c1, c2\",sql1\n\"d1, 1433\",sql1\n", nil, func(c *configs.Config) {
		c.Directory.Key = configs.DirectoryByServerName
	})
	expectWarnings(t, DeadEntries(table.Router, table.Mapping()), `"a1 a2" looks like several`, `"b1;b2" looks like several`, `"c1, c2" looks like several`, `"d1, 1433" never`)
}

func TestAliasFallbacks(t *testing.T) {
	byAlias := configs.Directory{File: "tenants.csv", Key: configs.DirectoryByServerName}
	plain := []configs.Bucket{{ID: "b1"}, {ID: "b2"}}
	lists := []configs.Bucket{{ID: "b1", Databases: []string{"erp", "shared"}}, {ID: "b2", Databases: []string{"shared"}}}
	alias := configs.Route{ServerName: "erp2", Bucket: "b2"}
	for name, tc := range map[string]struct {
		config configs.Config
		want   []string
	}{
		"no aliases":    {config: configs.Config{Buckets: lists, DefaultBucket: "b1"}},
		"no fallback":   {config: configs.Config{Buckets: plain[:1], Directory: byAlias}},
		"database list": {configs.Config{Buckets: lists, Directory: byAlias}, []string{`bucket "b1" for database "erp"`}},
		"default bucket": {
			configs.Config{Buckets: lists, Directory: byAlias, DefaultBucket: "b2"},
			[]string{`bucket "b2" for any database`, `bucket "b1" for database "erp"`},
		},
		"routes disable lists": {config: configs.Config{Buckets: lists, Routes: []configs.Route{alias}}},
		"combined routes":      {configs.Config{Buckets: lists, Routes: []configs.Route{alias}, CombineRoutes: new(true)}, []string{`database "erp"`}},
		"only bucket":          {configs.Config{Buckets: plain[1:], Routes: []configs.Route{alias}, CombineRoutes: new(true)}, []string{"combine_routes: false"}},
		"wider route":          {configs.Config{Buckets: plain, Routes: []configs.Route{alias, {Database: "erp", Bucket: "b1"}}}, []string{"add a server_name to routes[1]"}},
		"aliases only for master": {
			configs.Config{Buckets: lists, Routes: []configs.Route{{Database: "master", ServerName: "erp2", Bucket: "b2"}}, CombineRoutes: new(true), DefaultBucket: "b1"},
			[]string{`bucket "b1" for database "master"`},
		},
	} {
		t.Run(name, func(t *testing.T) { expectWarnings(t, AliasFallbacks(rules.NewRouter(&tc.config)), tc.want...) })
	}
}
