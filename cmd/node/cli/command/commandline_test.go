package command

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Each command line that a release has accepted keeps its result and its output
// stream. An error becomes exit status 1 and a line on standard error in Main.
func TestCommandLines(t *testing.T) {
	dir := t.TempDir()
	buckets := filepath.Join(dir, "buckets.yaml")
	if err := os.WriteFile(buckets, []byte("buckets: [{id: b1, host: h, max_connections: 5}]"), 0o600); err != nil {
		t.Fatal(err)
	}
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, r.URL.Path) }))
	defer node.Close()
	expand := strings.NewReplacer("$FILE", buckets, "$DIR", filepath.Join(dir, "new"), "$NODE", node.Listener.Addr().String(), "''", "")
	const overview, serveHelp = "Node commands:", "Usage:\n  sluice serve [flags]"
	versionLine := "sluice " + programVersion() + "\n"

	// Each expectation is a substring; an empty one means no output or no error.
	for _, tt := range []struct{ line, stdout, stderr, err string }{
		{line: "", stdout: overview},
		{line: "help", stdout: overview},
		{line: "-h", stdout: overview},
		{line: "--help", stdout: overview},
		{line: "--help --unknown", stdout: overview},
		{line: "--help serve", stdout: overview},
		{line: "-h unknown", stdout: overview},
		{line: "help --unknown", stdout: overview},
		{line: "help -h", stdout: overview},
		{line: "help sevre", stdout: overview, stderr: "did you mean serve?"},
		{line: "help serve", stdout: serveHelp},
		{line: "help serve more --unknown", stdout: serveHelp},
		{line: "help guard", stdout: "sluice guard"},
		{line: "serve -h", stdout: serveHelp},
		{line: "serve -hx", stdout: serveHelp},
		{line: "serve --help=false", stdout: serveHelp},
		{line: "serve --help --unknown", stdout: serveHelp},
		{line: "serve --config missing.yaml stray --help --config", stdout: serveHelp},
		{line: "serve --unknown --help", err: "unknown flag: --unknown"},
		{line: "takeover --help-all", stdout: "--proxy.listen_port"},
		{line: "serve --help", stdout: `"sluice serve --help-all"`},
		{line: "status --help-all --unknown", stdout: "--token-file"},

		{line: "serve --dir $DIR.missing", err: "buckets.yaml does not exist"},
		{line: "takeover --dir $DIR --buckets $FILE", err: "--dir cannot be used together"},
		{line: "verify --bucket b1 --buckets $FILE", err: "has no username"},
		{line: "verify --line 2 $FILE", err: "no usable connection string"},
		{line: "service restart", err: "systemctl"},
		{line: "service install", err: "systemctl"},
		{line: "service --help", stdout: "sluice service"},

		{line: "version", stdout: versionLine},
		{line: "version --help", stdout: versionLine},
		{line: "version more --unknown", stdout: versionLine},
		{line: "--version", stdout: versionLine},
		{line: "--version serve --unknown", stdout: versionLine},
		{line: "man", stdout: `.TH SLUICE 1 "" "sluice ` + roff(programVersion()) + `"`},
		{line: "man --help more", stdout: ".SS sandbox\n"},
		{line: "config-doc --unknown more", stdout: "| `proxy.listen_port` |"},

		{line: "completion bash", stdout: "-F __start_sluice sluice"},
		{line: "completion -- zsh", stdout: "#compdef sluice\n"},
		{line: "completion fish", stdout: "complete -c sluice"},
		{line: "completion powershell", stdout: "Register-ArgumentCompleter -CommandName 'sluice'"},
		{line: "completion --help", stdout: "~/.bashrc"},
		{line: "completion", err: "specify a shell"},
		{line: "completion tcsh", err: "specify a shell"},
		{line: "completion bash zsh", err: "specify a shell"},

		{line: "check --buckets $FILE", stdout: "configuration is valid"},
		{line: "check --config '' --buckets=$FILE --", stdout: "configuration is valid"},
		{line: "check --buckets $FILE --proxy.instance_id serve", stdout: "instance_id: serve"},
		{line: "check --buckets $FILE --proxy.instance_id --help", stdout: "configuration is valid"},
		{line: "check --buckets $FILE --proxy.refuse_early", stdout: "refuse_early: true"},
		{line: "check --buckets $FILE --tls.strict=false", stdout: "strict: false"},
		{line: "check help --buckets $FILE", stdout: `warning: ignored: unexpected argument "help"`},
		{line: "check --buckets $FILE -- --help", stdout: `warning: ignored: unexpected argument "--help"`},
		{line: "takeover stray --buckets $FILE", stdout: "not configured, skipped"},
		{line: "init sql1 --dir $DIR --max-connections 7", stdout: "buckets.yaml"},
		{line: "health --address $NODE", stdout: "/health/live"},
		{line: "health --address $NODE --ready false", stdout: "/health/ready", stderr: "sluice: ignored:"},
		{line: "health --address http://$NODE/debug/actors", stdout: "/health/live"},
		{line: "health --address tds://$NODE", err: "host:port, or an http or https URL"},
		{line: "status now", err: `unexpected argument "now"`},
		{line: "status --watch --interval 0", err: "--interval"},
		{line: "status --dir $DIR/missing", err: "buckets.yaml does not exist"},
		{line: "console --address $NODE --format xml", err: "must be one of auto"},
		{line: "console --address $NODE SHOW HELP", err: "not that of a Sluice console"},
		{line: "reload --address $NODE --password-file $FILE", err: "requires --user"},
		{line: "reload --confirm all", err: "--confirm"},
		{line: "reload --address $NODE --redirect erp1", err: "lacks its target"},
		{line: "upgrade --address $NODE", stdout: "/debug/upgrade/keep-clients"},
		{line: "upgrade --address $NODE --keep-clients=false", stdout: "/debug/upgrade\n"},
		{line: "upgrade --address $NODE --drain", stdout: "/debug/upgrade\n"},
		{line: "upgrade --address $NODE --drain --keep-clients", err: "cannot be used together"},
		{line: "upgrade --address $NODE --watch 1m", stdout: "the new version is ready"},
		{line: "upgrade --address $NODE now", err: `unexpected argument "now"`},

		{line: "''", err: `unknown command ""; run "sluice help"`},
		{line: "'' version", err: `unknown command ""`},
		{line: "-v", err: "unknown command"},
		{line: "--buckets $FILE check", err: "flags go after the command"},
		{line: "comp", err: "did you mean completion?"},
		{line: "Serve", err: "did you mean serve?"},
		{line: "gaurd", err: `run "sluice help"`},
		{line: "check -buckets=$FILE", err: "did you mean --buckets?"},
		{line: "check --mode off", err: "did you mean --tls.mode or --backend_tls.mode or --auth.mode?"},
		{line: "check --zzzzzz", err: `run "sluice check --help"`},
		{line: "demo --node 3", err: "did you mean --nodes?"},
	} {
		t.Run(tt.line, func(t *testing.T) {
			args := strings.Fields(tt.line)
			for i := range args {
				args[i] = expand.Replace(args[i])
			}
			var stdout, stderr strings.Builder
			message := ""
			if err := run(t.Context(), args, &stdout, &stderr); err != nil {
				message = err.Error()
			}
			expectText(t, "standard output", stdout.String(), tt.stdout)
			expectText(t, "standard error", stderr.String(), tt.stderr)
			expectText(t, "the error", message, tt.err)
		})
	}
}

func expectText(t *testing.T, what, got, want string) {
	t.Helper()
	if !strings.Contains(got, want) || want == "" && got != "" {
		t.Errorf("%s is %q, want %q", what, got, want)
	}
}

func TestSandboxFlags(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	var stdout, stderr strings.Builder
	args := strings.Fields("sandbox stray --listen 127.0.0.1:0 --user u --password p --databases a,b --databases c --fault late-answer")
	if err := run(ctx, args, &stdout, &stderr); err != nil {
		t.Fatal(err)
	}
	expectText(t, "standard output", stdout.String(), " user=u password=p database=a\ndatabases: a, b, c\n")
	expectText(t, "standard error", stderr.String(), `sluice: ignored: unexpected argument "stray"`)
}

// output returns what a successful command line writes to standard output.
func output(t *testing.T, args ...string) string {
	t.Helper()
	var out strings.Builder
	if err := run(t.Context(), args, &out, io.Discard); err != nil {
		t.Fatalf("%q: %v", args, err)
	}
	return out.String()
}
