package command

import (
	"bytes"
	"errors"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"sluice.internal/sluice.git/cmd/node/cli/adminclient"
	"sluice.internal/sluice.git/configs"
)

func TestInit(t *testing.T) {
	for name, mode := range map[string]os.FileMode{"of one's own": 0o750, "of a service": os.ModeSetgid | 0o750} {
		t.Run(name, func(t *testing.T) {
			dir := filepath.Join(t.TempDir(), "it's")
			if err := os.Mkdir(dir, 0o700); err != nil {
				t.Fatal(err)
			}
			if err := os.Chmod(dir, mode); err != nil {
				t.Fatal(err)
			}
			args := []string{"init", "--dir", dir, "--max-connections", "70", "Server=sql1;Database=no;User Id=app;Password=hunter2", "Server=SQL1;Database=other;User Id=app", "sql2,1435"}
			if err := run(t.Context(), args, io.Discard, io.Discard); err != nil {
				t.Fatal(err)
			}
			proxy, buckets, secret := filepath.Join(dir, "proxy.yaml"), filepath.Join(dir, "buckets.yaml"), filepath.Join(dir, "bucket-001.password")
			cfg, err := configs.Load(configs.Sources{Files: []string{proxy, buckets}})
			if err != nil {
				t.Fatal(err)
			}
			b := cfg.EffectiveBuckets()
			if len(b) != 2 || strings.Join(b[0].Databases, ",") != "no,other" || b[0].MaxConnections != 70 || b[0].Username != "app" || b[0].Password != "hunter2" || b[1].Addr() != "sql2:1435" {
				t.Errorf("the buckets are %+v", b)
			}
			if cfg.CombineRoutes == nil || !*cfg.CombineRoutes {
				t.Error("adding a route would switch off the database lists")
			}
			want := os.FileMode(0o600)
			if mode&os.ModeSetgid != 0 {
				want = 0o640
			}
			if info, err := os.Stat(secret); err != nil || info.Mode() != want {
				t.Errorf("the password's file has %v, %v, not %v", info.Mode(), err, want)
			}
			before, err := os.ReadFile(buckets)
			if err != nil || bytes.Contains(before, []byte("hunter2")) {
				t.Errorf("%v, or buckets.yaml has the password", err)
			}
			err = run(t.Context(), []string{"init", "--dir", dir, "sql3"}, io.Discard, io.Discard)
			if err == nil || !strings.Contains(err.Error(), "already exists") || !strings.Contains(err.Error(), "host: sql3") {
				t.Errorf("the second time: %v", err)
			}
			if after, err := os.ReadFile(buckets); err != nil || !bytes.Equal(before, after) {
				t.Errorf("the second time changed buckets.yaml, %v", err)
			}
		})
	}
}

func TestQuestionsEndByCtrlC(t *testing.T) {
	// Jobs that a shell runs in the background ignore Ctrl-C, and so would the program started here.
	// Installing a handler gives the child the signal's default action.
	handled := make(chan os.Signal, 1)
	signal.Notify(handled, os.Interrupt)
	defer signal.Stop(handled)
	cmd := exec.Command(os.Args[0], "init")
	in, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	defer in.Close()
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	kill := time.AfterFunc(20*time.Second, func() { _ = cmd.Process.Kill() })
	defer kill.Stop()
	_, asked := out.Read(make([]byte, 1))
	if err := errors.Join(asked, cmd.Process.Signal(os.Interrupt)); err != nil {
		t.Error(err)
	}
	_ = cmd.Wait()
	if s := cmd.ProcessState.Sys().(syscall.WaitStatus); s.Signal() != syscall.SIGINT {
		t.Error(cmd.ProcessState)
	}
}

// Without flags, commands use the configuration of the packaged service.
func TestConfigurationOfThePackages(t *testing.T) {
	dir := t.TempDir()
	proxy, buckets := filepath.Join(dir, "proxy.yaml"), filepath.Join(dir, "buckets.yaml")
	for _, step := range []struct {
		add  string
		want []string
	}{{proxy, nil}, {buckets, []string{proxy, buckets}}} {
		if err := os.WriteFile(step.add, nil, 0o600); err != nil {
			t.Fatal(err)
		}
		if got := adminclient.ConfigFilesIn(dir); !slices.Equal(got, step.want) {
			t.Errorf("%v, want %v", got, step.want)
		}
	}
	if err := os.Remove(proxy); err != nil {
		t.Fatal(err)
	}
	if got := adminclient.ConfigFilesIn(dir); !slices.Equal(got, []string{buckets}) {
		t.Errorf("without proxy.yaml: %v", got)
	}
}

