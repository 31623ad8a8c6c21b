package configs

import (
	"strings"
	"testing"
)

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
		login      Login
		want       string // expected bucket; empty: no route
	}{
		{"database", three, Login{Database: "app1"}, "b1"},
		{"database in other case", three, Login{Database: "aPP2"}, "b2"},
		{"database wins over server name", three, Login{Database: "app1", ServerName: "b2"}, "b1"},
		{"database of two buckets", three, Login{Database: "shared"}, ""},
		{"database of two buckets, server name decides", three, Login{Database: "shared", ServerName: "B2"}, "b2"},
		{"server name", three, Login{ServerName: "b3"}, "b3"},
		{"unknown", three, Login{Database: "other", ServerName: "h1"}, ""},
		{"nothing said", three, Login{}, ""},
		{"default", three + "default_bucket: b3\n", Login{Database: "other"}, "b3"},
		{"only bucket", oneBucket, Login{Database: "other"}, "b1"},
		{"route", three + rules, Login{Database: "APP1_x"}, "b1"},
		{"route by intent", three + rules, Login{Database: "app1", ReadOnly: true}, "b3"},
		{"route with all conditions", three + rules, Login{ServerName: "a.reports", User: "r1", AppName: "SQL Server Management Studio"}, "b2"},
		{"route lacking one", three + rules, Login{ServerName: "a.reports", User: "rr1", AppName: "Studio"}, ""},
		{"routes switch off matching by database", three + rules, Login{Database: "app2"}, ""},
		{"routes switch off the only bucket", oneBucket + "routes: [{database: x, bucket: b1}]\n", Login{Database: "y"}, ""},
		{"routes, then default", three + rules + "default_bucket: b2\n", Login{Database: "x"}, "b2"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			b, ok := mustParse(t, tt.yaml).routeLogin(tt.login)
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
	route := func(c *Config, database string) string {
		b, _ := c.routeLogin(Login{Database: database})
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

func TestMatchPattern(t *testing.T) {
	tests := []struct {
		pattern, s string
		want       bool
	}{
		{"a", "a", true},
		{"a", "ab", false},
		{"a*", "a", true},
		{"*a", "ba", true},
		{"*", "", true},
		{"a*c", "abbc", true},
		{"a*c", "abbcd", false},
		{"?", "", false},
		{"?", "é", true},
		{"a?c", "abc", true},
		{"*ab*ab", "abab", true},
		{"*ab*ab", "aab", false},
		{"[a]", "a", false},
		{"[a]", "[a]", true},
		{strings.Repeat("*a", 50) + "b", strings.Repeat("a", 1000), false}, // must not take exponential time
	}
	for _, tt := range tests {
		if got := matchPattern([]rune(tt.pattern), []rune(tt.s)); got != tt.want {
			t.Errorf("%q on %q: %v", tt.pattern, tt.s, got)
		}
	}
}

// SQL Server ignores trailing spaces in a name, so they do not affect routing.
func TestSpacesBehindNames(t *testing.T) {
	c := &Config{Buckets: []Bucket{{ID: "b1", Database: "app1"}, {ID: "b2", Database: "app2"}}, Users: []UserRule{{User: "app"}}}
	if c.MatchUser("APP  ") != 0 || c.MatchUser(" app") != -1 {
		t.Error("a user gets around its entry")
	}
	if b, ok := c.routeLogin(Login{Database: "App2 "}); !ok || b.ID != "b2" {
		t.Errorf("the database leads to %q", b.ID)
	}
}

func TestRouteWithOnlyAnEmptyOption(t *testing.T) {
	for _, option := range []string{"ignores_errors", "pooling"} {
		_, err := parse(t, "buckets: [{id: main, host: db, max_connections: 5}]\nroutes:\n  - user: app\n    "+option+":\n")
		if err == nil || !strings.Contains(err.Error(), "a key without a value sets nothing") {
			t.Errorf("%s: %v", option, err)
		}
	}
}

// routeLogin returns the bucket for l, ignoring the tenant directory.
func (c *Config) routeLogin(l Login) (b EffectiveBucket, ok bool) {
	return c.Bucket(NewRouter(c).Route(l, nil).Bucket)
}
