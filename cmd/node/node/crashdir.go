package node

import (
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/platform/statedir"
)

// CrashDir returns the directory of the node's crashes.Record. It is "" without a state directory, because
// unrelated nodes with the same name may share the temporary directory.
func CrashDir(cfg *configs.Config) string {
	if cfg.StateDir() == "" {
		return ""
	}
	return statedir.Shared(cfg, ".processes").Path
}
