package command

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
)

// initFrom runs init on a file, and returns the configuration, the output and the files.
func initFrom(t *testing.T, content string) (cfg *configs.Config, output string, files []string) {
	t.Helper()
	dir := t.TempDir()
	input := filepath.Join(dir, "connections.txt")
	if err := os.WriteFile(input, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	if err := run(t.Context(), []string{"init", "--dir", dir, input}, &out, io.Discard); err != nil {
		t.Fatal(err)
	}
	files = []string{filepath.Join(dir, "proxy.yaml"), filepath.Join(dir, "buckets.yaml")}
	cfg, err := configs.Load(configs.Sources{Files: files})
	if err != nil {
		t.Fatal(err)
	}
	return cfg, out.String(), files
}

func TestPromptsReadWindowsEncodings(t *testing.T) {
	t.Parallel()
	const inUTF16 = "\xff\xfed\x00b\x00\r\x00\n\x00"
	path := filepath.Join(t.TempDir(), "answers")
	if err := os.WriteFile(path, []byte(inUTF16), 0o600); err != nil {
		t.Fatal(err)
	}
	file, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	for in, want := range map[io.Reader]string{promptInput(file): "db", strings.NewReader("\ufeffdb\r\n"): "db", strings.NewReader(inUTF16): ""} {
		var got string
		err := prompt(bufio.NewReader(in), io.Discard, "Server", "", func(answer string) error { got = answer; return nil })
		if got != want || (err != nil) != (want == "") {
			t.Errorf("got %q, %v; want %q", got, err, want)
		}
	}
}

func TestInitReadsWindowsEncodings(t *testing.T) {
	for name, e := range map[string]encoding.Encoding{
		"UTF-8 with BOM": unicode.UTF8BOM,
		"UTF-16LE":       unicode.UTF16(unicode.LittleEndian, unicode.UseBOM), "UTF-16BE": unicode.UTF16(unicode.BigEndian, unicode.UseBOM),
	} {
		text, err := e.NewEncoder().String("Database=café;Server=sql1;User Id=007;Password=pä\r\n\r\n# reports\r\nsql2")
		if err != nil {
			t.Fatal(err)
		}
		cfg, _, _ := initFrom(t, text)
		if b := cfg.EffectiveBuckets(); len(b) != 2 || !slices.Equal(b[0].Databases, []string{"café"}) || b[0].Username != "007" || b[0].Password != "pä" {
			t.Errorf("%s: %+v", name, b)
		}
	}
}

func TestInitReadsSavedQueryResults(t *testing.T) {
	const one = "Server=sql1;Database=app1"
	for _, tc := range []struct{ input, hosts, note string }{
		{"ConnectionString\r\n" + one + "\r\nNULL\r\n", "sql1", "line 3: Skipped, because the value is NULL"},
		{"#TYPE System.Data.DataRow\n\"Verbindung\"\n\"" + one + "\"\n\"\"\n", "sql1", "line 2: Skipped as a column title"},
		{"(No column name)\n" + one + "\n", "sql1", "column title"},
		{"Changed database context to 'catalog'.\ncol1   \n-------\nalpha  \nNULL\n\n(2 rows affected)\n\nCompletion time: 2026-01-02T10:00:00.1+01:00\n", "alpha", "column title"},
		{"ServerName\nalpha\nbeta\n", "alpha beta", "column title"},
		{"alpha\nbeta\n", "alpha beta", ""},
		{"server\n", "server", ""},
		{"sql2\n-- and\n" + one + "\n", "sql2 sql1", ""},
	} {
		cfg, out, _ := initFrom(t, tc.input)
		var hosts []string
		for _, b := range cfg.Buckets {
			hosts = append(hosts, b.Host)
		}
		if out = strings.Join(strings.Fields(out), " "); strings.Join(hosts, " ") != tc.hosts || !strings.Contains(out, tc.note) || tc.note == "" && strings.Contains(out, "Skipped") {
			t.Errorf("%q gives the hosts %q:\n%s", tc.input, hosts, out)
		}
	}
}

func TestInitMergesTheStringsOfAServer(t *testing.T) {
	cfg, out, _ := initFrom(t, `Server=sql1,1500;Database=app1;User Id=one;Password=p;Encrypt=True;Max Pool Size=9
Server=sql2;Database=app2;User Id=all;Password=q;Encrypt=Strict;Max Pool Size=9
Server=SQL1,1500;Failover Partner=sql2;Database=APP1;User Id=all;HostNameInCertificate=*.example.internal
Server=sql3\HR;Failover Partner=sql4\HR;Database=app2`)
	b := cfg.EffectiveBuckets()
	if len(b) != 2 {
		t.Fatalf("%+v", b)
	}
	got := fmt.Sprintln(b[0].Addr(), b[0].FailoverHosts, b[0].Databases, b[0].Username, b[0].BackendTLS.Mode, b[0].BackendTLS.ServerName, b[1].Addr(), b[1].FailoverHosts)
	if want := `sql1:1500 [sql2:1433] [app1 app2] all strict SQL1.example.internal sql3\HR [sql4\HR]` + "\n"; got != want {
		t.Errorf("got  %swant %s", got, want)
	}
	for _, want := range []string{"line 1 and 1 more: Max Pool Size is ignored", `database "app2": The database is on several servers`} {
		if !strings.Contains(out, want) {
			t.Errorf("%q is not in\n%s", want, out)
		}
	}
	if slices.ContainsFunc(cfg.Warnings, func(w string) bool { return strings.HasPrefix(w, "tls.mode") }) {
		t.Errorf("tls.mode is not set explicitly: %q", cfg.Warnings)
	}
}

// A tenant's login cannot open the other databases, so it must not become the bucket's login.
func TestInitWithALoginPerTenant(t *testing.T) {
	s := nodetest.Server(t, sandbox.Options{Databases: []string{"t1", "t2"}})
	cfg, out, files := initFrom(t, fmt.Sprintf("Server=%[1]s;Database=t1;User Id=u1;Password=p1\nServer=%[1]s;Database=t2;User Id=u2;Password=p2\n", s.Addr()))
	if b := cfg.EffectiveBuckets()[0]; b.Username != "" || len(b.Databases) != 2 || !strings.Contains(out, "has no username") {
		t.Errorf("%+v\n%s", b, out)
	}
	if err := run(t.Context(), []string{"check", "--connect", "--proxy.health_check_port=0", "--config", files[0], "--buckets", files[1]}, io.Discard, io.Discard); err != nil {
		t.Error(err)
	}
}

func TestInitNotesAUserWithoutAPassword(t *testing.T) {
	if _, out, _ := initFrom(t, "Server,User,Password\n127.0.0.1,sluice,\n"); !strings.Contains(out, "has no password") {
		t.Error(out)
	}
}

func TestInitWritesNothingAfterBadInput(t *testing.T) {
	dir := t.TempDir()
	input, target := filepath.Join(dir, "in.txt"), filepath.Join(dir, "out")
	if err := os.WriteFile(input, []byte("sql1\n\nServer=sql2;Password='x\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for arg, want := range map[string]string{input: "in.txt, line 3: a quotation mark", "missing.txt": "no such file", os.DevNull: "no connection string"} {
		err := run(t.Context(), []string{"init", "--dir", target, arg}, io.Discard, io.Discard)
		if _, statErr := os.Stat(target); err == nil || !strings.Contains(err.Error(), want) || statErr == nil {
			t.Errorf("%s: %v, %v", arg, err, statErr)
		}
	}
}
