//go:build unix

package statedir

import (
	"fmt"
	"os"
	"syscall"
)

// checkPrivate returns an error if another account could change the content of dir, or where it leads.
func checkPrivate(dir string) error {
	link, err := os.Lstat(dir)
	if err != nil {
		return err
	}
	target, err := os.Stat(dir)
	if err != nil {
		return err
	}
	if !isOwn(link) || !isOwn(target) || target.Mode().Perm()&0o002 != 0 {
		return fmt.Errorf("another account can write to %s", dir)
	}
	return nil
}

func isOwn(info os.FileInfo) bool {
	stat, ok := info.Sys().(*syscall.Stat_t)
	return ok && int(stat.Uid) == os.Geteuid()
}
