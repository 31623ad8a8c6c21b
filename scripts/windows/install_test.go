//go:build linux

package windows

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// The commands come from the install page in the archive, and run in Wine's Command Prompt.
func testInstallPage(t *testing.T, m *machine) {
	s := m.newSite(t, `C:\ProgramData\Sluice`)
	t.Cleanup(func() { logOnFailure(t, s.file("logs/sluice.log")) })
	check(t, os.WriteFile(filepath.Join(m.hostPath(home), "connections.txt"), []byte(connectionString(s.server)+"\r\n"), 0o600))
	// The page's commands in order, each with the action or check that follows it.
	steps := []struct {
		command string
		after   func(output string)
	}{
		{"init", func(string) { s.adapt(t) }},
		{"check --connect", func(string) {
			if s.server.TotalLogins() == 0 {
				t.Error("check --connect did not log in")
			}
		}},
		{"service install", func(string) {
			if output := m.sluice(t, "check"); strings.Contains(output, "every local account") {
				t.Errorf("secrets are exposed:\n%s", output)
			}
			token, err := os.Stat(s.file("admin.token"))
			check(t, err)
			if token.Mode()&0o007 != 0 { // Wine maps the Windows ACL to Unix permission bits
				t.Errorf("admin.token has the mode %v", token.Mode())
			}
		}},
		{"service start", func(string) {
			s.connect(t, "shop").checkServes(t)
			checkServesFreeTDS(t, s.ports.TDS)
		}},
		{"status", func(output string) {
			if !strings.HasPrefix(output, "OK") {
				t.Errorf("status printed:\n%s", output)
			}
		}},
		{"service uninstall", func(string) {
			if s.ready() || !containsMessage(s.log(t), "stopped") {
				t.Error("the node did not stop")
			}
		}},
	}
	for _, line := range installCommands(t, m) {
		const script = `C:\install.bat`
		check(t, os.WriteFile(m.hostPath(script), []byte("@echo off\r\ncd /d \""+home+"\"\r\n"+line+"\r\nexit %errorlevel%\r\n"), 0o600))
		output, status := m.run(t, "cmd", "/c", script)
		if status != 0 {
			t.Fatalf("%s: exit status %d\n%s", line, status, output)
		}
		if len(steps) > 0 && strings.Contains(line, "sluice "+steps[0].command) {
			steps[0].after(output)
			steps = steps[1:]
		}
	}
	if len(steps) > 0 {
		t.Errorf("the page lacks sluice %s, or has it in another order", steps[0].command)
	}
}

// installCommands returns the lines of the code blocks about Windows.
func installCommands(t *testing.T, m *machine) (lines []string) {
	page, err := os.ReadFile(filepath.Join(m.hostPath(home), "docs", "install.md"))
	check(t, err)
	_, section, _ := strings.Cut(string(page), "\n## Install on Windows\n")
	section, _, _ = strings.Cut(section, "\n## ")
	inBlock := false
	for line := range strings.Lines(section) {
		if line = strings.TrimSpace(line); strings.HasPrefix(line, "```") {
			inBlock = !inBlock
		} else if inBlock && line != "" {
			lines = append(lines, line)
		}
	}
	return lines
}
