package routing

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"testing"
	"time"

	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/register"
	"sluice.internal/sluice.git/routing/directory"
)

type memoryStore struct{ value []byte }

func (s *memoryStore) Load(context.Context) ([]byte, error) { return s.value, nil }

func (s *memoryStore) Swap(_ context.Context, _, next []byte) (bool, error) {
	s.value = next
	return true, nil
}

// start opens a node's routing with an empty state directory.
func start(t *testing.T, tenants string, names register.Value, change func(*configs.Config)) *Table {
	t.Helper()
	return startLive(t, tenants, names, change).Table()
}

func startLive(t *testing.T, tenants string, names register.Value, change func(*configs.Config)) *Live {
	t.Helper()
	c := configs.Defaults()
	c.DefaultBucket, c.CombineRoutes, c.Limits.StateDir = "sql1", new(true), t.TempDir()
	c.Buckets = []configs.Bucket{{ID: "sql1", Host: "h1", Databases: []string{"a"}}, {ID: "sql2", Host: "h2", Databases: []string{"b"}}}
	c.Routes = []configs.Route{{Database: "trial_*", Bucket: "sql2"}, {AppName: "billing", Bucket: "sql1"}, {ReadOnly: new(true), Bucket: "sql2"}}
	file, past := filepath.Join(c.Limits.StateDir, "tenants.csv"), time.Now().Add(-time.Hour)
	if err := errors.Join(os.WriteFile(file, []byte(tenants), 0o600), os.Chtimes(file, past, past)); err != nil {
		t.Fatal(err)
	}
	if c.Directory.File = file; change != nil {
		change(c)
	}
	l, err := Open(t.Context(), c, Options{Sessions: new(session.Server), Log: slog.New(slog.DiscardHandler), Names: names})
	if err != nil {
		t.Fatal(err)
	}
	l.Publish(session.Routing{})
	if err := l.Join(t.Context(), func(context.Context, directory.Offer) (*directory.Copy, error) { return nil, nil }); err != nil {
		t.Fatal(err)
	}
	return l
}

const tenants = "x,sql1\ny,sql2\nz,sql2\n"

func TestCompare(t *testing.T) {
	old := start(t, tenants, nil, nil)
	for name, tc := range map[string]struct {
		moved, fallBack int
		change          func(*configs.Config)
	}{
		"nothing":       {},
		"no directory":  {2, 2, func(c *configs.Config) { c.Directory.File = "" }},
		"another key":   {2, 2, func(c *configs.Config) { c.Directory.Key = configs.DirectoryByUser }},
		"no lists":      {1, 1, func(c *configs.Config) { c.Buckets[0].Databases, c.Buckets[1].Databases = nil, nil }},
		"lists off":     {1, 1, func(c *configs.Config) { c.CombineRoutes = new(false) }},
		"listed twice":  {1, 1, func(c *configs.Config) { c.Buckets[0].Databases = []string{"a", "b"} }},
		"no routes":     {2, 2, func(c *configs.Config) { c.Routes = nil }},
		"broader route": {4, 1, func(c *configs.Config) { c.Routes[0] = configs.Route{Bucket: "sql1"} }},
		"refused":       {0, 0, func(c *configs.Config) { c.Directory.File, c.DefaultBucket = "", "" }},
		"reassigned":    {1, 0, func(c *configs.Config) { c.Buckets[0].Databases, c.Buckets[1].Databases = []string{"a", "b"}, nil }},
		"route changed": {1, 0, func(c *configs.Config) { c.Routes[0].Bucket = "sql1" }},
		"new address":   {4, 0, func(c *configs.Config) { c.Buckets[1].Host = "h3" }},
		"only options": {0, 0, func(c *configs.Config) {
			c.Routes = append([]configs.Route{{Pooling: configs.PoolingSession}}, c.Routes...)
		}},
	} {
		got := Compare(old, start(t, tenants, nil, tc.change))
		if got.Moved != tc.moved || got.FallBack != tc.fallBack || got.Check(tc.fallBack) != nil || (got.Check(9) == nil) != (tc.fallBack == 0) {
			t.Errorf("%s: %+v", name, got)
		}
	}
}

func TestCompareChangedEntries(t *testing.T) {
	old, next := start(t, tenants, nil, nil), start(t, "x,sql2\ny,sql2\nnew,sql2\n", nil, nil)
	if got := Compare(old, next); got.Moved != 2 || got.FallBack != 1 {
		t.Errorf("x moves and z falls back: %+v", got)
	}
	if got := maps.Collect(affectedNames(old, next)); !maps.Equal(got, map[string]string{"x": "sql1", "z": "sql2"}) {
		t.Errorf("resolved names: %v", got)
	}
}

func TestNewNodeKeepsTheNamesThatItsSourceLacks(t *testing.T) {
	store := &memoryStore{[]byte("damaged")}
	table := start(t, tenants, store, nil)
	for i := range 2 { // the second pod inherits from the first
		if _, err := storeNames(t.Context(), store, table.Directory, true, time.Now().Add(time.Duration(i)*time.Hour)); err != nil {
			t.Fatal(err)
		}
		table = start(t, "y,sql1\n", store, nil)
		y, z := table.Resolve(configs.Login{Database: "y"}), table.Resolve(configs.Login{Database: "z"})
		if y.Bucket != "sql1" || z.Bucket != "sql2" || table.Directory.Mapping.Missing() != 1 {
			t.Fatal(y, z, table.Directory.Mapping.MissingNames())
		}
	}
}

func TestWhichRemovedDatabasesAreKept(t *testing.T) {
	old := start(t, tenants, nil, nil)
	remove := func(c *configs.Config) { c.Buckets[0].Databases, c.Buckets[1].Databases = nil, nil }
	for name, tc := range map[string]struct {
		rows      string
		change    func(*configs.Config)
		confirmed int
		want      string // the bucket of database b, and the number of kept names
	}{
		"removed":            {tenants, remove, 0, "sql2 1"},
		"confirmed":          {tenants, remove, 1, "sql1 0"},
		"wrong number":       {tenants, remove, 2, "error"},
		"into the directory": {tenants + "b,sql1\n", remove, 0, "sql1 0"},
		"no fallback":        {tenants, func(c *configs.Config) { remove(c); c.DefaultBucket = "" }, 0, " 0"},
		"with a route":       {tenants, func(c *configs.Config) { remove(c); c.Routes = c.Routes[1:] }, 0, "error"},
		"route confirmed":    {tenants, func(c *configs.Config) { remove(c); c.Routes = c.Routes[1:] }, 1, "sql2 1"},
		"lists off":          {tenants, func(c *configs.Config) { c.CombineRoutes = new(false) }, 0, "error"},
		"with its bucket": {"x,sql1\ny,sql1\nz,sql1\n", func(c *configs.Config) {
			c.Buckets, c.Routes[0].Bucket, c.Routes[2].Bucket = c.Buckets[:1], "sql1", "sql1"
		}, 0, " 1"},
	} {
		got := "error"
		if next, _, err := succeed(old, start(t, tc.rows, nil, tc.change), tc.confirmed); err == nil {
			got = fmt.Sprint(next.Resolve(configs.Login{Database: "b"}).Bucket, " ", next.Unconfirmed())
		}
		if got != tc.want {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
}
