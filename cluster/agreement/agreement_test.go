package agreement

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"sluice.internal/sluice.git/cluster/fleet"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/limits"
	"sluice.internal/sluice.git/routing"
	"sluice.internal/sluice.git/routing/directory"
)

func table(change func(*configs.Config)) *routing.Table {
	c := configs.Defaults()
	c.CombineRoutes = new(true)
	c.Buckets = []configs.Bucket{{ID: "sql1", Host: "h1", Databases: []string{"a", "b"}}, {ID: "sql2", Host: "h2", Databases: []string{"c"}}}
	c.Routes = []configs.Route{{AppName: "x", Bucket: "sql1"}, {User: "y", Bucket: "sql2"}}
	if change != nil {
		change(c)
	}
	return routing.NewTable(c, nil)
}

func digestOf(t *routing.Table) Digest { return newSnapshot(t, nil).Digest }

func TestOnlyDestinationsMustBeEqual(t *testing.T) {
	for name, tc := range map[string]struct {
		want   string
		change func(*configs.Config)
	}{
		"order and case": {"", func(c *configs.Config) { c.Buckets[0].Databases = []string{"B", "a"} }},
		"options":        {"", func(c *configs.Config) { c.Routes = append(c.Routes, configs.Route{Pooling: configs.PoolingSession}) }},
		"rename":         {"", func(c *configs.Config) { c.Buckets[0].ID, c.Buckets[0].FormerID, c.Routes[0].Bucket = "z", "sql1", "z" }},
		"local replica": {"", func(c *configs.Config) {
			c.Buckets, c.Routes = append(c.Buckets, configs.Bucket{ID: "r", Host: "r"}), append(c.Routes, configs.Route{ReadOnly: new(true), Bucket: "r"})
		}},
		"swap":         {"buckets[].databases", func(c *configs.Config) { c.Buckets[0].Databases[0], c.Buckets[1].Databases[0] = "c", "a" }},
		"lists off":    {"buckets[].databases", func(c *configs.Config) { c.CombineRoutes = nil }},
		"route order":  {"routes", func(c *configs.Config) { c.Routes[0], c.Routes[1] = c.Routes[1], c.Routes[0] }},
		"default":      {"default_bucket", func(c *configs.Config) { c.DefaultBucket = "sql1" }},
		"extra bucket": {"buckets[].id", func(c *configs.Config) { c.Buckets = append(c.Buckets, configs.Bucket{ID: "z", Host: "z"}) }},
	} {
		own := digestOf(table(nil))
		got := Describe(compare(own, []member{{node: "n1", Digest: own}, {node: "n2", Digest: digestOf(table(tc.change))}, {node: "n3", Digest: own}, {node: "older"}}))
		if tc.want != "" {
			tc.want = "nodes differ in " + tc.want + ": n1, n3 vs. n2"
		}
		if got != tc.want {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
}

func TestAddressesOfOneServer(t *testing.T) {
	// node returns the Server that a node would report after being configured with each of hosts in
	// turn. Its one login reached the endpoint remote, and got name as @@SERVERNAME. An empty remote
	// means no login.
	node := func(remote, name string, hosts ...string) Server {
		var s Servers
		var loggedIn func(string, string)
		for _, host := range hosts {
			loggedIn = s.Track(configs.EffectiveBucket{Host: host})
		}
		if remote != "" {
			loggedIn(remote, name)
		}
		return *s.byID[""]
	}
	own := node("ip1", "SQL1", "a")
	for name, tc := range map[string]struct {
		other   Server
		differs bool
	}{
		"listener after a failover": {node("ip2", "SQL2", "A"), false},
		"alias":                     {node("ip1", "", "a", "b"), false},
		"NAT":                       {node("ip2", "sql1", "b"), false},
		"idle":                      {node("", "", "b"), false},
		"another server":            {node("ip2", "SQL2", "b"), true},
		"shared gateway":            {node("ip1", "SQL2", "b"), true},
		"no name":                   {node("ip2", "", "b"), true},
		"changed to a clone":        {node("ip2", "SQL1", "a", "b"), true},
		"changed while paused":      {node("", "", "c", "b"), true},
	} {
		if own.differs(tc.other) != tc.differs || tc.other.differs(own) != tc.differs {
			t.Errorf("%s: want differs = %v", name, tc.differs)
		}
	}
}

// The directory gains a tenant before every poll. One node is always a tenant behind, and misses every
// other call. That lag must not be reported. But if the node also maps an existing tenant to the wrong
// bucket, that must be reported.
func TestBusyDirectory(t *testing.T) {
	c := table(nil).Router.Config()
	c.Directory.File = filepath.Join(t.TempDir(), "tenants.csv")
	read := func(text string) *routing.Table {
		past := time.Now().Add(-time.Hour)
		if err := errors.Join(os.WriteFile(c.Directory.File, []byte(text), 0o600), os.Chtimes(c.Directory.File, past, past)); err != nil {
			t.Fatal(err)
		}
		m, err := directory.Read(t.Context(), c)
		if err != nil {
			t.Fatal(err)
		}
		return routing.NewTable(c, &directory.State{Mapping: m})
	}
	for bucket, want := range map[string]string{"sql1": "", "sql2": "nodes differ in directory: n0 vs. n1"} {
		var tables [2]*routing.Table
		var errs [2]error
		m := Monitor{Table: func() *routing.Table { return tables[0] }, Log: slog.New(slog.DiscardHandler)}
		m.CallAll = func(context.Context, string, []byte) (all []fleet.Result) {
			for i, table := range tables {
				reply, _ := json.Marshal(digestOf(table))
				name := fmt.Sprint("n", i)
				all = append(all, fleet.Result{Node: name, Process: limits.Process(name), Reply: reply, Err: errs[i]})
			}
			return all
		}
		text, now := "database,bucket\n", time.Now()
		for i := range 10 {
			tables[1], errs[1] = read(text+"acme,"+bucket+"\n"), []error{nil, fleet.ErrNoAnswer}[i%2]
			text += fmt.Sprintf("t%d,sql1\n", i)
			tables[0], now = read(text+"acme,sql1\n"), now.Add(c.Directory.RefreshInterval)
			m.Poll(t.Context(), now)
		}
		if got := Describe(m.PersistentDifferences()); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestWireFormat(t *testing.T) {
	got, err := json.Marshal(digestOf(table(nil)))
	if sum := hash(string(got)); err != nil || sum != 9291834389536285243 {
		t.Errorf("the digest has changed, so Topic needs a new version: %d, %s, %v", sum, got, err)
	}
}
