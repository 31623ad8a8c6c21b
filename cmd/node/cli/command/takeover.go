package command

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"sluice.internal/sluice.git/cluster/fleet"
	"sluice.internal/sluice.git/cmd/node/node"
	"sluice.internal/sluice.git/cmd/node/upgrade"
	"sluice.internal/sluice.git/routing/directory"
)

// layoutPrefix begins the line in which `sluice takeover` prints its upgrade.Layout.
const layoutPrefix = "handover: "

// validatesSetting is an environment variable that the `takeover` command of version 0.20.0 needs in a rollback.
const validatesSetting = "SLUICE_TAKEOVER_VALIDATES=1"

// takeoverCommand returns `sluice takeover`, which checks that this binary can start with a node's
// configuration, and prints its upgrade.Layout. A running node invokes the command on the new binary
// before an upgrade, passing the flags that the node was started with. That node may be an older
// release.
func takeoverCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "takeover",
		Short: "Verify that this binary can replace a running node (called by the node)",
	}
	addConfigFlags(c)
	c.RunE = func(c *cobra.Command, _ []string) error {
		cfg, _, err := load(c, lenient)
		if err != nil {
			return err
		}
		layout := upgrade.LayoutOf(cfg)
		err = errors.Join(
			layout.CheckHosts(), node.CheckCertificate(cfg), directory.CheckStart(c.Context(), cfg), fleet.Check(c.Context(), cfg, c.OutOrStdout()),
		)
		if err != nil {
			return err
		}
		fmt.Fprint(c.OutOrStdout(), layoutPrefix)
		return json.NewEncoder(c.OutOrStdout()).Encode(layout)
	}
	return c
}

// installedBinary returns the path that this process was started from, where a new version may
// have been installed since.
func installedBinary() (string, error) {
	if path, err := exec.LookPath(os.Args[0]); err == nil {
		return path, nil
	}
	return os.Executable()
}

// checkBinary runs a binary's `takeover` command with this node's flags.
func checkBinary(ctx context.Context, path string, args []string) (layout upgrade.Layout, err error) {
	cmd := exec.CommandContext(ctx, path, append([]string{"takeover"}, args...)...)
	cmd.Env = append(os.Environ(), validatesSetting)
	cmd.WaitDelay = time.Second // do not wait long for children of a killed script that keep its output open
	out, err := cmd.CombinedOutput()
	text := strings.TrimSpace(string(out))
	switch {
	case ctx.Err() != nil:
		return layout, context.Cause(ctx)
	case err != nil:
		return layout, fmt.Errorf("%w: %s", err, text)
	}
	for line := range strings.Lines(text) {
		if value, ok := strings.CutPrefix(line, layoutPrefix); ok {
			err = json.Unmarshal([]byte(value), &layout)
			return layout, err
		}
	}
	return layout, errors.New("it is not a Sluice binary, or its version is no longer supported")
}
