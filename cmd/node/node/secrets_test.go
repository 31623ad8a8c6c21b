package node_test

import (
	"bytes"
	"compress/gzip"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
)

// plantedSecret returns a distinct, easily searchable secret for each purpose.
func plantedSecret(what string) string { return "Planted-" + what + "-7Qz!" }

// secretEncodings returns the encodings in which a secret could leak.
func secretEncodings(secret string) []string {
	wide := tds.AppendUTF16(nil, secret)
	obfuscated := bytes.Clone(wide) // LOGIN7's password encoding (MS-TDS 2.2.6.4)
	for i, b := range obfuscated {
		obfuscated[i] = (b<<4 | b>>4) ^ 0xA5
	}
	all := []string{secret, string(wide), string(obfuscated)}
	for _, s := range all[:3] {
		all = append(all, hex.EncodeToString([]byte(s)), base64.StdEncoding.EncodeToString([]byte(s)))
	}
	return all
}

// TestNoSecretIsShown sets every secret, uses each correctly and incorrectly, and searches all of
// the node's output for them.
func TestNoSecretIsShown(t *testing.T) {
	t.Parallel()
	s := nodetest.Server(t, sandbox.Options{
		Databases: []string{"app1"},
		Logins:    map[string]sandbox.Login{"real": {Password: plantedSecret("backend")}, "own": {Password: plantedSecret("client")}, "warm": {Password: plantedSecret("warm")}},
	})
	for _, mode := range []configs.AuthMode{configs.AuthPassthrough, configs.AuthMapped} {
		for _, pooling := range []configs.PoolingMode{configs.PoolingSession, configs.PoolingTransaction} {
			b := nodetest.Bucket("bucket-001", s, 5, "app1")
			one := 1
			b.Username, b.Password, b.MinIdle = "warm", configs.Secret(plantedSecret("warm")), &one
			c := nodetest.Config(b)
			c.Proxy.Pooling, c.Auth.Mode, c.Admin.Database = pooling, mode, "sluice"
			c.Admin.Token, c.Admin.MetricsToken = configs.Secret(plantedSecret("token")), configs.Secret(plantedSecret("scraper"))
			c.Admin.Users = []configs.AdminUser{{User: "ops", Password: configs.Secret(plantedSecret("ops")), Roles: []string{configs.RoleAdmin}}}
			c.Auth.Users = []configs.User{{
				User: "mapped", Password: configs.Secret(plantedSecret("mapped")), BackendUser: "real", BackendPassword: configs.Secret(plantedSecret("backend")),
			}}
			n := nodetest.Start(t, c)
			n.Next = c
			for _, login := range [][3]string{
				{"own", plantedSecret("client"), "app1"},
				{"own", plantedSecret("wrong"), "app1"},
				{"own", plantedSecret("client"), "nowhere"},
				{"mapped", plantedSecret("mapped"), "app1"},
				{"mapped", plantedSecret("wrong"), "app1"},
				{"mapped", plantedSecret("client"), "app1"},
				{"ops", plantedSecret("ops"), "sluice"},
				{"ops", plantedSecret("wrong"), "sluice"},
			} {
				db := n.Open(t, login[2], "user", login[0], "password", login[1])
				row := ""
				if err := db.QueryRowContext(t.Context(), "SELECT 'x'").Scan(&row); err != nil {
					lookFor(t, "an error that a client gets", err.Error())
				}
			}
			var said strings.Builder
			for _, page := range []string{
				"/health", "/debug/actors", "/debug/actors?format=json", "/debug/tenants", "/debug/pprof/",
				"/debug/pprof/goroutine?debug=1", "/debug/pprof/goroutine?debug=2", "/debug/pprof/goroutine", "/debug/pprof/heap", "/debug/pprof/heap?debug=1",
				"/debug/pprof/allocs", "/debug/pprof/mutex", "/debug/pprof/trace?seconds=0.1",
			} {
				lookFor(t, page, fetch(t, n, "health", page, plantedSecret("token")))
				fetch(t, n, "health", page, plantedSecret("wrong"))
			}
			lookFor(t, "/metrics", fetch(t, n, "metrics", "/metrics", plantedSecret("scraper")))
			if err := n.Reload(); err != nil {
				t.Fatal(err)
			}
			asJSON, err := json.Marshal(c)
			if err != nil {
				t.Fatal(err)
			}
			fmt.Fprintf(&said, "%v %+v %#v %s %s", c, c, c, c.Dump(), asJSON)
			lookFor(t, "the configuration", said.String())
			n.End(n.Close)
			if !strings.Contains(n.Log.String(), "level=DEBUG") {
				t.Error("nothing was logged for debugging")
			}
			lookFor(t, "the log", n.Log.String())
		}
	}
}

func lookFor(t *testing.T, where, text string) {
	t.Helper()
	for _, what := range []string{"backend", "client", "warm", "token", "scraper", "ops", "mapped", "wrong"} {
		for _, shape := range secretEncodings(plantedSecret(what)) {
			if at := strings.Index(text, shape); at >= 0 {
				t.Errorf("%s shows the secret %s: %q", where, what, text[max(0, at-60):min(len(text), at+60)])
			}
		}
	}
}

func fetch(t *testing.T, n *nodetest.Node, port, path, token string) string {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+n.Addr(port).String()+path, nil)
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Authorization", "Bearer "+token)
	resp, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer nodetest.MustClose(t, resp.Body)
	var b bytes.Buffer
	if _, err := b.ReadFrom(resp.Body); err != nil {
		t.Fatal(err)
	}
	want := http.StatusOK
	if token == plantedSecret("wrong") {
		want = http.StatusForbidden
	}
	if resp.StatusCode != want && path != "/health" {
		t.Errorf("%s answered %d, want %d", path, resp.StatusCode, want)
	}
	if zipped, err := gzip.NewReader(bytes.NewReader(b.Bytes())); err == nil { // profiles are compressed
		text, err := io.ReadAll(zipped)
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	return b.String()
}

// A secret in a file is read again by a reload.
func TestSecretFilesAreReadAgain(t *testing.T) {
	t.Parallel()
	token := filepath.Join(t.TempDir(), "token")
	write := func(text string) {
		if err := os.WriteFile(token, []byte(text+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	s := nodetest.Server(t, sandbox.Options{})
	files := filepath.Join(t.TempDir(), "proxy.yaml")
	text := fmt.Sprintf("admin: {token_file: %q}\nbuckets: [{id: b1, host: 127.0.0.1, port: %d, max_connections: 5}]\n", token, nodetest.Bucket("b1", s, 5).Port)
	if err := os.WriteFile(files, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	load := func() *configs.Config {
		c, err := configs.Load(configs.Sources{Files: []string{files}})
		if err != nil {
			t.Fatal(err)
		}
		here := nodetest.Config()
		c.Proxy, c.Log = here.Proxy, here.Log
		return c
	}
	write("the first of two tokens")
	n := nodetest.Start(t, load())
	fetch(t, n, "health", "/debug/actors", "the first of two tokens")
	write("the second of two tokens")
	n.Next = load()
	if err := n.Reload(); err != nil {
		t.Fatal(err)
	}
	fetch(t, n, "health", "/debug/actors", "the second of two tokens")
	if strings.Contains(n.Log.String(), "restart") {
		t.Errorf("a restart is asked for: %s", n.Log.String())
	}
}
