package routing

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/configs"
)

// tableOf returns a table with buckets such as "b1=h1", "b1=h1+h2" with a failover host, and "new/old=h1" with a
// former id. A bucket named replica serves the read-only logins of b1.
func tableOf(buckets string) *Table {
	c := configs.Defaults()
	for text := range strings.FieldsSeq(buckets) {
		ids, list, _ := strings.Cut(text, "=")
		id, former, _ := strings.Cut(ids, "/")
		hosts := strings.Split(list, "+")
		c.Buckets = append(c.Buckets, configs.Bucket{ID: id, FormerID: former, Host: hosts[0], Port: 1433, FailoverHosts: hosts[1:]})
		if id == "replica" {
			c.Routes = []configs.Route{{ServerName: "erp1", ReadOnly: new(true), Bucket: id}, {ServerName: "erp1", Bucket: "b1"}}
		}
	}
	return NewTable(c, nil)
}

func summarize(all []Redirect) string {
	var texts []string
	for _, r := range all {
		text := fmt.Sprintf("%s %s>%s %d", strings.TrimSuffix(r.Token(), ":1433"), r.From, r.To, r.Clients)
		if r.Returns {
			text += " returns"
		}
		texts = append(texts, text)
	}
	return strings.Join(texts, ", ")
}

func TestAddressRedirects(t *testing.T) {
	for name, tc := range map[string]struct{ steps, want string }{ // want is the result of the last step
		"no change":               {"b1=h1 b2=h2 | b1=h1 b2=h2", ""},
		"new server":              {"b1=h1 b2=h2 | b1=h3 b2=h2", ""},
		"typo":                    {"b1=h1 b2=h2 | b1=H2 b2=h2", "b1=h2 b1>b2 0"},
		"exchange":                {"b1=h1 b2=h2 | b1=h2 b2=h1", "b1=h2 b1>b2 0, b2=h1 b2>b1 0"},
		"the other leaves":        {"b1=h1 b2=h2 | b1=h2 b2=h3", "b1=h2 b1>b2 0"},
		"the other is removed":    {"b1=h1 b2=h2 | b1=h2", "b1=h2 b1>b2 0"},
		"both to one new server":  {"b1=h1 b2=h2 | b1=h3 b2=h3", "b1=h3 b1>b2 0, b2=h3 b2>b1 0"},
		"a new bucket's server":   {"b1=h1 | b1=h3 b3=h3", "b1=h3 b1>b3 0"},
		"as a failover host":      {"b1=h1 b2=h2 | b1=h1+h2 b2=h2", "b1=h2 b1>b2 0"},
		"the other's standby":     {"b1=h1 b2=h2+h3 | b1=h3 b2=h2+h3", "b1=h3 b1>b2 0"},
		"common standby":          {"b1=h1+h9 b2=h2+h9 | b1=h2+h9 b2=h2+h9", "b1=h2 b1>b2 0"},
		"renamed with a typo":     {"b1=h1 b2=h2 | x/b1=h2 b2=h2", "x=h2 x>b2 0"},
		"renamed and moved":       {"b1=h1 b2=h2 | x/b1=h3 b2=h2", ""},
		"new bucket":              {"b1=h1 | b1=h1 b2=h1", ""},
		"shared server":           {"b1=h1 b2=h1 | b1=h1 b2=h1", ""},
		"shared server moves":     {"b1=h1 b2=h1 | b1=h3 b2=h3", ""},
		"shared server, typo":     {"b1=h1 b2=h1 b3=h3 | b1=h3 b2=h3 b3=h3", "b1=h3 b1>b3 0, b2=h3 b2>b3 0"},
		"own standby":             {"b1=h1+h3 b2=h3 | b1=h3 b2=h3", ""},
		"own read replica":        {"b1=h1 replica=h3 | b1=h3 replica=h3", ""},
		"the other's replica":     {"b1=h1 b2=h2 replica=h3 | b1=h1 b2=h3 replica=h3", "b2=h3 b2>replica 0"},
		"return":                  {"b1=h1 b2=h2 | b1=h2 b2=h1 | b1=h1 b2=h2", ""},
		"return after a reload":   {"b1=h1 b2=h2 | b1=h2 b2=h1 | b1=h2 b2=h1 | b1=h1 b2=h2", ""},
		"return to a reused host": {"b1=h1 | b1=h3 | b1=h3 b3=h1 | b1=h1 b3=h1", "b1=h1 b1>b3 0 returns"},
		"reused, and removed":     {"b1=h1 | b1=h3 | b1=h3 b3=h1 | b1=h1", "b1=h1 b1>b3 0 returns"},
		"reused at once":          {"b1=h1 | b1=h3 b3=h1 | b1=h1 b3=h1", "b1=h1 b1>b3 0 returns"},
		"return to a shared host": {"b1=h1 b2=h1 | b1=h3 b2=h1 | b1=h1 b2=h1", ""},
		"the same mistake again":  {"b1=h1 b2=h2 | b1=h2 b2=h2 | b1=h1 b2=h2 | b1=h2 b2=h2", "b1=h2 b1>b2 0"},
		"another's previous host": {"b1=h1 b2=h2 b3=h3 | b1=h4 b2=h1 b3=h3 | b1=h4 b2=h1 b3=h1", "b3=h1 b3>b2 0"},
	} {
		var got []Redirect
		var history addressHistory
		steps := strings.Split(tc.steps, "|")
		for i := range steps[1:] {
			old, next := tableOf(steps[i]), tableOf(steps[i+1])
			got, history = addressRedirects(old, next, history, nil), history.afterChange(old, next)
		}
		if summarize(got) != tc.want {
			t.Errorf("%s: got %q, want %q", name, summarize(got), tc.want)
		}
	}
}

