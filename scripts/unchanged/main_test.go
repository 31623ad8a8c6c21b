package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"sluice.internal/sluice.git/internal/testing/releasetest"
)

// checkout is a temporary repository, in which a version has begun after a release.
type checkout struct {
	repository
	t      *testing.T
	latest releasetest.Release
}

const releaseList = "internal/testing/releasetest/releasetest.go"

func newCheckout(t *testing.T) checkout {
	if _, err := exec.LookPath("git"); err != nil {
		t.Skip("git is not installed")
	}
	t.Setenv("GIT_CONFIG_GLOBAL", os.DevNull)
	c := checkout{repository: repository(t.TempDir()), t: t}
	c.run("init")
	c.write("limits/slots.go", "package limits\n")
	c.write("Makefile", "# 0.1.0\nAPI_BASE := 991a3cf\n")
	c.write(formats, "| Ledger | 0.2.0; 1 since 0.1.0 (991a3cf) |\n")
	c.write(releaseList, "{Commit: \"991a3cf\"},\n")
	c.commit()
	full := c.run("rev-parse", "HEAD")
	c.latest = releasetest.Release{Version: "0.2.0", Commit: full[:8]}
	c.write("cmd/node/internal/cli/command/VERSION", "0.3.0\n")
	c.write("Makefile", "# 0.1.0 and 0.2.0\nAPI_BASE := 991a3cf \\\n\t"+full+"\n")
	c.write(formats, "| Ledger | 0.2.0 ("+c.latest.Commit+"); 1 since 0.1.0 (991a3cf) |\n")
	c.write(releaseList, "{Commit: \"991a3cf\"},\n{Commit: \""+c.latest.Commit+"\"},\n")
	c.commit()
	return c
}

func (c checkout) run(args ...string) string {
	c.t.Helper()
	out, err := c.git(args...)
	if err != nil {
		c.t.Fatal(args, err)
	}
	return strings.TrimSpace(out)
}

func (c checkout) write(file, text string) {
	c.t.Helper()
	file = filepath.Join(string(c.repository), file)
	if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
		c.t.Fatal(err)
	}
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		c.t.Fatal(err)
	}
}

func (c checkout) commit() {
	c.t.Helper()
	c.run("add", "--all")
	c.run("-c", "user.name=Test", "-c", "user.email=test@example.com", "commit", "-m", "Change")
}

func (c checkout) want(which check, prefix string) {
	c.t.Helper()
	if got := c.verdict(which, c.latest); !strings.HasPrefix(got, prefix) {
		c.t.Errorf("%s: got %q, want %q", which, got, prefix)
	}
}

func TestChangedFiles(t *testing.T) {
	for file, runs := range map[string]struct{ older, ports bool }{
		"docs/pooling.md":              {},
		"limits/DESIGN.md":             {},
		"limits/slots_test.go":         {},
		"scripts/bench/main.go":        {},
		"scripts/rig/released_test.go": {older: true},
		"limits/slots.go":              {true, true},
		"go.mod":                       {true, true},
		"dockerfiles/unknown":          {true, true},
		"Makefile":                     {true, true},
		formats:                        {true, true},
		releaseList:                    {true, true},
	} {
		t.Run(file, func(t *testing.T) {
			c := newCheckout(t)
			c.write(file, "changed\n")
			c.commit()
			prefix := map[bool]string{true: "run: " + file + " differs", false: "skip: "}
			c.want(olderReleases, prefix[runs.older])
			c.want(lintPorts, prefix[runs.ports])
		})
	}
}

func TestChecksRunInDoubt(t *testing.T) {
	for name, test := range map[string]struct {
		change func(*checkout)
		want   string
	}{
		"untracked file":   {func(c *checkout) { c.write("docs/new.md", "") }, "run: there are uncommitted"},
		"modified file":    {func(c *checkout) { c.write("limits/slots.go", "") }, "run: there are uncommitted"},
		"shallow clone":    {func(c *checkout) { c.write(".git/shallow", c.run("rev-parse", "HEAD")+"\n") }, "run: the Git history"},
		"no repository":    {func(c *checkout) { c.write(".git/HEAD", "") }, "run: "},
		"unknown release":  {func(c *checkout) { c.latest.Commit = "0123abcd" }, "run: cannot compare"},
		"code moves aside": {func(c *checkout) { c.run("mv", "limits/slots.go", "docs"); c.commit() }, "run: limits/slots.go"},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCheckout(t)
			c.want(olderReleases, "skip: ")
			test.change(&c)
			c.want(olderReleases, test.want)
			c.want(lintPorts, test.want)
		})
	}
}

// Neither the binary nor the tests of older releases import a package that counts as unrelated.
func TestUnrelatedCodeIsNotImported(t *testing.T) {
	cmd := exec.CommandContext(t.Context(), "go", "list", "-deps", "-test", "./cmd/node", "./cmd/node/sluice", "./cmd/node/internal/cli/command", "./scripts/rig")
	cmd.Dir = "../.."
	out, err := cmd.Output()
	if err != nil {
		t.Fatal(err)
	}
	own := 0
	for name := range strings.FieldsSeq(string(out)) {
		if folder, ok := strings.CutPrefix(name, "sluice.internal/sluice.git/"); ok {
			own++
			if within(folder, unrelated) {
				t.Errorf("%s is imported, so it is not unrelated", folder)
			}
		}
	}
	if own == 0 {
		t.Errorf("no package of this module was listed:\n%s", out)
	}
}
