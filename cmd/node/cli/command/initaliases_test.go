package command

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/routing"
	"sluice.internal/sluice.git/routing/directory"
	"sluice.internal/sluice.git/routing/rules"
	"sluice.internal/sluice.git/tds"
)

func (o operator) initByAlias(list string) (string, int) {
	return o.try("init", "--route-by", "server_name", o.write("servers.csv", list))
}

func TestInitRoutesByServerName(t *testing.T) {
	t.Parallel()
	for _, servers := range []int{1, 120} {
		o := operator{t, t.TempDir()}
		list := "Server,Alias,Database,User,Password\n"
		for i := range servers {
			list += fmt.Sprintf("sql%d,erp%[1]d.example.test,erp,sluice,secret\n", i+1)
		}
		if out, exit := o.initByAlias(list); exit != 0 {
			t.Fatal(out)
		}
		cfg, err := configs.Load(configs.Sources{Files: []string{filepath.Join(o.dir, "proxy.yaml"), filepath.Join(o.dir, "buckets.yaml")}})
		if err != nil {
			t.Fatal(err)
		}
		m, err := directory.Read(t.Context(), cfg)
		if err != nil || len(cfg.Buckets) != servers {
			t.Fatal(err, len(cfg.Buckets))
		}
		router := rules.NewRouter(cfg)
		route := func(name string) string {
			return router.Route(routing.Login(&tds.Login7{ServerName: name, Database: "erp"}), m.Lookup).Bucket
		}
		for i, b := range cfg.Buckets {
			if got := route(fmt.Sprintf("ERP%d.example.test\x001433", i+1)); got != b.ID || b.Host != fmt.Sprint("sql", i+1) || b.Username != "sluice" || b.Password != "secret" {
				t.Errorf("alias %d goes to %q, and the bucket is %+v", i+1, got, b)
			}
		}
		if got := route("erp121.example.test"); got != "" {
			t.Errorf("an unknown alias goes to %s", got)
		}

		const warning = `warning: logins with an unknown server name go to bucket "bucket-001" for database "erp"`
		if out, exit := o.try("check"); exit != 0 || strings.Contains(out, "server name") {
			t.Error(out)
		}
		edit(t, filepath.Join(o.dir, "buckets.yaml"), "    port:", "    databases: [erp]\n    port:")
		o.do(0, []string{"check"}, warning)
	}
}

func TestInitReadsAliases(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct{ list, entries, output string }{
		"spellings":          {list: "Server;Alias\nsql1;TCP:Erp1.Example,1433\nsql2;erp2.example.\nsql3;erp3\\A\nsql4;erp4:1433\n", entries: "erp1.example,1 erp2.example,2 erp3,3 erp4,4"},
		"several in a cell":  {list: "DNS aliases,Server\n\"a, 1433, b;c d\",sql1\n", entries: "a,1 b,1 c,1 d,1"},
		"several rows":       {list: "Server,Alias\nsql1,a\nsql2,b\nSQL1,c\nsql1,A.\n", entries: "a,1 b,2 c,1"},
		"several columns":    {list: "Server,Alias 1,Alias 2\nsql1,a,b\nsql2,c,NULL\nsql3,d\n", entries: "a,1 b,1 c,2 d,3"},
		"server with a port": {list: "Server,Alias\nsql1,1434,a\nsql1,1435,b\n", entries: "a,1 b,2"},
		"connection strings": {list: "ConnectionString;Alias\nServer=sql1;Database=erp;a\n\"Server=sql2;Database=erp\";b\n", entries: "a,1 b,2"},
		"server without one": {"Server,Alias\nsql1,a\nsql2,\n", "a,1", "bucket-002: The server has no alias"},
		"the server's name":  {"Server,Alias\nsql1,sql1\n", "sql1,1", "also the server's host"},

		"collision":        {list: "Server;Alias\nsql1;erp,1433\nsql2;ERP.,1434\n", output: "line 3: the alias erp is given for sql2:1433, but also for sql1:1433"},
		"another's host":   {list: "Server,Alias\nsql1,sql2\nsql2,b\n", output: "line 2: the alias sql2 is given for sql1:1433, but is the host of another server"},
		"pattern":          {list: "Server,Alias\nsql1,*.example\n", output: "line 2: an alias must be a host name"},
		"port as an alias": {list: "Server,Alias\nsql1,1433\n", output: "line 2: an alias must be a host name"},
		"no aliases":       {list: "Server=sql1;Database=erp\n", output: aliasListHint},
		"no header":        {list: "sql1,a\nsql2,b\n", output: aliasListHint},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			o := operator{t, t.TempDir()}
			out, exit := o.initByAlias(tc.list)
			if !strings.Contains(out, tc.output) {
				t.Errorf("%q is not in\n%s", tc.output, out)
			}
			if tc.entries == "" {
				if files, _ := os.ReadDir(o.dir); exit == 0 || len(files) != 1 {
					t.Errorf("exit status %d, files %v", exit, files)
				}
				return
			}
			want := "server_name,bucket\n" + strings.NewReplacer(",", ",bucket-00", " ", "\n").Replace(tc.entries) + "\n"
			if got, err := os.ReadFile(filepath.Join(o.dir, directoryFile)); exit != 0 || string(got) != want {
				t.Errorf("%v: the directory is\n%s\n%s", err, got, out)
			}
		})
	}
}

func TestInitReportsWhatDefeatsAliases(t *testing.T) {
	t.Parallel()
	const list = "Server,Alias\nsql1,a\n"
	o := operator{t, t.TempDir()}
	o.do(0, []string{"init", o.write("servers.csv", list)}, "The aliases are ignored")

	o = operator{t, t.TempDir()}
	o.write("proxy.yaml", "default_bucket: bucket-001")
	if out, exit := o.initByAlias(list); exit == 0 || !strings.Contains(out, "remove default_bucket") {
		t.Errorf("exit status %d:\n%s", exit, out)
	}
}
