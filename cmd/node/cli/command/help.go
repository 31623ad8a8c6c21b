package command

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"sluice.internal/sluice.git/internal/wordwrap"
)

// helpWidth is the maximum length of a line of help.
const helpWidth = 80

// helpCommand replaces cobra's built-in command, which rejects flags and prints its help for an
// unknown topic to standard error. This one always succeeds.
func helpCommand() *cobra.Command {
	return &cobra.Command{
		Use:                "help [COMMAND]",
		Short:              "Show help for a command",
		DisableFlagParsing: true,
		ValidArgsFunction: func(c *cobra.Command, args []string, prefix string) (names []cobra.Completion, _ cobra.ShellCompDirective) {
			for _, topic := range c.Root().Commands() {
				if len(args) == 0 && !topic.Hidden && strings.HasPrefix(topic.Name(), prefix) {
					names = append(names, cobra.CompletionWithDesc(topic.Name(), topic.Short))
				}
			}
			return names, cobra.ShellCompDirectiveNoFileComp
		},
		RunE: func(c *cobra.Command, args []string) error {
			root := c.Root()
			if len(args) > 0 && !strings.HasPrefix(args[0], "-") {
				if topic := subcommand(root, args[0]); topic != nil {
					return topic.Help()
				}
				c.PrintErrln("sluice:", unknownCommand(root, args[0]))
			}
			return root.Help()
		},
	}
}

// addHelpFlags adds --help and --help-all to every command. Parsing stops at either flag, so the help
// appears even if later arguments are invalid. Cobra's built-in --help would report those arguments
// instead.
func addHelpFlags(root *cobra.Command) {
	root.PersistentFlags().VarPF(new(helpValue), "help", "h", "show help").NoOptDefVal = "true"
	root.PersistentFlags().VarPF(new(helpValue), helpAll, "", "show help with all flags").NoOptDefVal = "true"
}

const helpAll = "help-all"

// helpValue is a flag value that records whether the flag was given.
type helpValue struct{ given bool }

func (v *helpValue) Set(string) error { v.given = true; return pflag.ErrHelp }
func (*helpValue) String() string     { return "false" }
func (*helpValue) Type() string       { return "bool" }

// sectionAnnotation is the flag annotation with the heading of the flag's section
// in the help. Only --help-all lists such flags.
const sectionAnnotation = "section"

// mainSection is the heading of flags without a sectionAnnotation.
const mainSection = "Flags"

// sectionTitles describe the sections of the configuration, by the prefix of their keys.
var sectionTitles = map[string]string{
	"proxy":       "Ports, timeouts and queue",
	"tls":         "Client encryption",
	"backend_tls": "SQL Server encryption",
	"auth":        "Authentication",
	"kerberos":    "Windows Authentication",
	"directory":   "Tenant directory",
	"fairness":    "Fair queuing of tenants",
	"clients":     "Client limits",
	"pool":        "Connection pool",
	"errors":      "Error numbers",
	"log":         "Logging",
	"admin":       "Console and HTTP access",
	"redis":       "Fleet: Redis",
	"gossip":      "Fleet: membership",
	"limits":      "Fleet: shared limits",
	"recovery":    "Session recovery",
	"fallback":    "Obsolete",
}

// keySection returns the heading under which the help lists a configuration key.
func keySection(key string) string {
	prefix, _, ok := strings.Cut(key, ".")
	if !ok {
		return "Routing and shutdown"
	}
	return fmt.Sprintf("%s (%s.*)", cmp.Or(sectionTitles[prefix], "Settings"), prefix)
}

// flagSection is a heading of the help with its flags.
type flagSection struct {
	title string
	flags []*pflag.Flag
}

// flagSections returns the flags of c by section, in the order of their definition.
func flagSections(c *cobra.Command) (sections []flagSection) {
	c.LocalFlags().VisitAll(func(f *pflag.Flag) {
		title := mainSection
		if a := f.Annotations[sectionAnnotation]; a != nil {
			title = a[0]
		}
		i := slices.IndexFunc(sections, func(s flagSection) bool { return s.title == title })
		if i < 0 {
			i, sections = len(sections), append(sections, flagSection{title: title})
		}
		sections[i].flags = append(sections[i].flags, f)
	})
	return sections
}

// describeFlag returns the two columns of pflag's help for f: the name with the
// type of its value, and the description with the default.
func describeFlag(f *pflag.Flag) (synopsis, description string) {
	var one pflag.FlagSet
	one.AddFlag(f)
	synopsis, description, _ = strings.Cut(strings.TrimSpace(one.FlagUsages()), "  ")
	return synopsis, strings.TrimSpace(description)
}

// writeOverview writes the list of commands.
func writeOverview(root *cobra.Command) error {
	var b strings.Builder
	for _, g := range root.Groups() {
		b.WriteString(g.Title + "\n")
		for _, c := range root.Commands() {
			if c.GroupID == g.ID {
				fmt.Fprintf(&b, "  %-11s %s\n", c.Name(), c.Short)
			}
		}
	}
	b.WriteString("\nRun \"sluice COMMAND --help\" for the flags of a command.\n")
	_, err := fmt.Fprint(root.OutOrStderr(), b.String())
	return err
}

// writeUsage writes the usage of a subcommand.
func writeUsage(c *cobra.Command) error {
	var b strings.Builder
	fmt.Fprintf(&b, "Usage:\n  %s\n", useLine(c))
	if c.HasExample() {
		fmt.Fprintf(&b, "\nExamples:\n%s\n", c.Example)
	}
	all, omitted := c.Root().PersistentFlags().Lookup(helpAll).Value.(*helpValue).given, 0
	for _, s := range flagSections(c) {
		if s.title != mainSection && !all {
			omitted += len(s.flags)
			continue
		}
		fmt.Fprintf(&b, "\n%s:\n", s.title)
		for _, f := range s.flags {
			b.WriteString(flagHelp(f))
		}
	}
	if omitted > 0 {
		fmt.Fprintf(&b, "\nRun \"%s --%s\" for %d more flags.\n", c.CommandPath(), helpAll, omitted)
	}
	_, err := fmt.Fprint(c.OutOrStderr(), b.String())
	return err
}

// flagHelp puts the description beside a short flag, and below a long one such as a configuration key.
func flagHelp(f *pflag.Flag) string {
	const column = 23
	synopsis, description := describeFlag(f)
	if f.Annotations[sectionAnnotation] == nil {
		synopsis = strings.TrimSuffix(synopsis, "[=true|false]")
	}
	synopsis = "  " + synopsis
	if len(synopsis)+2 > column || strings.Contains(f.Name, ".") {
		return synopsis + "\n" + wrap(description, "        ")
	}
	return synopsis + wrap(description, strings.Repeat(" ", column))[len(synopsis):]
}

// useLine returns the synopsis of c, with "[flags]" only if it has any besides --help.
func useLine(c *cobra.Command) string {
	c.DisableFlagsInUseLine = !c.HasAvailableLocalFlags()
	return c.UseLine()
}

// wrap breaks text into indented lines of at most helpWidth columns.
func wrap(text, indent string) string {
	return wordwrap.Fill(indent, indent, strings.Fields(text), helpWidth)
}
