//go:build unix

package command

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"go.yaml.in/yaml/v3"

	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/platform/fileaccess"
)

// unit holds the user and directories that the packaged systemd unit sets for a node.
type unit struct{ user, configDir, stateDir string }

func packagedUnit() unit { return unit{"sluice", packageDir, "/var/lib/sluice"} }

// loadAsService loads a configuration. If the files are in the packaged service's directory, it
// imitates that service: it changes the working directory to /, uses the service's state directory,
// and checks that the service can read the files.
func loadAsService(ctx context.Context, src configs.Sources) (*configs.Config, error) {
	return packagedUnit().load(ctx, src)
}

// hiddenDirs matches the directories that systemd's ProtectHome and PrivateTmp hide.
var hiddenDirs = regexp.MustCompile(`^/(home|root|run/user|tmp|var/tmp)/`)

func (u unit) load(ctx context.Context, src configs.Sources) (*configs.Config, error) {
	dir, _ := filepath.Abs(filepath.Dir(src.EnvFile))
	account, err := user.Lookup(u.user)
	// Load normally if the files are not the service's. Do the same if systemd runs this command, as
	// for ExecReload: the process then already has the unit's settings, including overrides.
	if len(src.Files) == 0 || dir != u.configDir || err != nil || account.Uid == strconv.Itoa(os.Geteuid()) && os.Getenv("INVOCATION_ID") != "" {
		return configs.Load(src)
	}
	src.EnvFile = filepath.Join(dir, filepath.Base(src.EnvFile))
	// Make the paths absolute before changing directory. The caller shares this slice, so its paths
	// stay valid too.
	for i, file := range src.Files {
		if src.Files[i], err = filepath.Abs(file); err != nil {
			return nil, err
		}
	}
	if err := os.Chdir("/"); err != nil {
		return nil, err
	}
	cfg, err := configs.Load(src)
	if err != nil {
		return nil, err
	}
	overridden := false // a flag or environment variable sets limits.state_dir; only those outrank the unit's value
	eachSetting(cfg, func(key string, value *yaml.Node) {
		overridden = overridden || key == "limits.state_dir" && (strings.Contains(value.LineComment, "SLUICE_") || strings.Contains(value.LineComment, "--limits"))
	})
	if !overridden {
		cfg.Limits.StateDir = u.stateDir
	}
	files, _ := configuredFiles(cfg)
	for _, file := range files {
		target, err := filepath.EvalSymlinks(file)
		if err != nil && !filepath.IsAbs(file) {
			return nil, fmt.Errorf("the service cannot find %s, because it starts in the directory /; use an absolute path", file)
		}
		if hiddenDirs.MatchString(file) || hiddenDirs.MatchString(target) {
			cfg.Warnings = append(cfg.Warnings, fmt.Sprintf("systemd hides %s from the service; move it to %s", file, u.configDir))
		}
	}
	if !fileaccess.Privileged() {
		return cfg, nil
	}
	// sluice.env is not checked, because systemd reads it as root.
	files = slices.DeleteFunc(slices.Concat(src.Files, files), func(file string) bool { _, err := os.Stat(file); return err != nil })
	switch denied, err := unreadableBy(ctx, account, files); {
	case err != nil:
		cfg.Warnings = append(cfg.Warnings, fmt.Sprintf("the file permissions of the user %s were not checked: %v", u.user, err))
	case denied != "":
		return nil, fmt.Errorf("the service runs as the user %[1]s, which cannot read these files; run chgrp %[1]s and chmod g+r on them, and check their directories:%s", u.user, denied)
	}
	return cfg, nil
}

// unreadableBy lists the files that an account cannot read. It tests them in a process of that
// account, so that parent directories and ACLs apply.
func unreadableBy(ctx context.Context, account *user.User, files []string) (string, error) {
	groups, err := account.GroupIds()
	if err != nil {
		return "", err
	}
	var ids []uint32
	for _, text := range append([]string{account.Uid, account.Gid}, groups...) {
		id, err := strconv.ParseUint(text, 10, 32)
		if err != nil {
			return "", err
		}
		ids = append(ids, uint32(id))
	}
	test := exec.CommandContext(ctx, "/bin/sh", "-c", `for f; do test -r "$f" || printf '\n  %s' "$f"; done`, "sh")
	test.Args, test.Env = append(test.Args, files...), []string{}
	test.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: ids[0], Gid: ids[1], Groups: ids[2:]}}
	out, err := test.Output()
	return string(out), err
}
