// Package statedir locates the files that a node keeps across restarts.
//
// If limits.state_dir is not set, they are in a private directory of the node's account. Release 0.20.0 also
// mirrors some of them in the temporary directory; see File.
package statedir

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"runtime"
	"strconv"

	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/platform/fileaccess"
)

// roots returns the directories that may hold the default, the preferred one first.
func roots() (all []string) {
	switch xdg, home, profile := os.Getenv("XDG_STATE_HOME"), os.Getenv("HOME"), os.Getenv("LOCALAPPDATA"); {
	case filepath.IsAbs(xdg): // the specification says to ignore a relative path
		all = append(all, filepath.Join(xdg, "sluice"))
	case runtime.GOOS == "windows" && profile != "":
		all = append(all, filepath.Join(profile, "sluice"))
	case filepath.IsAbs(home):
		all = append(all, filepath.Join(home, ".local", "state", "sluice"))
	}
	if runtime.GOOS != "windows" { // for an account without a usable home directory
		all = append(all, "/var/tmp/sluice-"+strconv.Itoa(os.Geteuid()))
	}
	return all
}

// nodeDir separates the nodes of one machine by their ports, because all of them may have the default name.
func nodeDir(root string, c *configs.Config) string {
	return filepath.Join(root, strconv.Itoa(c.Proxy.ListenPort))
}

// Create makes the default directory and sets c.DefaultStateDir, unless limits.state_dir is set.
func Create(c *configs.Config) error {
	if c.Limits.StateDir != "" {
		return nil
	}
	c.DefaultStateDir = ""
	failure := errors.New("the account has no usable directory for the node's state")
	for _, root := range roots() {
		err := create(root, nodeDir(root, c))
		if err == nil {
			c.DefaultStateDir = nodeDir(root, c)
			return nil
		}
		failure = fmt.Errorf("%w; %w", failure, err)
	}
	return failure
}

func create(root, dir string) error {
	if err := os.MkdirAll(root, 0o700); err != nil {
		return err
	}
	if err := checkPrivate(root); err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	probe, err := os.CreateTemp(dir, "probe") // the file system may be read-only
	if err != nil {
		return err
	}
	return errors.Join(probe.Close(), os.Remove(probe.Name()))
}

// Find is like Create for a command that only reads. It sets nothing if no node has made the directory.
func Find(c *configs.Config) {
	for _, root := range roots() {
		if _, err := os.Stat(nodeDir(root, c)); err == nil && checkPrivate(root) == nil {
			c.DefaultStateDir = nodeDir(root, c)
			return
		}
	}
}

// File is a file in the state directory. An earlier release may have left a mirror of it, which is read until the file
// is next saved.
type File struct {
	Path   string
	Mirror string // in the temporary directory; "" if the file can have none
}

// Shared returns the node's file that has the given suffix.
func Shared(c *configs.Config, suffix string) File {
	name := "sluice-" + url.PathEscape(c.Proxy.InstanceID) + suffix
	f := File{Path: filepath.Join(cmp.Or(c.StateDir(), os.TempDir()), name)}
	if c.Limits.StateDir == "" && c.DefaultStateDir != "" {
		f.Mirror = filepath.Join(os.TempDir(), name)
	}
	return f
}

// Newest returns the path to read. The reader must still check the file's owner.
func (f File) Newest() string {
	mirror, err := os.Lstat(f.Mirror)
	if err != nil {
		return f.Path
	}
	own, err := os.Lstat(f.Path)
	if err != nil || mirror.ModTime().After(own.ModTime()) && Trusted(f.Mirror) {
		return f.Mirror
	}
	return f.Path
}

// RemoveMirror must follow every save and removal of the file, because a previous process may have written the mirror
// again. After a rollback, 0.20.0 would take a stale mirror for a file that was removed. It would take the mirror's
// marker alone as a sign that the file is obsolete, so the marker goes first.
func (f File) RemoveMirror() {
	if f.Mirror != "" {
		_ = os.Remove(f.Mirror + "-mirrored") // these fail for a file that is absent, or of another account
		_ = os.Remove(f.Mirror)
	}
}

// Trusted reports whether path is a regular file of this account. Any account can create files in the temporary
// directory.
func Trusted(path string) bool {
	f, err := fileaccess.OpenTrusted(path, false)
	if err != nil {
		return false
	}
	f.Close()
	return true
}
