package command

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"sluice.internal/sluice.git/configs"
)

// unknownCommand returns the error for a first argument that is not a command.
func unknownCommand(root *cobra.Command, name string) error {
	root.SuggestionsMinimumDistance = 2
	hint := `run "sluice help" for a list of commands`
	if similar := root.SuggestionsFor(name); len(similar) > 0 && name != "" {
		hint = "did you mean " + strings.Join(slices.Compact(similar), " or ") + "?"
	} else if strings.HasPrefix(name, "-") {
		hint = "flags go after the command; " + hint
	}
	return fmt.Errorf("unknown command %q; %s", name, hint)
}

// suggestFlag adds the closest flags to an error about an unknown flag. Cobra
// suggests only commands.
func suggestFlag(c *cobra.Command, err error) error {
	var unknown *pflag.NotExistError
	if !errors.As(err, &unknown) {
		return err
	}
	// With one dash, as in -config, pflag reads the name as a run of shorthands.
	typed := cmp.Or(unknown.GetSpecifiedShortnames(), unknown.GetSpecifiedName())
	typed, _, _ = strings.Cut(typed, "=")
	var names, similar []string
	c.Flags().VisitAll(func(f *pflag.Flag) {
		names = append(names, f.Name)
		if strings.HasSuffix(f.Name, "."+typed) { // the user omitted the key's section prefix
			similar = append(similar, f.Name)
		}
	})
	if similar == nil {
		nearest := configs.Nearest(typed, names)
		if nearest == "" {
			return fmt.Errorf("%w; run \"%s --help\" for a list of flags", err, c.CommandPath())
		}
		similar = []string{nearest}
	}
	return fmt.Errorf("%w; did you mean --%s?", err, strings.Join(similar, " or --"))
}

// rejectArguments validates the arguments of a command that takes only flags.
func rejectArguments(c *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	arg, hint := args[0], ""
	switch {
	case c.Flag("config") != nil && (strings.HasSuffix(arg, ".yaml") || strings.HasSuffix(arg, ".yml")):
		hint = ": pass a file with --config or --buckets"
	case slices.Contains([]string{"true", "false", "yes", "no", "on", "off"}, strings.ToLower(arg)):
		hint = ": write a value together with its flag, as in --flag=" + arg
	}
	return fmt.Errorf("unexpected argument %q: %s accepts only flags%s", arg, c.CommandPath(), hint)
}

// warnOfArguments is like rejectArguments, but only warns. It is for the commands of the first
// release, which ignored stray arguments: service files and images that have one must keep working.
func warnOfArguments(c *cobra.Command, args []string) error {
	if err := rejectArguments(c, args); err != nil {
		c.PrintErrln("sluice: ignored:", err)
	}
	return nil
}
