package command

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/platform/fileaccess"
	"sluice.internal/sluice.git/internal/platform/winservice"
)

// packageDir is the default directory of the service.
var packageDir = fileaccess.DefaultDir()

// enterDir changes to the configuration's directory, so that relative paths resolve as they do for the
// service. It refuses a directory in ProgramData that another user has created.
func enterDir(dir string) (leave func(), err error) {
	if fileaccess.IsDefaultDir(dir) {
		if err := fileaccess.CheckOwner(dir); err != nil {
			return nil, err
		}
	}
	before, err := os.Getwd()
	if err != nil {
		return nil, err
	}
	// A failure to change back is harmless, because no relative path is opened afterward.
	return func() { _ = os.Chdir(before) }, os.Chdir(dir)
}

// loadAsService uses the service's state directory if there is one, and warns about secrets that every
// account can read.
func loadAsService(_ context.Context, src configs.Sources) (*configs.Config, error) {
	cfg, err := configs.Load(src)
	if err != nil {
		return nil, err
	}
	state := winservice.Service{Dir: filepath.Dir(src.EnvFile)}.StateDir()
	if _, err := os.Stat(state); err == nil && cfg.Limits.StateDir == "" {
		cfg.Limits.StateDir = state
	}
	_, secrets := configuredFiles(cfg)
	for _, file := range append(secrets, src.EnvFile) {
		if remedy := fileaccess.Exposed(file); remedy != "" {
			cfg.Warnings = append(cfg.Warnings, fmt.Sprintf("every local account can read the secrets in %s; %s", file, remedy))
		}
	}
	return cfg, nil
}

// changedAt counts every file as just changed. Only an in-place upgrade asks, which Windows does not have.
func changedAt(string) time.Time { return time.Now() }
