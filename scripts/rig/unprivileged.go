package rig

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"syscall"
)

// StartUnprivileged runs a command in dir, where its log is. If this process is root,
// the command runs as the user nobody, who becomes the owner of dir and its files.
func StartUnprivileged(name, dir string, argv []string) (*Process, error) {
	var credential *syscall.Credential
	if os.Geteuid() == 0 {
		var err error
		if credential, err = chownToNobody(dir); err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
	}
	return start(name, filepath.Join(dir, name+".log"), argv, func(cmd *exec.Cmd) {
		cmd.Dir, cmd.SysProcAttr.Credential = dir, credential
	})
}

func chownToNobody(dir string) (*syscall.Credential, error) {
	u, err := user.Lookup("nobody")
	if err != nil {
		return nil, err
	}
	c := new(syscall.Credential)
	if _, err := fmt.Sscan(u.Uid+" "+u.Gid, &c.Uid, &c.Gid); err != nil {
		return nil, err
	}
	files, err := os.ReadDir(dir)
	for _, f := range files {
		err = errors.Join(err, os.Lchown(filepath.Join(dir, f.Name()), int(c.Uid), int(c.Gid)))
	}
	return c, errors.Join(err, os.Lchown(dir, int(c.Uid), int(c.Gid)))
}
