package command

import (
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"sluice.internal/sluice.git/cmd/node/cli/admincmd"
	"sluice.internal/sluice.git/cmd/node/cli/tableview"
)

func consoleCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "console [COMMAND]",
		Short: "Run console commands, or open an interactive console",
		Long: `Run the console commands in the arguments or on standard input. On a terminal,
without arguments, prompt for them. SHOW HELP lists the commands.`,
		Example: `  sluice console "FLEET SHOW CLIENTS WHERE app = 'shop'"
  sluice console --format csv SHOW STATEMENTS > statements.csv`,
		ValidArgsFunction: cobra.NoFileCompletions,
	}
	format := tableview.Auto
	c.Flags().Var(&format, "format", strings.Join(tableview.Formats, ", "))
	columns := c.Flags().StringSlice("columns", nil, "print only the columns with these `names`")
	asJSON := c.Flags().Bool("json", false, "same as --format json")
	n := addConnectionFlags(c, 11*time.Minute) // PAUSE can wait for 10 minutes
	c.RunE = func(c *cobra.Command, args []string) error {
		client, err := n.client(c)
		if err != nil {
			return err
		}
		if *asJSON {
			format = tableview.JSON
		}
		s := admincmd.Shell{Client: client, Timeout: n.timeout, Format: format, Columns: *columns, Out: c.OutOrStdout(), Err: c.ErrOrStderr()}
		if len(args) > 0 {
			return s.Run(c.Context(), strings.Join(args, " "))
		}
		if prompt := admincmd.NewPrompt(c.InOrStdin(), c.ErrOrStderr(), historyFile()); prompt != nil {
			return s.Interact(c.Context(), prompt)
		}
		return s.RunAll(c.Context(), c.InOrStdin())
	}
	return c
}

// historyFile returns the path of the console history, or "" if the user has no home directory.
func historyFile() string {
	dir, err := os.UserCacheDir()
	if err != nil {
		return ""
	}
	return filepath.Join(dir, "sluice", "console_history")
}
