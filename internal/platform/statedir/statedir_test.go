//go:build unix

package statedir

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"sluice.internal/sluice.git/configs"
)

func TestDefaultIsPrivateAndSeparatesNodes(t *testing.T) {
	home, xdg := t.TempDir(), t.TempDir()
	t.Setenv("HOME", home)
	for variable, root := range map[string]string{xdg: xdg, "": home + "/.local/state", "relative": home + "/.local/state"} {
		t.Setenv("XDG_STATE_HOME", variable)
		c, reader := configs.Defaults(), configs.Defaults()
		c.Proxy.ListenPort, reader.Proxy.ListenPort = 14330, 14330
		if err := Create(c); err != nil {
			t.Fatal(err)
		}
		Find(reader)
		info, err := os.Stat(c.StateDir())
		if want := filepath.Join(root, "sluice", "14330"); err != nil || c.StateDir() != want || reader.StateDir() != want || info.Mode().Perm() != 0o700 {
			t.Errorf("XDG_STATE_HOME=%s: got %s and %s, %v; want %s", variable, c.StateDir(), reader.StateDir(), err, want)
		}
	}
}

func TestDirectoryThatOthersCanWriteIsRefused(t *testing.T) {
	root := t.TempDir()
	if err := os.Chmod(root, 0o777); err != nil {
		t.Fatal(err)
	}
	if err := create(root, filepath.Join(root, "1433")); err == nil {
		t.Error("the directory was accepted")
	}
}

func TestNewestCopyIsRead(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	c := configs.Defaults()
	c.DefaultStateDir = t.TempDir()
	f, now := Shared(c, ".x"), time.Now()
	for i, path := range []string{f.Mirror, f.Path, f.Mirror} {
		at := now.Add(time.Duration(i) * time.Minute)
		if err := errors.Join(os.WriteFile(path, nil, 0o600), os.Chtimes(path, at, at)); err != nil {
			t.Fatal(err)
		}
		if got := f.Newest(); got != path {
			t.Errorf("step %d reads %s, want %s", i, got, path)
		}
	}
	c.Limits.StateDir = t.TempDir()
	if f := Shared(c, ".x"); f.Mirror != "" || filepath.Dir(f.Newest()) != c.Limits.StateDir {
		t.Errorf("with limits.state_dir, the file is %+v", f)
	}
}
