// Package command implements the sluice command line.
package command

import (
	"cmp"
	"context"
	_ "embed"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"sluice.internal/sluice.git/configs"
)

// version is the build version passed to Main; see programVersion.
var version string

// release is the newest version in CHANGELOG.md.
//
//go:embed VERSION
var release string

// programVersion returns the version set at build time, or else the release.
func programVersion() string { return cmp.Or(version, strings.TrimSpace(release)) }

// Main runs the subcommand that the program's arguments name. built is the version set at build time, or "".
func Main(built string) {
	version = built
	// Cobra shows this text if the program was started from Windows Explorer. A duration of 0 keeps
	// the window open until the user presses Enter.
	cobra.MousetrapHelpText, cobra.MousetrapDisplayDuration = doubleClickHelp, 0
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, os.Args[1:], os.Stdout, os.Stderr)
	stop()
	if err != nil {
		reportError(os.Stderr, err)
		os.Exit(exitStatus(err))
	}
}

// reportError prints the error that ends the program, unless the output has shown it.
func reportError(w io.Writer, err error) {
	if !errors.Is(err, errDegraded) {
		fmt.Fprintln(w, "sluice:", err)
	}
}

func exitStatus(err error) int {
	if errors.Is(err, errChecksFailed) || errors.Is(err, errDegraded) {
		return 2
	}
	return 1
}

// run executes a command line. The command is always the first argument.
func run(ctx context.Context, args []string, out, errs io.Writer) error {
	name, rest := "help", []string(nil)
	if len(args) > 0 {
		name, rest = args[0], args[1:]
	}
	switch name {
	case "-h", "--help":
		name, rest = "help", nil
	case "--version":
		name = "version"
	}
	root := newRoot(rest)
	// Completion scripts call hidden commands that are not in the tree yet, because cobra adds them
	// during ExecuteContext. Do not reject those as unknown.
	if subcommand(root, name) == nil && !strings.HasPrefix(name, cobra.ShellCompRequestCmd) {
		return unknownCommand(root, name)
	}
	root.SetArgs(append([]string{name}, rest...))
	root.SetOut(out)
	root.SetErr(errs)
	return root.ExecuteContext(ctx)
}

// newRoot builds the command tree. rawArgs are the unparsed arguments after the
// command's name, which serve passes to the new binary in an upgrade.
func newRoot(rawArgs []string) *cobra.Command {
	root := &cobra.Command{
		Use: "sluice",
		Long: `Sluice is a connection-pooling proxy for Microsoft SQL Server. Clients connect
to it as if it were SQL Server, and share a limited number of connections.`,
		SilenceErrors: true, // Main prints errors
		SilenceUsage:  true,
	}
	root.SetFlagErrorFunc(suggestFlag)
	addHelpFlags(root)
	root.SetUsageFunc(writeOverview)
	add := func(group string, commands ...*cobra.Command) {
		for _, c := range commands {
			c.GroupID, c.Hidden = group, group == ""
			c.Flags().SortFlags = false
			c.SetUsageFunc(writeUsage)
			root.AddCommand(c)
		}
	}
	group := func(title string, commands ...*cobra.Command) {
		root.AddGroup(&cobra.Group{ID: title, Title: title + ":"})
		add(title, commands...)
	}
	help := helpCommand()
	root.SetHelpCommand(help)
	group("Configuration commands", initCommand(), checkCommand())
	group("Node commands", serveCommand(rawArgs), statusCommand(), consoleCommand(), traceCommand(), bundleCommand(), reloadCommand(), upgradeCommand(), healthCommand())
	if onWindows {
		add("Node commands", serviceCommand())
	} else {
		add("", serviceCommand())
	}
	group("Evaluation commands", verifyCommand(), reportCommand(), demoCommand(), sandboxCommand())
	group("Other commands", completionCommand(), versionCommand(), help)
	add("", guardCommand(), takeoverCommand(), manCommand(), configDocCommand())
	return root
}

// subcommand returns the command with that name, or nil.
func subcommand(root *cobra.Command, name string) *cobra.Command {
	if c, _, err := root.Find([]string{name}); err == nil && c != root {
		return c
	}
	return nil
}

func versionCommand() *cobra.Command {
	return printCommand("version", "Print the version", func(w io.Writer) error {
		_, err := fmt.Fprintln(w, "sluice", programVersion())
		return err
	})
}

func configDocCommand() *cobra.Command {
	return printCommand("config-doc", "Print the configuration reference as Markdown", configs.WriteReference)
}

// printCommand returns a command that writes to standard output and ignores its
// arguments, including flags.
func printCommand(name, short string, write func(io.Writer) error) *cobra.Command {
	return &cobra.Command{
		Use:                name,
		Short:              short,
		DisableFlagParsing: true,
		ValidArgsFunction:  cobra.NoFileCompletions,
		RunE:               func(c *cobra.Command, _ []string) error { return write(c.OutOrStdout()) },
	}
}
