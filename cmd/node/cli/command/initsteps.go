package command

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

const checkStep = "check --connect"

// printPresetSteps prints what the operator must do until the first report.
func printPresetSteps(out io.Writer, o initOptions, p *plan, dir string) error {
	printGrants(out, o.preset.login, p.buckets)
	if o.preset.fleet.isSet() {
		o.preset.fleet.printCopySteps(out, dir)
	}
	if err := printNextSteps(out, dir, "verify --bucket "+p.buckets[0].id+" --scratch-database "+scratchDatabase, checkStep); err != nil {
		return err
	}
	_, err := fmt.Fprintf(out, `
Then point programs at Sluice, and run sluice report after a working day; see docs/pilot.md.
In observe mode, each keeps a server connection, so connect fewer than %d per server.
Inspection is off. Turn it on only if verify prints "Inspection: safe" or "safe with limits".
The preset's keys are in buckets.yaml, which overrides proxy.yaml.
`, o.limit)
	return err
}

// commandLines returns a line for each subcommand of the program.
func commandLines(program string, subcommands []string, flags string) (lines []string) {
	for _, subcommand := range subcommands {
		lines = append(lines, program+" "+subcommand+flags)
	}
	return lines
}

// printNextSteps prints the subcommands in tests, and the commands that start the node.
func printNextSteps(out io.Writer, dir string, tests ...string) error {
	files := " --config " + shellWord(filepath.Join(dir, "proxy.yaml")) + " --buckets " + shellWord(filepath.Join(dir, "buckets.yaml"))
	var steps []string
	switch program := shellWord(invocationName(os.Args[0])); {
	case onWindows:
		steps = windowsSteps(dir, files, tests)
	case dir == packageDir: // check and the service read this directory by default
		steps = append(commandLines("sluice", tests, ""), "systemctl enable --now sluice")
	default:
		steps = append(commandLines(program, tests, files), program+" serve"+files)
	}
	_, err := fmt.Fprintf(out, "\nNext, test the configuration and start Sluice:\n\n  %s\n", strings.Join(steps, "\n  "))
	return err
}

// windowsSteps returns the commands to run after init. They must work in both Command Prompt and
// PowerShell, which need different syntax to run a quoted path. So if this binary is not on PATH, the
// steps change to its directory and run it from there.
func windowsSteps(dir, files string, tests []string) (steps []string) {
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
		return append(steps, commandLines(program, append(tests, "service install", "service start"), "")...)
	}
	return append(steps, commandLines(program, append(tests, "serve"), files)...)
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
