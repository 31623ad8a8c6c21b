package tests

import (
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// script is a copy of stack.sh in its own directory, with a fake Docker that records its calls.
type script struct {
	t          *testing.T
	dir, calls string
}

func newScript(t *testing.T, version string) script {
	t.Helper()
	requireProgram(t, "bash")
	s := script{t: t, dir: t.TempDir()}
	s.calls = filepath.Join(s.dir, "calls")
	for _, name := range []string{"stack.sh", ".env.example"} {
		if err := os.WriteFile(filepath.Join(s.dir, name), read(t, name), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	fake := `#!/bin/bash
if [[ $2 == version ]]; then echo ` + version + `; exit; fi
if [[ $2 == config ]]; then echo "${SERVICES-grafana}"; exit; fi
echo "${*:2:6}" >>` + s.calls + `
if [[ $2 == exec && $4 == grafana ]]; then GF_SECURITY_ADMIN_PASSWORD="of the container" "${@:5}"; fi
if [[ $2 == exec && $4 != grafana ]]; then echo "$OLD" >` + s.dir + "/old; fi\n"
	// This fake replaces the Grafana command that the script runs in Grafana's container.
	grafana := "#!/bin/sh\ncat >" + s.dir + "/grafana-password\n"
	for name, text := range map[string]string{"docker": fake, "grafana": grafana} {
		if err := os.WriteFile(filepath.Join(s.dir, name), []byte(text), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	return s
}

// run runs the script, and returns its output and its calls to Docker.
func (s script) run(env string, args ...string) (said, calls string, err error) {
	s.t.Helper()
	_ = os.Remove(s.calls)
	cmd := exec.Command("bash", append([]string{filepath.Join(s.dir, "stack.sh")}, args...)...)
	cmd.Env = append(os.Environ(), "PATH="+s.dir+":"+os.Getenv("PATH"), "ACCEPT_EULA=", env)
	out, err := cmd.CombinedOutput()
	text, _ := os.ReadFile(s.calls) // the file exists only if Docker was called
	return string(out), string(text), err
}

func (s script) must(env string, args ...string) string {
	s.t.Helper()
	said, calls, err := s.run(env, args...)
	if err != nil {
		s.t.Fatalf("%s: %v\n%s", args, err, said)
	}
	return calls
}

func (s script) env() map[string]string { return envExample(s.t, filepath.Join(s.dir, ".env")) }

// The script calls Docker only after the license is accepted. It records the consent in .env, so
// that it also applies to later Compose commands.
func TestStackScript(t *testing.T) {
	s := newScript(t, "2.20.3")
	if said, calls, err := s.run("", "up"); err == nil || !strings.Contains(said, "license") || calls != "" {
		t.Errorf("without the license accepted: %v, %s, calls %q", err, said, calls)
	}
	before := s.env()
	if got := s.must("ACCEPT_EULA=y", "up"); !strings.HasPrefix(got, "build node-1\nup --detach\n") {
		t.Errorf("Docker was called with %q", got)
	}
	example, made := envExample(t, ".env.example"), s.env()
	for name, value := range made {
		switch {
		case name == "ACCEPT_EULA":
			if value != "Y" {
				t.Errorf("the consent is noted as %q", value)
			}
		case value == example[name] || len(value) < 16 || value != before[name]:
			t.Errorf("%s is %q, was %q", name, value, before[name])
		}
	}
	if len(made) != len(example) {
		t.Errorf(".env has %d variables, .env.example %d", len(made), len(example))
	}
	if got := s.must("SERVICES=node-1", "up"); got != "build node-1\nup --detach\n" {
		t.Errorf("without Grafana Docker was called with %q", got)
	}
	if got := s.must("", "down", "--volumes"); got != "down --volumes\n" {
		t.Errorf("Docker was called with %q", got)
	}
	if said, _, err := newScript(t, "v2.9.0").run("ACCEPT_EULA=Y", "up"); err == nil || !strings.Contains(said, "2.9.0") {
		t.Errorf("with an old Compose: %v, %s", err, said)
	}
}

// A running stack gets a new version node by node.
func TestStackScriptUpdates(t *testing.T) {
	s := newScript(t, "2.39.1-desktop.1")
	want := "build node-1\n" + "up --detach --wait --no-deps node-1\n" + "up --detach --wait --no-deps node-2\n" + "up --detach --wait --no-deps node-3\n" + "up --detach\n"
	if got := s.must("ACCEPT_EULA=Y", "update"); !strings.HasPrefix(got, want) {
		t.Errorf("Docker was called with %q", got)
	}
}

// Existing values in .env are kept, whatever characters they contain. Missing ones are added.
func TestStackScriptCompletesPasswords(t *testing.T) {
	s := newScript(t, "2.20.3")
	old := "# mine\nACCEPT_EULA=\nAPP_PASSWORD=a|b&c\\1/d=e\nMSSQL_SA_PASSWORD=Former-password-1" // without a final newline
	if err := os.WriteFile(filepath.Join(s.dir, ".env"), []byte(old), 0o600); err != nil {
		t.Fatal(err)
	}
	s.must("ACCEPT_EULA=Y", "up")
	if env := s.env(); env["APP_PASSWORD"] != `a|b&c\1/d=e` || env["MSSQL_SA_PASSWORD"] != "Former-password-1" || len(env) != len(envExample(t, ".env.example")) {
		t.Errorf(".env is %v", env)
	}
	calls := s.must("", "sa-password")
	if n := strings.Count(calls, "exec -T -e NEW -e OLD"); n != 3 || strings.Contains(calls, "Former") {
		t.Errorf("Docker was called with %q", calls)
	}
	text := string(read(t, filepath.Join(s.dir, ".env")))
	if pw := s.env()["MSSQL_SA_PASSWORD"]; pw == "Former-password-1" || len(pw) < 16 || strings.Contains(text, "# next") || !strings.HasPrefix(text, "# mine\n") {
		t.Errorf("after a change of sa's password .env is\n%s", text)
	}
	if info, err := os.Stat(filepath.Join(s.dir, ".env")); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("others can read .env: %v, %v", info.Mode(), err)
	}
}

// A handwritten .env may have quotation marks, which Compose removes, and no final newline.
func TestStackScriptReadsWhatPeopleWrite(t *testing.T) {
	s := newScript(t, "2.20.3")
	text := []string{`ACCEPT_EULA="Y"`}
	for _, name := range slices.Sorted(maps.Keys(envExample(t, ".env.example")))[1:] {
		text = append(text, name+`="Their own '`+name+`'"`)
	}
	if err := os.WriteFile(filepath.Join(s.dir, ".env"), []byte(strings.Join(text, "\n")), 0o600); err != nil {
		t.Fatal(err)
	}
	before := s.env()
	s.must("", "up")
	if got := string(read(t, filepath.Join(s.dir, "grafana-password"))); got != "of the container" {
		t.Errorf("Grafana gets the password %q", got)
	}
	s.must("", "sa-password")
	if got := string(read(t, filepath.Join(s.dir, "old"))); got != "Their own 'MSSQL_SA_PASSWORD'\n" {
		t.Errorf("the servers are told that sa has the password %q", got)
	}
	for name, value := range s.env() {
		if changes := name == "MSSQL_SA_PASSWORD"; changes == (value == before[name]) {
			t.Errorf("%s was %s and is %s", name, before[name], value)
		}
	}
}
