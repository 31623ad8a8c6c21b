package command

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/platform/rds"
)

const (
	repositoryRoot = "../../../../"
	presetFlags    = "--preset desktop --bucket-login sluice --max-connections 120 "
	fleetFlags     = "--fleet sluice --nodes node-1.example.internal,node-2.example.internal,node-3.example.internal " +
		"--redis redis.example.internal:6379 --redis-server-name primary.example.internal "
	bucketPassword = "Of-the-bucket-1"
)

func fileText(t *testing.T, path ...string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(path...))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// withFleetFiles returns an operator who has installed the package, and saved the files that a fleet needs.
func withFleetFiles(t *testing.T) operator {
	t.Helper()
	o := operator{t, t.TempDir()}
	authorities, _ := nodetest.CertificateFiles(t)
	o.write("proxy.yaml", string(configs.ProxyExample))
	o.write(serverCAFile, fileText(t, authorities))
	o.write(redisPasswordFile, "token\n")
	return o
}

func (o operator) load(names ...string) *configs.Config {
	o.t.Helper()
	var files []string
	for _, name := range names {
		files = append(files, filepath.Join(o.dir, name))
	}
	cfg, err := configs.Load(configs.Sources{Files: files})
	if err != nil {
		o.t.Fatal(err)
	}
	return cfg
}

func TestPresetForAFleetEqualsTheShippedConfiguration(t *testing.T) {
	t.Setenv(passwordVariable, bucketPassword)
	o := withFleetFiles(t)
	list := o.write("servers.csv", "Server,Alias,User,Password\nsql1,erp1,sluice,its-own\nsql2,erp2,app,of-a-program\n")
	out, exit := o.try(append(strings.Fields("init --route-by server_name "+presetFlags+fleetFlags), list)...)
	if exit != 0 {
		t.Fatal(out)
	}
	got := o.load("proxy.yaml", "buckets.yaml")
	if got.Proxy.Pooling != configs.PoolingObserve || got.Pool.InspectTransactions {
		t.Errorf("pooling is %s, and inspection %v", got.Proxy.Pooling, got.Pool.InspectTransactions)
	}
	for i, want := range []string{"its-own", bucketPassword} {
		if b := got.Buckets[i]; b.Username != "sluice" || b.Password.Reveal() != want || strings.Contains(out, want) {
			t.Errorf("%s has the login %s, %s\n%s", b.ID, b.Username, b.Password.Reveal(), out)
		}
	}

	_, servers, _ := strings.Cut(fileText(t, o.dir, "buckets.yaml"), "\n\n") // without the preset's keys
	o.write("servers.yaml", servers)
	o.write("shipped.yaml", strings.ReplaceAll(fileText(t, repositoryRoot, "docker/aws/proxy.yaml"), "/etc/sluice", o.dir))
	diff := configs.Compare(o.load("shipped.yaml", "servers.yaml"), got)
	if keys := slices.Concat(diff.Live, diff.Restart); !slices.Equal(keys, []string{"proxy.pooling"}) {
		t.Errorf("these keys differ from docker/aws/proxy.yaml: %v", keys)
	}
	if got, want := fileText(t, o.dir, stopTimeoutFile), fileText(t, repositoryRoot, "docker/aws", stopTimeoutFile); got != want {
		t.Errorf("the stop timeout is\n%s\nwant\n%s", got, want)
	}
	expectText(t, "the output", out, `bucket-002: The password of the login "sluice" was taken from`)
	expectText(t, "the output", out, "on node-3.example.internal: SLUICE_PROXY_INSTANCE_ID=node-3")
}

func TestPresetGeneratesMissingKeys(t *testing.T) {
	t.Setenv(passwordVariable, bucketPassword)
	first, second := withFleetFiles(t), withFleetFiles(t)
	args := strings.Fields("init sql1 " + presetFlags + fleetFlags)
	first.do(0, args)
	shared := fileText(t, first.dir, gossipKeyFile)
	second.write(gossipKeyFile, shared)
	second.do(0, args)
	if fileText(t, second.dir, gossipKeyFile) != shared {
		t.Error("an existing key was replaced")
	}
	if key := fileText(t, first.dir, recoveryKeyFile); key == shared || key == fileText(t, second.dir, recoveryKeyFile) {
		t.Error("a key was generated twice")
	}
	for _, name := range []string{gossipKeyFile, recoveryKeyFile} {
		if info, err := os.Stat(filepath.Join(first.dir, name)); err != nil || info.Mode() != 0o600 {
			t.Errorf("%s: %v, %v", name, info, err)
		}
	}
}

