package command

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/routing/directory"
)

func TestInitRoutesByLogin(t *testing.T) {
	t.Parallel()
	cfg, out, _ := initFrom(t, `Server=sql1;Database=erp;User Id=acme;Password=p
Server=sql1;Database=erp;User Id=ACME;Password=p
Server=sql2;Database=ERP;User Id='#a,"b;c';Password=p
Server=sql1;Database=erp;User Id=jobs;Password=p
Server=sql2;Database=erp;User Id=jobs;Password=p
Server=sql2;Database=erp;Integrated Security=true`)
	m, err := directory.Read(t.Context(), cfg)
	if err != nil || cfg.Directory.Key != configs.DirectoryByUser {
		t.Fatal(err, cfg.Directory.Key)
	}
	for user, want := range map[string]string{"acme": "bucket-001", `#a,"b;c`: "bucket-002", "jobs": ""} {
		if got, _ := m.Lookup(user); got != want {
			t.Errorf("%s goes to %q, want %q", user, got, want)
		}
	}
	for _, b := range cfg.Buckets {
		if b.Username != "" {
			t.Errorf("%s uses the login %s", b.ID, b.Username)
		}
	}
	for _, want := range []string{"routes 2 logins", `login "jobs"`, "bucket-002: A connection string has no SQL login"} {
		if !strings.Contains(out, want) {
			t.Errorf("%q is not in\n%s", want, out)
		}
	}
}

func TestInitChoosesTheRouting(t *testing.T) {
	t.Parallel()
	const shared, catalog = "Server=a;DB=erp;UID=u Server=b;DB=erp;UID=v", "directory: {file: mine.csv}"
	for name, tc := range map[string]struct {
		args, proxy, err string
		directory        bool
	}{
		"own databases":     {args: "Server=a;DB=x;UID=u Server=b;DB=y;UID=v"},
		"system database":   {args: "Server=a;DB=master;UID=u Server=b;DB=master;UID=v"},
		"common login":      {args: "Server=a;DB=erp;UID=u Server=b;DB=erp;UID=u"},
		"by database":       {args: "--route-by database " + shared},
		"by user":           {args: "--route-by user Server=a;UID=u", directory: true},
		"no logins":         {args: "--route-by user Server=a", err: "no connection string has a SQL login"},
		"unknown key":       {args: "--route-by host Server=a", err: "must be auto, database, user or server_name"},
		"invalid name":      {args: shared + " Server=a;UID=NULL", err: `cannot route the login "NULL"`, directory: true},
		"existing":          {args: shared, proxy: catalog},
		"existing, by user": {args: "--route-by user " + shared, proxy: catalog, err: "already has a tenant directory"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			if tc.proxy != "" {
				if err := os.WriteFile(filepath.Join(dir, "proxy.yaml"), []byte(tc.proxy), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			err := run(t.Context(), append([]string{"init", "--dir", dir}, strings.Fields(tc.args)...), io.Discard, io.Discard)
			if (err != nil) != (tc.err != "") || err != nil && !strings.Contains(err.Error(), tc.err) {
				t.Errorf("got %v, want %q", err, tc.err)
			}
			if _, err := os.Stat(filepath.Join(dir, directoryFile)); (err == nil) != tc.directory {
				t.Errorf("the directory: %v", err)
			}
		})
	}
}
