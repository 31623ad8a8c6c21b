package command

import (
	"archive/zip"
	"compress/gzip"
	"context"
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
)

const planted = "pl4nted"

// tracedFleet starts two nodes. The flags point to the first, and clients connect to the second.
func tracedFleet(t *testing.T, pooling configs.PoolingMode) (second *nodetest.Node, flags []string) {
	t.Helper()
	const token = planted + "-token-0123456789"
	f := nodetest.NewFleet(t, 8)
	for _, name := range nodetest.Names(2) {
		c := f.Config(name)
		c.Proxy.Pooling, c.Admin.Token, c.Admin.Users = pooling, token, nodetest.ConsoleConfig().Admin.Users
		f.Start(c)
	}
	f.AwaitGrants()
	file := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(file, []byte(token), 0o600); err != nil {
		t.Fatal(err)
	}
	return f.Nodes[1], []string{"--address", f.Nodes[0].Addr("health").String(), "--token-file", file}
}

// plantSecrets sends a secret in every way that a client can.
func plantSecrets(t *testing.T, n *nodetest.Node) {
	t.Helper()
	c, console := n.Conn(t, "app1", "app name", "it's traced"), n.Console(t, configs.RoleStats)
	for _, batch := range []string{
		"SELECT 'pl4nted' AS literal -- pl4nted", "RAISERROR ('pl4nted', 16, 1)", "SELECT @p1 AS parameter",
		"EXEC sp_getapplock 'pl4nted', 'Exclusive', 'Session'", "SELECT 1 AS final",
	} {
		var args []any
		if strings.Contains(batch, "@p1") {
			args = []any{planted}
		}
		if _, err := c.ExecContext(t.Context(), batch, args...); (err != nil) != strings.HasPrefix(batch, "RAISERROR") {
			t.Errorf("%s: %v", batch, err)
		}
		// In session pooling, a request that arrives before the previous one is counted shares its trace line.
		nodetest.Eventually(t, "the client is idle", func() bool {
			return nodetest.Rows(t, console, "SHOW CLIENTS WHERE app = 'it''s traced'")[0]["phase"] == "idle"
		})
	}
	wrong := strings.Replace(nodetest.DSN(n.Addr("tds"), "app1", "app name", "it's traced"), "@", planted+"@", 1)
	if nodetest.Open(t, wrong).PingContext(t.Context()) == nil {
		t.Error("a wrong password was accepted")
	}
}

func wantNoSecret(t *testing.T, name, text string) {
	t.Helper()
	for line := range strings.Lines(text) {
		if strings.Contains(strings.ToLower(line), planted) || strings.Contains(line, nodetest.Password) {
			t.Errorf("%s has a secret: %.400s", name, line)
		}
	}
}

func TestTrace(t *testing.T) {
	t.Parallel()
	for pooling, reasons := range map[configs.PoolingMode][2]string{
		configs.PoolingSession:     {"kept: session pooling", "kept: session pooling"},
		configs.PoolingTransaction: {"released: it holds no state", "kept: the client is pinned (app"},
	} {
		t.Run(string(pooling), func(t *testing.T) {
			t.Parallel()
			n, flags := tracedFleet(t, pooling)
			if _, err := nodetest.QueryRows(t.Context(), n.Console(t, configs.RoleOperator), "TRACE a"); err == nil || !strings.Contains(err.Error(), "role admin") {
				t.Errorf("as an operator: %v", err)
			}
			ctx, stop := context.WithCancel(t.Context())
			defer stop()
			out, done := nodetest.NewLog(t), make(chan error, 1)
			go func() { done <- run(ctx, append([]string{"trace", "--json", "app=it's traced"}, flags...), out, out) }()
			nodetest.Eventually(t, "both nodes trace", func() bool { return strings.Count(out.String(), `"start"`) == 2 })
			nodetest.One[int](t, n.Conn(t, "app1"), "SELECT 1 AS bystander")
			plantSecrets(t, n)
			nodetest.Eventually(t, "the last lines", func() bool {
				return strings.Contains(out.String(), "final") && strings.Contains(out.String(), "login_refused")
			})
			stop()
			if err := <-done; err != nil || n.Status().Sessions.Metrics.Traces.On() {
				t.Errorf("the trace has not ended: %v", err)
			}
			wantNoSecret(t, "the trace", out.String())
			type line struct {
				Node, Reason, Statement string
				SPID                    int
			}
			var lines []line
			if err := json.Unmarshal([]byte("["+strings.ReplaceAll(strings.TrimSpace(out.String()), "\n", ",")+"]"), &lines); err != nil {
				t.Fatal(err)
			}
			for i, statement := range []string{"? AS literal", "? AS final"} {
				if !slices.ContainsFunc(lines, func(l line) bool {
					return strings.HasSuffix(l.Statement, statement) && l.Node == "node-2" && l.SPID > 0 && strings.HasPrefix(l.Reason, reasons[i])
				}) {
					t.Errorf("no line for %q with %q", statement, reasons[i])
				}
			}
			if strings.Contains(out.String(), "bystander") {
				t.Error("the filter was ignored")
			}
		})
	}
}

