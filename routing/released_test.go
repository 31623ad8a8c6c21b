package routing

import (
	"maps"
	"os"
	"reflect"
	"testing"

	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/routing/directory"
)

// Never regenerate the files in testdata; internal/testing/releasetest/DESIGN.md says how they were made.
func TestReleasedRemovalsOpen(t *testing.T) {
	table := start(t, "x,sql1\n", nil, func(c *configs.Config) {
		c.Proxy.InstanceID = "node-1"
		c.Buckets = append(c.Buckets, configs.Bucket{ID: "new", Host: "h3"})
		if err := os.CopyFS(c.Limits.StateDir, os.DirFS("testdata/0.19.0")); err != nil {
			t.Fatal(err)
		}
	})
	want := map[string]string{configs.FoldName("Dropped"): "new", configs.FoldName("Müller"): "new"}
	if !maps.Equal(table.kept, want) {
		t.Errorf("the kept databases are %v, want %v", table.kept, want)
	}
	if to := table.Resolve(configs.Login{Database: "müller"}); to.Bucket != "new" {
		t.Errorf("a login goes to %+v", to)
	}
}

// startReleased starts with the files of 0.20.0, and the configuration whose reload that release has refused. That
// configuration lacks the route of the application reports.
func startReleased(t *testing.T) *Live {
	t.Helper()
	return startLive(t, "clinic1,new\nclinic2,old\nclinic3,new\n", nil, func(c *configs.Config) {
		c.Proxy.InstanceID, c.Directory.Key, c.DefaultBucket, c.Routes = "node-1", configs.DirectoryByServerName, "old", nil
		c.Buckets = []configs.Bucket{{ID: "old", Host: "127.0.0.1", Port: 24020, MaxConnections: 5}, {ID: "new", Host: "127.0.0.1", Port: 24021, MaxConnections: 5}}
		if err := os.CopyFS(c.Limits.StateDir, os.DirFS("testdata/0.20.0")); err != nil {
			t.Fatal(err)
		}
	})
}

func TestReleasedRefusalOpens(t *testing.T) {
	redirect := func(name string, clients int, example configs.Login) Redirect {
		return Redirect{Name: name, From: "new", To: "old", Address: "127.0.0.1:24020", Clients: clients, Example: example}
	}
	clinic := redirect("clinic3", 1, configs.Login{ServerName: "clinic3", Database: "app1", User: "sa", AppName: "raw"})
	reports := redirect("reports", 1, configs.Login{ServerName: "unlisted.example", Database: "app1", User: "sa", AppName: "reports"})
	want := refusalRecord{
		Version: 1, Files: []Redirect{clinic, reports}, Mapping: []Redirect{clinic},
		Fallbacks: []Redirect{redirect("reports", 0, configs.Login{AppName: "reports"})},
		Applied:   []Redirect{{From: "spare", Address: "127.0.0.1:24023"}},
		Accepted: acceptedRouting{
			Buckets: []acceptedBucket{
				{ID: "old", Host: "127.0.0.1", Port: 24020},
				{ID: "new", Host: "127.0.0.1", Port: 24021},
				{ID: "spare", Host: "127.0.0.1", Port: 24023, FailoverHosts: []string{"127.0.0.1:24025"}, Databases: []string{"archive"}},
			},
			Routes: []configs.Route{{AppName: "reports", Bucket: "new"}}, DefaultBucket: "old", CombineRoutes: new(true),
		},
	}
	l := startReleased(t)
	if got := *l.refusal.Load(); !reflect.DeepEqual(got, want) {
		t.Errorf("the refusal is %+v, want %+v", got, want)
	}
	refused, err := l.Settle(t.Context(), Fleet{}, func(*configs.Config) {})
	if to := l.Table().Resolve(reports.Example); err != nil || !refused || to.Bucket != "new" {
		t.Errorf("after the start, reports goes to %+v: %v", to, err)
	}
}

func TestReleasedUnlistedNamesOpen(t *testing.T) {
	inRedis, err := os.ReadFile("testdata/0.20.0/redis-unlisted")
	if err != nil {
		t.Fatal(err)
	}
	var fromRedis directory.Unlisted
	if fromRedis.Merge(inRedis) != nil {
		t.Error("the value in Redis would be replaced")
	}
	for from, names := range map[string]*directory.Unlisted{"file": &startReleased(t).unlisted, "Redis": &fromRedis} {
		for _, name := range []string{"UNLISTED.example", "müller.example"} {
			if _, stored := names.Has(configs.DirectoryByServerName, name); !stored || names.Len() != 2 {
				t.Errorf("%s: %d names, and %s is stored: %t", from, names.Len(), name, stored)
			}
		}
	}
}