func group(database, bucket string, clients int) ClientGroup {
	return ClientGroup{Login: configs.Login{Database: database}, Bucket: bucket, Clients: clients}
}

func TestNameRedirects(t *testing.T) {
	old := start(t, tenants, nil, nil)
	groups := []ClientGroup{
		group("x", "sql1", 2), group("X ", "sql1", 3), group("y", "sql2", 1), group("b", "sql2", 7), group("trial_1", "sql2", 1), group("trial_2", "sql2", 1),
		group("unlisted", "sql1", 4),
		group("x", "sql2", 100), // on a node that has applied the change
		{Login: configs.Login{Database: "y"}, Bucket: "sql2", Clients: 10, Entered: true},
	}
	for name, tc := range map[string]struct {
		rows   string
		change func(*configs.Config)
		want   string
	}{
		"nothing":         {tenants, nil, ""},
		"wrong bucket":    {"x,sql2\ny,sql2\nz,sql2\n", nil, "x=sql2 sql1>sql2 5"},
		"entered by USE":  {"x,sql1\ny,sql1\nz,sql2\n", nil, "y=sql1 sql2>sql1 11"},
		"without clients": {"x,sql1\ny,sql2\nz,sql1\n", nil, ""},
		"new tenant":      {tenants + "new,sql2\n", nil, ""},
		"was a fallback":  {tenants + "unlisted,sql2\n", nil, "unlisted=sql2 sql1>sql2 4"},
		"falls back":      {"x,sql1\nz,sql2\n", nil, "y=sql1 sql2>sql1 11"},
		"refused":         {"x,sql1\nz,sql2\n", func(c *configs.Config) { c.DefaultBucket = "" }, ""},
		"list":            {tenants, func(c *configs.Config) { c.Buckets[0].Databases, c.Buckets[1].Databases = []string{"a", "b"}, nil }, "b=sql1 sql2>sql1 7"},
		"route":           {tenants, func(c *configs.Config) { c.Routes[0].Bucket = "sql1" }, "trial_*=sql1 sql2>sql1 2"},
		"default":         {tenants, func(c *configs.Config) { c.DefaultBucket = "sql2" }, "default_bucket=sql2 sql1>sql2 4"},
		"new address":     {tenants, func(c *configs.Config) { c.Buckets[1].Host = "h3" }, ""},
		"bucket on the same server": {"x,sql3\ny,sql2\nz,sql2\n", func(c *configs.Config) {
			c.Buckets = append(c.Buckets, configs.Bucket{ID: "sql3", Host: "h1"})
		}, ""},
		"renamed and moved": {"x,sql1\ny,new\nz,new\n", func(c *configs.Config) {
			c.Buckets[1] = configs.Bucket{ID: "new", FormerID: "sql2", Host: "h3", Databases: []string{"b"}}
			c.Routes[0].Bucket, c.Routes[2].Bucket = "new", "new"
		}, ""},
	} {
		next := start(t, tc.rows, nil, tc.change)
		scope := scopeOfChange(old, next)
		covered := slices.DeleteFunc(slices.Clone(groups), func(g ClientGroup) bool { return !scope.Covers(g.Login) })
		if got := summarize(nameRedirects(old, next, covered)); got != tc.want {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
}

// A client stays with its bucket while its name is missing, so the name's return can redirect it.
func TestNameThatReturnsWithAnotherBucket(t *testing.T) {
	strict := func(c *configs.Config) { c.DefaultBucket = "" }
	old, next := start(t, "y,sql2\n", nil, strict), start(t, "x,sql2\ny,sql2\n", nil, strict)
	g := group("x", "sql1", 2)
	if got := summarize(nameRedirects(old, next, []ClientGroup{g})); got != "x=sql2 sql1>sql2 2" || !scopeOfChange(old, next).Covers(g.Login) {
		t.Error(got, scopeOfChange(old, next))
	}
}

func TestScopeIsBounded(t *testing.T) {
	var rows strings.Builder
	for i := range maxScopeNames + 1 {
		fmt.Fprintf(&rows, "t%d,sql1\n", i)
	}
	old := start(t, rows.String(), nil, nil)
	if s := scopeOfChange(old, start(t, rows.String(), nil, func(c *configs.Config) { c.Buckets[0].MaxConnections = 9 })); !s.IsEmpty() {
		t.Errorf("a new limit selects %+v", s)
	}
	if s := scopeOfChange(old, start(t, rows.String()+"new,sql2\n", nil, nil)); s.All || len(s.Names) != 1 {
		t.Errorf("a new tenant selects %+v", s)
	}
	if s := scopeOfChange(old, start(t, strings.ReplaceAll(rows.String(), "sql1", "sql2"), nil, nil)); !s.All || s.Names != nil {
		t.Errorf("a change of all tenants selects %d names", len(s.Names))
	}
}

func TestRedirectErrorIsShortAndQuotesNames(t *testing.T) {
	e := RedirectError{{Name: "o'neil & co", From: "b1", To: "b2", Clients: 1}}
	for i := range 5000 {
		e = append(e, Redirect{Name: fmt.Sprint("t", i), From: "b1", To: "b2", Clients: 2})
	}
	for _, want := range []string{`--redirect 'o'\''neil & co=b2' --redirect t0=b2 `, "`sluice reload --fleet` with", `console: FLEET RELOAD REDIRECT 'o''neil & co=b2', 't0=b2'`, "and 4998 more"} {
		if text := e.Error(); !strings.Contains(text, want) || len(text) > 1000 {
			t.Errorf("no %s in %s", want, text)
		}
	}
}

type fixedClients struct {
	groups []ClientGroup
	paused bool
}

func (c *fixedClients) Paused(ClientGroup) bool { return c.paused }

func (c *fixedClients) Census(context.Context, Scope, bool) AffectedClients {
	if c.paused {
		return AffectedClients{}
	}
	return AffectedClients{Groups: slices.Clone(c.groups)}
}

func TestRefreshKeepsTheMappingUntilConfirmed(t *testing.T) {
	l := startLive(t, tenants, nil, func(c *configs.Config) { c.ConfirmRedirects = true })
	clients := &fixedClients{groups: []ClientGroup{group("x", "sql1", 2)}}
	l.o.Clients, l.o.WithCredential = clients, func(ctx context.Context) context.Context { return ctx }
	c := l.Table().Router.Config()
	want := func(step, bucket string, refused, applied int) {
		t.Helper()
		r, a := l.Redirects()
		got, err := l.Table().Resolve(configs.Login{Database: "x"}).Bucket, l.Table().Directory.Err
		if got != bucket || len(r) != refused || len(a) != applied || (err != nil) != (refused > 0) {
			t.Fatalf("%s: bucket %s, refused %v, applied %v, error %v", step, got, r, a, err)
		}
	}
	refresh := func(bucket string) {
		past := time.Now().Add(-time.Hour)
		if err := errors.Join(os.WriteFile(c.Directory.File, []byte("x,"+bucket+"\ny,sql2\nz,sql2\n"), 0o600), os.Chtimes(c.Directory.File, past, past)); err != nil {
			t.Fatal(err)
		}
		l.refreshUntilComplete(t.Context())
	}
	reload := func(c *configs.Config, tokens ...string) {
		t.Helper()
		p, err := l.Plan(t.Context(), c, Consent{Redirect: ConfirmTokens(tokens)})
		if err != nil {
			t.Fatal(err)
		}
		l.Apply(p)
	}
	refresh("sql2")
	want("mistake", "sql1", 1, 0)
	refresh("sql1")
	want("corrected", "sql1", 0, 0)
	refresh("sql2")
	clients.groups = nil
	refresh("sql2")
	want("the clients have left", "sql1", 1, 0)

	failover := *c
	failover.Buckets = slices.Clone(c.Buckets)
	failover.Buckets[0].Host = "standby"
	reload(&failover, "x=sql1", "y=sql2", "x")
	want("other confirmations", "sql1", 1, 0)
	if got := l.Table().Resolve(configs.Login{Database: "x"}).Server; !strings.HasPrefix(got, "standby") {
		t.Errorf("the refused mapping has blocked a failover: %s", got)
	}
	reload(&failover, "X=sql2")
	want("confirmed", "sql2", 0, 1)

	clients.groups = []ClientGroup{group("x", "sql2", 2)}
	refresh("sql1")
	want("a confirmation is not kept", "sql2", 1, 1)
	clients.paused = true
	refresh("sql1")
	want("a refresh lifts no refusal", "sql2", 1, 1)
	reload(&failover)
	want("paused and reloaded", "sql1", 0, 0)
	refresh("sql2")
	want("paused before the change", "sql2", 0, 0)
}

func TestReturnToAReusedAddressNeedsNoConfirmation(t *testing.T) {
	l := startLive(t, tenants, nil, func(c *configs.Config) { c.ConfirmRedirects = true })
	l.o.Clients = &fixedClients{}
	for _, hosts := range [][2]string{{"h3", "h4"}, {"h3", "h1"}, {"h1", "h1"}} {
		c := *l.Table().Router.Config()
		c.Buckets = slices.Clone(c.Buckets)
		c.Buckets[0].Host, c.Buckets[1].Host = hosts[0], hosts[1]
		p, err := l.Plan(t.Context(), &c, Consent{})
		if err != nil {
			t.Fatal(hosts, err)
		}
		l.Apply(p)
	}
	if refused, applied := l.Redirects(); len(refused) != 0 || len(applied) != 1 || applied[0].To != "sql2" {
		t.Error(refused, applied)
	}
}

func TestFailoverToAStandbyWithAnyReadOnlyRoute(t *testing.T) {
	for name, tc := range map[string]struct {
		route configs.Route
		want  bool
	}{
		"name":              {configs.Route{Database: "y"}, true},
		"pattern":           {configs.Route{Database: "y*"}, true},
		"another field":     {configs.Route{AppName: "reports"}, true},
		"pattern of a list": {configs.Route{Database: "b*"}, true},
		"pattern of routes": {configs.Route{Database: "tri*"}, true},
		"another's pattern": {configs.Route{Database: "x*"}, false},
	} {
		table := start(t, tenants, nil, func(c *configs.Config) {
			tc.route.ReadOnly, tc.route.Bucket = new(true), "replica"
			c.Buckets = append(c.Buckets, configs.Bucket{ID: "replica", Host: "h9"})
			c.Routes = append([]configs.Route{tc.route}, c.Routes...)
		})
		if got := table.isStandbyOf("replica", "sql2"); got != tc.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}

func TestCorrectionEndsTheAdvice(t *testing.T) {
	right, wrong, now := start(t, tenants, nil, nil), start(t, "x,sql2\ny,sql2\nz,sql2\n", nil, nil), time.Now()
	mistake, correction := nameRedirects(right, wrong, []ClientGroup{group("x", "sql1", 1)}), nameRedirects(wrong, right, []ClientGroup{group("x", "sql2", 1)})
	h := History{}.with(wrong, mistake, now)
	if soon, late := h.with(right, correction, now), h.with(right, correction, now.Add(redirectPeriod)); len(h.Applied) != 1 || len(soon.Applied) != 0 || len(late.Applied) != 1 {
		t.Error(h, soon, late)
	}
}

func TestHistoryForgetsOldRedirects(t *testing.T) {
	table, now := tableOf("b1=h2 b2=h2"), time.Now()
	h := History{}.with(table, slices.Repeat([]Redirect{{From: "b1", To: "b2", Address: "h2:1433"}}, 2*maxRemembered), now)
	if kept, late := h.with(table, nil, now.Add(time.Hour)), h.with(table, nil, now.Add(redirectPeriod)); len(kept.Applied) != maxRemembered || len(late.Applied) != 0 {
		t.Error(len(kept.Applied), len(late.Applied))
	}
}
