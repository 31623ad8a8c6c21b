package command

import (
	"github.com/spf13/cobra"

	"sluice.internal/sluice.git/internal/platform/fileaccess"
)

func serviceCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "service install|start|stop|restart|uninstall",
		Short: "Install and control the Windows service",
		Long: `Manage the Windows service. Open the prompt with "Run as administrator".

  install    Validate the configuration, let the service read it, and register
             this binary to start automatically as NT SERVICE\NAME
  start      Start the service, and wait until it accepts clients
  stop       Drain the node, and wait until it has stopped
  restart    Validate the configuration, then stop and start the service
  uninstall  Stop and remove the service, and keep its files

The service reads proxy.yaml, buckets.yaml and sluice.env in its directory, and
writes its log to logs\sluice.log there.`,
		Example: `  sluice service install
  sluice service install --name Sluice2 --dir D:\Sluice2
  sluice service start`,
		ValidArgs: []cobra.Completion{"install", "start", "stop", "restart", "uninstall"},
	}
	dir := c.Flags().String("dir", "", "configuration `directory` to install the service with (default "+packageDir+")")
	name := c.Flags().String("name", fileaccess.DefaultService, "`name` of the service")
	c.RunE = func(c *cobra.Command, args []string) error { return controlService(c, args, *name, *dir) }
	return c
}
