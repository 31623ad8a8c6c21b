//go:build unix

package command

import (
	"errors"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"
)

// packageDir is where the packages keep the configuration of the service.
const packageDir = "/etc/sluice"

// enterDir does nothing on Unix: paths in the configuration are relative to the working directory.
func enterDir(string) (leave func(), err error) { return func() {}, nil }

func controlService(*cobra.Command, []string, string, string) error {
	return errors.New("sluice service is only for Windows; on Linux, use systemd: systemctl enable --now sluice")
}

// changedAt returns when a file was last written or replaced, or the zero time. Its modification time would not do,
// because packages and cp -p install files with an earlier one.
func changedAt(path string) time.Time {
	var info unix.Stat_t
	if unix.Stat(path, &info) != nil {
		return time.Time{}
	}
	return time.Unix(info.Ctim.Unix())
}
