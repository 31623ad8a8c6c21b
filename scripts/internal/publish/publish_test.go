package publish

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"
)

func TestStampDescribesTheCheckout(t *testing.T) {
	if _, err := exec.LookPath("git"); err != nil {
		t.Skip("git is not installed")
	}
	dir := t.TempDir()
	t.Chdir(dir)
	t.Setenv("GIT_DIR", filepath.Join(dir, ".git"))
	t.Setenv("GIT_WORK_TREE", dir)
	t.Setenv("GIT_CONFIG_GLOBAL", os.DevNull)
	git := func(args ...string) string {
		out, err := exec.CommandContext(t.Context(), "git", args...).CombinedOutput()
		if err != nil {
			t.Fatalf("git %v: %v\n%s", args, err, out)
		}
		return string(out)
	}
	// publish checks the stamp, and then changes the checkout by writing it to a file.
	publish := func(path, commit string) {
		t.Helper()
		s := NewStamp(t.Context(), "rig", "--short")
		if want := "`rig --short` at commit " + commit + " on "; !strings.Contains(s.Sentence(), want) {
			t.Errorf("%q lacks %q", s.Sentence(), want)
		}
		if err := s.WritePage(path, s.Sentence()); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.MkdirAll("docs/results", 0o700); err != nil {
		t.Fatal(err)
	}
	publish("docs/results/a.md", "unknown")
	if err := os.CopyFS(".", fstest.MapFS{versionFile: {Data: []byte("1.2.3\n")}}); err != nil {
		t.Fatal(err)
	}
	git("init")
	git("add", ".")
	git("-c", "user.name=test", "-c", "user.email=test@example.com", "commit", "-m", "First")
	head := git("rev-parse", "HEAD")[:8]
	publish("docs/results/a.md", head)
	publish("docs/results/b.md", head)
	publish("other.md", head)
	publish("other.md", head+" (dirty)")
	if got := NewStamp(t.Context(), "rig").Sentence(); !strings.Contains(got, "with Sluice 1.2.3:") {
		t.Errorf("%q lacks the version", got)
	}
}

func TestCommandHasNoPassword(t *testing.T) {
	got := commandLine("rig", []string{"--dsn", "user id=sa;password=a b", "-dsn=sqlserver://sa:secret@db", "--short"})
	if want := "rig --dsn DSN -dsn=DSN --short"; got != want {
		t.Errorf("%q; want %q", got, want)
	}
}

func TestPageNeedsItsStamp(t *testing.T) {
	if err := (Stamp{}).WritePage(filepath.Join(t.TempDir(), "page.md"), "# Title\n"); err == nil {
		t.Error("a page without a stamp was written")
	}
}
