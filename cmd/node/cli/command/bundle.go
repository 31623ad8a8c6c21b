package command

import (
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"

	"sluice.internal/sluice.git/cmd/node/cli/admincmd"
	"sluice.internal/sluice.git/internal/platform/fileaccess"
)

func bundleCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "bundle [FILE]",
		Short: "Write an archive for a bug report",
		Long: `Write a ZIP archive with the versions, masked configuration, console tables,
readiness report and recent errors of all nodes, and the metrics and profiles
of one.`,
		Args: cobra.MaximumNArgs(1),
	}
	var b admincmd.Bundle
	c.Flags().UintVar(&b.CPUSeconds, "cpu-seconds", 5, "length of the CPU profile (0: none)")
	n := addConnectionFlags(c, 30*time.Second)
	c.RunE = func(c *cobra.Command, args []string) (err error) {
		path := "sluice-" + time.Now().Format("20060102-150405") + ".zip"
		if len(args) > 0 {
			path = args[0]
		}
		if b.Client, err = n.client(c); err != nil {
			return err
		}
		f, err := fileaccess.Create(path, fileaccess.Owner)
		if err != nil {
			return err
		}
		b.Timeout, b.Version = n.timeout, programVersion()
		missing, err := b.Write(c.Context(), f)
		if err = errors.Join(err, f.Close()); err != nil {
			return errors.Join(err, os.Remove(path))
		}
		for _, why := range missing {
			fmt.Fprintln(c.ErrOrStderr(), "warning:", why)
		}
		fmt.Fprintf(c.OutOrStdout(), "Wrote %s. It has names and addresses, so look through it before you share it.\n", path)
		return nil
	}
	return c
}