func TestBundle(t *testing.T) {
	t.Parallel()
	n, flags := tracedFleet(t, configs.PoolingTransaction)
	plantSecrets(t, n)
	path := filepath.Join(t.TempDir(), "b.zip")
	args := append([]string{"bundle", path, "--cpu-seconds", "0"}, flags...)
	var warnings strings.Builder
	if err := run(t.Context(), args, io.Discard, &warnings); err != nil || warnings.Len() > 0 {
		t.Fatal(err, &warnings)
	}
	if err := run(t.Context(), args, io.Discard, io.Discard); err == nil {
		t.Error("the file was overwritten")
	}
	archive, err := zip.OpenReader(path)
	if err != nil {
		t.Fatal(err)
	}
	defer nodetest.MustClose(t, archive)
	files := map[string]string{}
	for _, f := range archive.File {
		r, err := f.Open()
		if err == nil && strings.HasSuffix(f.Name, ".pprof") {
			r, err = gzip.NewReader(r)
		}
		if err != nil {
			t.Fatal(err)
		}
		content, err := io.ReadAll(r)
		if err != nil {
			t.Fatal(err)
		}
		files[f.Name] = string(content)
		wantNoSecret(t, f.Name, string(content))
	}
	for name, want := range map[string]string{
		"about.txt": programVersion(), "console/config.txt": "admin.token", "console/errors.txt": "login_refused", "console/version.txt": "node-2",
		"console/pins.txt": "sp_getapplock", "metrics.txt": "proxy_queue_length", "heap.pprof": "inuse_space",
		"report.txt": "Verdict: ", "report.json": "node-2",
	} {
		if !strings.Contains(files[name], want) {
			t.Errorf("%s lacks %q", name, want)
		}
	}
}

// closingPipe fails like a pipe to `grep -m1 text`.
type closingPipe string

func (p closingPipe) Write(b []byte) (int, error) {
	if strings.Contains(string(b), string(p)) {
		return 0, syscall.EPIPE
	}
	return len(b), nil
}

func TestTraceShowsADisconnectAndEndsWithItsPipe(t *testing.T) {
	t.Parallel()
	n, flags := tracedFleet(t, configs.PoolingTransaction)
	traces, done := &n.Status().Sessions.Metrics.Traces, make(chan error, 1)
	go func() {
		done <- run(t.Context(), append([]string{"trace"}, flags...), closingPipe("unusable | RAISERROR"), io.Discard)
	}()
	nodetest.Eventually(t, "the trace starts", traces.On)
	_, _ = n.Conn(t, "app1").ExecContext(t.Context(), "RAISERROR ('fatal', 20, 1) WITH LOG")
	nodetest.Eventually(t, "the trace ends", func() bool { return len(done) > 0 })
	if err := <-done; err != nil || traces.On() {
		t.Errorf("error %v, still on: %v", err, traces.On())
	}
}
