package command

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

func printNextSteps(out io.Writer, dir, proxy, buckets string) error {
	files := " --config " + shellWord(proxy) + " --buckets " + shellWord(buckets)
	var steps []string
	switch program := shellWord(invocationName(os.Args[0])); {
	case onWindows:
		steps = windowsSteps(dir, files)
	case dir == packageDir: // check and the service read this directory by default
		steps = []string{"sluice check --connect", "systemctl enable --now sluice"}
	default:
		steps = []string{program + " check --connect" + files, program + " serve" + files}
	}
	_, err := fmt.Fprintf(out, "\nNext, test the configuration and start Sluice:\n\n  %s\n", strings.Join(steps, "\n  "))
	return err
}

// windowsSteps returns the commands to run after init. They must work in both Command Prompt and
// PowerShell, which need different syntax to run a quoted path. So if this binary is not on PATH, the
// steps change to its directory and run it from there.
func windowsSteps(dir, files string) (steps []string) {
	program := "sluice"
	if self, err := os.Executable(); err == nil {
		if found, err := exec.LookPath(program); err != nil || !strings.EqualFold(found, self) {
			program = `.\` + strings.TrimSuffix(filepath.Base(self), ".exe")
			if here, _ := os.Getwd(); !strings.EqualFold(here, filepath.Dir(self)) {
				steps = append(steps, "pushd "+shellWord(filepath.Dir(self)))
			}
		}
	}
	if strings.EqualFold(dir, packageDir) {
		return append(steps, program+" check --connect", program+" service install", program+" service start")
	}
	return append(steps, program+" check --connect"+files, program+" serve"+files)
}

// invocationName returns the command that runs this binary: its path, if it was started by path.
func invocationName(arg string) string {
	if strings.ContainsRune(arg, filepath.Separator) {
		return arg
	}
	return "sluice"
}

// shellWord quotes text that this system's shells would split.
func shellWord(text string) string {
	switch {
	case onWindows && strings.ContainsAny(text, " \t'&;,=(){}@#^<>|"):
		return `"` + text + `"`
	case !onWindows && strings.ContainsAny(text, " \t'\"$&;()*?[]<>|`\\"):
		return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
	}
	return text
}
