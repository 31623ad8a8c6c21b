package command

import (
	"os"
	"os/exec"
	"strings"
	"testing"
)

// The script runs in a bash without the bash-completion package, and calls the
// test binary as sluice (see TestMain).
func TestBashCompletes(t *testing.T) {
	t.Parallel()
	bash, err := exec.LookPath("bash")
	if err != nil {
		t.Skip("bash is not installed")
	}
	exe, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	script := output(t, "completion", "bash") + `
sluice() { "$SLUICE" "$@"; }
COMP_WORDS=(sluice "$@") COMP_CWORD=$#
__start_sluice
echo "${COMPREPLY[*]}"`
	for line, want := range map[string]string{
		"sa":                     "sandbox",
		"gu":                     "",
		"help up":                "upgrade",
		"completion z":           "zsh",
		"serve --proxy.listen_p": "--proxy.listen_port",
		"sandbox --login":        "--login-delay",
	} {
		cmd := exec.CommandContext(t.Context(), bash, append([]string{"-c", script, "bash"}, strings.Fields(line)...)...)
		cmd.Env = append(os.Environ(), "SLUICE="+exe, "GORACE=atexit_sleep_ms=0")
		if out, err := cmd.Output(); err != nil || strings.TrimSpace(string(out)) != want {
			t.Errorf("%q completes to %q (%v), want %q", line, out, err, want)
		}
	}
}

// Cobra's completion directive 0 makes each shell complete file names.
func TestFilesAreCompleted(t *testing.T) {
	if got := output(t, "__complete", "serve", "--config", ""); got != ":0\n" {
		t.Errorf("got %q", got)
	}
}