func TestWhatIsMistypedIsNamed(t *testing.T) {
	for _, tt := range []struct {
		args []string
		want string
	}{
		{[]string{"chekc"}, "did you mean check?"},
		{[]string{"start"}, "did you mean serve?"},
		{[]string{"fly"}, `unknown command "fly"`},
		{[]string{"check", "--conect"}, "did you mean --connect?"},
		{[]string{"check", "--listen_port=1"}, "did you mean --proxy.listen_port?"},
		{[]string{"check", "--idle_timeout", "1"}, "did you mean --proxy.idle_timeout?"},
		{[]string{"serve", "proxy.yaml"}, "pass a file with --config"},
		{[]string{"serve", "--config", "missing.yaml"}, "invalid configuration: missing.yaml: must be a readable file"},
		{[]string{"check", "--proxy.listen_prot=1"}, "did you mean --proxy.listen_port?"},
		{[]string{"init", "--dir", t.TempDir(), "Server=x;Pasword=secret"}, "did you mean password?"},
	} {
		err := run(t.Context(), tt.args, io.Discard, io.Discard)
		if err == nil || !strings.Contains(err.Error(), tt.want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%v: %v", tt.args, err)
		}
	}
}

func TestCommandsAreNamedAsTheProgramWasCalled(t *testing.T) {
	for arg, want := range map[string]string{"sluice": "sluice", "node": "sluice", "./sluice": "./sluice", "/opt/x/sluice": "/opt/x/sluice"} {
		if got := invocationName(arg); got != want {
			t.Errorf("%s: %s", arg, got)
		}
	}
}

// Later files override key by key, and stray arguments are reported.
func TestFilesAndStrayArguments(t *testing.T) {
	dir := t.TempDir()
	args := []string{"check"}
	for name, text := range map[string]string{"a.yaml": "proxy: {listen_port: 1501, metrics_port: 1502}", "b.yaml": "proxy: {listen_port: 1503}\nbuckets: [{id: b1, host: h, max_connections: 5}]"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	args = append(args, "--config", filepath.Join(dir, "a.yaml"), "--config", filepath.Join(dir, "b.yaml"))
	var out bytes.Buffer
	if err := run(t.Context(), args, &out, io.Discard); err != nil || !strings.Contains(out.String(), "1502") || !strings.Contains(out.String(), "1503") {
		t.Errorf("%v, and\n%s", err, out.String())
	}
	for stray, want := range map[string]string{"proxy.yaml": "with --config", "false": "--flag=false", "x": `unexpected argument "x"`} {
		out.Reset()
		if err := run(t.Context(), append(args, stray), &out, io.Discard); err != nil || !strings.Contains(out.String(), want) {
			t.Errorf("%s: %v, or no warning in\n%s", stray, err, out.String())
		}
		// Without files, check must not fall back to the packaged configuration.
		if err := run(t.Context(), []string{"check", stray}, io.Discard, io.Discard); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), packageDir) {
			t.Errorf("%s: %v", stray, err)
		}
	}
	// A service with a stray argument still starts, with a warning.
	serve := serveCommand(nil)
	if err := serve.ParseFlags(append(args[1:], "false")); err != nil {
		t.Fatal(err)
	}
	cfg, _, err := load(serve, lenient)
	if err != nil || !slices.ContainsFunc(cfg.Warnings, func(w string) bool { return strings.Contains(w, "--flag=false") }) {
		t.Errorf("serve: %v, or no warning in %v", err, cfg)
	}
	if err := run(t.Context(), slices.Concat([]string{"takeover"}, args[1:], []string{"false"}), io.Discard, io.Discard); err != nil {
		t.Errorf("such a service could not be upgraded: %v", err)
	}
}
