package tests

import (
	"encoding/json"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// composeCommand returns the Compose plugin or the standalone program. It skips the test if neither exists.
func composeCommand(t *testing.T) []string {
	t.Helper()
	if docker, err := exec.LookPath("docker"); err == nil && exec.Command(docker, "compose", "version").Run() == nil {
		return []string{docker, "compose"}
	}
	return []string{requireProgram(t, "docker-compose")}
}

// Compose itself reads the file, gives each node the variables that the other tests assume, and
// asks for consent to the license.
func TestProgramComposeReadsTheStack(t *testing.T) {
	compose := composeCommand(t)
	config := func(env ...string) ([]byte, error) {
		cmd := exec.Command(compose[0], append(compose[1:], "--env-file", ".env.example", "config", "--format", "json")...)
		cmd.Env = append(os.Environ(), env...)
		for name, value := range stackSecrets() {
			cmd.Env = append(cmd.Env, name+"="+value)
		}
		return cmd.Output()
	}
	if _, err := config(); err == nil {
		t.Error("it goes on without consent to the license")
	}
	out, err := config("ACCEPT_EULA=Y")
	if err != nil {
		t.Fatal(err)
	}
	var read struct {
		Services map[string]struct {
			Environment map[string]string
		}
	}
	if err := json.Unmarshal(out, &read); err != nil {
		t.Fatal(err)
	}
	if want := len(loadCompose(t).Services); len(read.Services) != want {
		t.Errorf("%d services of %d", len(read.Services), want)
	}
	for _, node := range []string{"node-1", "node-2", "node-3"} {
		var got []string
		for name, value := range read.Services[node].Environment {
			got = append(got, name+"="+value)
		}
		want := environment(t, node)
		slices.Sort(got)
		slices.Sort(want)
		if !slices.Equal(got, want) {
			t.Errorf("%s gets\n%s\nand not\n%s", node, strings.Join(got, "\n"), strings.Join(want, "\n"))
		}
	}
}
