// Package publish writes the results of the rigs, stamped with the version, commit, date,
// command and machine of their measurement.
package publish

import (
	"context"
	"fmt"
	"os/exec"
	"regexp"
	"runtime"
	"strings"
	"time"

	"sluice.internal/sluice.git/scripts/rig"
)

// A Machine describes the hardware and software of a run.
type Machine struct {
	CPU   string `json:"cpu"`
	Cores int    `json:"cores"`
	OS    string `json:"os"`
	Go    string `json:"go"`
}

func (m Machine) String() string {
	return fmt.Sprintf("%s, %d cores, %s, %s", m.CPU, m.Cores, m.OS, m.Go)
}

// A Stamp identifies the run that produced a result. Embed it in a JSON result.
type Stamp struct {
	Command string    `json:"command"`
	Commit  string    `json:"commit"`  // HEAD of the checkout, even if the command names another binary
	Dirty   bool      `json:"dirty"`   // there were uncommitted changes other than results
	Version string    `json:"version"` // the release that Commit belongs to
	Time    time.Time `json:"time"`
	Machine Machine   `json:"machine"`
}

// NewStamp describes a run that starts now. Call it before measuring, because the
// checkout may change during a long run.
func NewStamp(ctx context.Context, program string, args ...string) Stamp {
	commit, dirty := checkout(ctx)
	return Stamp{
		Command: commandLine(program, args), Commit: commit, Dirty: dirty, Version: version(ctx), Time: time.Now().UTC().Truncate(time.Second),
		Machine: Machine{CPU: rig.CPUModel(), Cores: runtime.NumCPU(), OS: runtime.GOOS, Go: runtime.Version()},
	}
}

// Sentence returns the stamp as Markdown.
func (s Stamp) Sentence() string {
	commit := s.Commit
	if s.Dirty {
		commit += " (dirty)"
	}
	return fmt.Sprintf("Written by `%s` at commit %s on %s, with Sluice %s: %s.", s.Command, commit, s.Time.Format(time.DateOnly), s.Version, s.Machine)
}

// checkout returns the state of the working directory's repository. It ignores
// docs/results, so that one published result does not make the next one dirty.
func checkout(ctx context.Context) (commit string, dirty bool) {
	head, err := exec.CommandContext(ctx, "git", "rev-parse", "--short=8", "HEAD").Output()
	if err != nil {
		return "unknown", false
	}
	changes, err := exec.CommandContext(ctx, "git", "--no-optional-locks", "status", "--porcelain", "--", ":/", ":(top,exclude)docs/results").Output()
	return strings.TrimSpace(string(head)), err != nil || len(changes) > 0
}

const versionFile = "cmd/node/cli/command/VERSION"

// version returns the release number at the checkout's HEAD.
func version(ctx context.Context) string {
	text, err := exec.CommandContext(ctx, "git", "show", "HEAD:"+versionFile).Output()
	if err != nil {
		return "unknown"
	}
	return strings.TrimSpace(string(text))
}

// dsnValue matches the --dsn flag and its value. It expects a command line whose arguments are
// joined with NUL bytes.
var dsnValue = regexp.MustCompile(`(\x00--?dsn[=\x00])[^\x00]*`)

// commandLine joins a command, without the value of --dsn, which contains a password.
func commandLine(program string, args []string) string {
	line := strings.Join(append([]string{program}, args...), "\x00")
	return strings.ReplaceAll(dsnValue.ReplaceAllString(line, "${1}DSN"), "\x00", " ")
}
