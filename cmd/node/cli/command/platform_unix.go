//go:build unix

package command

import (
	"errors"

	"github.com/spf13/cobra"
)

// packageDir is where the packages keep the configuration of the service.
const packageDir = "/etc/sluice"

// enterDir does nothing on Unix: paths in the configuration are relative to the working directory.
func enterDir(string) (leave func(), err error) { return func() {}, nil }

func controlService(*cobra.Command, []string, string, string) error {
	return errors.New("sluice service is only for Windows; on Linux, use systemd: systemctl enable --now sluice")
}