func TestPresetWritesNothingAfterAMistake(t *testing.T) {
	const fleet = presetFlags + fleetFlags
	for _, c := range []struct {
		args, want     string
		missing, proxy string
	}{
		{args: "--preset web", want: "must be desktop"},
		{args: "--bucket-login sluice", want: "need --preset"},
		{args: fleetFlags, want: "need --preset"},
		{args: "--preset desktop --bucket-login sluice", want: "one connection for each program"},
		{args: "--preset desktop --max-connections 9", want: "needs --bucket-login"},
		{args: presetFlags + "--bucket-login SA", want: "only Sluice uses"},
		{args: presetFlags + `--bucket-login CORP\sluice`, want: "backslash"},
		{args: presetFlags + "Server=sql2;UID=Sluice;PWD=p", want: "no application may use it"},
		{args: presetFlags, missing: passwordVariable, want: passwordVariable},
		{args: presetFlags + "a.b.eu-west-1.rds.amazonaws.com", missing: serverCAFile, want: rds.BundleAddress},
		{args: presetFlags, proxy: "routes: [{app_name: x, query_timeout: 1m}]", want: "would override routes"},
		{args: presetFlags + "--fleet a", want: "all of --fleet, --nodes and --redis"},
		{args: fleet + "--fleet a{b}", want: `--fleet "a{b}"`},
		{args: fleet + "--nodes a,b", want: "3 or more"},
		{args: fleet + "--nodes a,b,A", want: "different"},
		{args: fleet + "--nodes a,b,c/24", want: `--nodes "a,b,c/24"`},
		{args: fleet + "--redis cache", want: "host:port"},
		{args: fleet + "--redis-server-name cache:6379", want: "without a port"},
		{args: fleet, missing: redisPasswordFile, want: "AUTH token"},
		{args: fleet, missing: serverCAFile, want: "certificate authorities"},
		{args: fleet, proxy: "backend_tls: {mode: strict}", want: "would override backend_tls.mode"},
	} {
		t.Setenv(passwordVariable, bucketPassword)
		o := withFleetFiles(t)
		o.write("proxy.yaml", c.proxy)
		if c.missing == passwordVariable {
			t.Setenv(passwordVariable, "")
		} else if c.missing != "" {
			if err := os.Remove(filepath.Join(o.dir, c.missing)); err != nil {
				t.Fatal(err)
			}
		}
		before, _ := os.ReadDir(o.dir)
		o.do(1, strings.Fields("init sql1 "+c.args), c.want)
		if after, err := os.ReadDir(o.dir); err != nil || len(after) != len(before) {
			t.Errorf("%s left %v, %v", c.args, after, err)
		}
	}
}

func TestPresetKeepsNamesAsText(t *testing.T) {
	t.Setenv(passwordVariable, bucketPassword)
	o := withFleetFiles(t)
	const login = "a]; b: #c"
	args := append(strings.Fields("init "+presetFlags+fleetFlags), "--fleet", "007", "--bucket-login", login, "Server=sql1;Database=x]y")
	o.do(0, args, "CREATE LOGIN [a]]; b: #c] WITH", "USE [x]]y];")
	if cfg := o.load("proxy.yaml", "buckets.yaml"); cfg.Gossip.ClusterName != "007" || cfg.Buckets[0].Username != login {
		t.Errorf("the fleet is %q, and the login %q", cfg.Gossip.ClusterName, cfg.Buckets[0].Username)
	}
}

func TestPresetWritesEachKeyOnce(t *testing.T) {
	t.Setenv(passwordVariable, bucketPassword)
	for _, flags := range []string{presetFlags, presetFlags + fleetFlags} {
		args := strings.Fields("init sql1 " + flags)
		packaged, empty := withFleetFiles(t), withFleetFiles(t)
		packaged.do(0, args, "change them in buckets.yaml: proxy.pooling, proxy.queue_timeout")
		if err := os.Remove(filepath.Join(empty.dir, "proxy.yaml")); err != nil {
			t.Fatal(err)
		}
		if out, exit := empty.try(args...); exit != 0 || strings.Contains(out, "have no effect") {
			t.Fatal(out)
		}
		proxy, buckets := valuesByKey([]byte(fileText(t, empty.dir, "proxy.yaml"))), valuesByKey([]byte(fileText(t, empty.dir, "buckets.yaml")))
		for key, value := range valuesByKey(configs.ProxyExample) {
			if _, isSection := value.(map[string]any); !isSection && value != nil && (proxy[key] == nil) == (buckets[key] == nil) {
				t.Errorf("%s: %s is %v in proxy.yaml, and %v in buckets.yaml", flags, key, proxy[key], buckets[key])
			}
		}
	}
}

func TestPresetReadsExtendedProperties(t *testing.T) {
	t.Setenv(passwordVariable, bucketPassword)
	const ado = `Provider=MSDASQL.1;Extended Properties="DRIVER={SQL Server};SERVER=sql1,1500;UID=app;PWD={hunter;2};DATABASE=erp"`
	for name, text := range map[string]string{"": ado, "list.txt": ado + "\n", "erp.udl": "[oledb]\n; Everything after this line is an OLE DB initstring\n" + ado + "\n", "erp.ini": "[db]\nConnection=" + ado + "\n"} {
		o := withFleetFiles(t)
		if name != "" {
			text = o.write(name, text)
		}
		if out, exit := o.try(append(strings.Fields("init "+presetFlags), text)...); exit != 0 || !strings.Contains(out, "sql1:1500, 1 database") || strings.Contains(out, "hunter") {
			t.Errorf("%s: %s", name, out)
		}
	}
}
