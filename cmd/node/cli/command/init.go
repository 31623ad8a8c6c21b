package command

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"sluice.internal/sluice.git/cmd/node/cli/connstring"
	"sluice.internal/sluice.git/routing/directory"
)

const defaultConnections = 50

// initOptions are the flags of init.
type initOptions struct {
	dir, routeBy string
	limit        int
	adminToken   bool
	preset       preset
}

func (o initOptions) validate() error {
	if o.limit < 0 {
		return fmt.Errorf("--max-connections %d: must be 1 or more", o.limit)
	}
	if !slices.Contains([]string{routeAuto, routeByDatabase, routeByUser, routeByServerName}, o.routeBy) {
		return fmt.Errorf("--route-by %q: must be auto, database, user or server_name", o.routeBy)
	}
	return o.preset.validate(o.limit)
}

func initCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "init [flags] [CONNECTION_STRING | FILE]...",
		Short: "Create a configuration from connection strings or interactively",
		Long: `Create buckets.yaml with one bucket per server, and proxy.yaml if it does not
exist. Also create recovery.key for session recovery, unless proxy.yaml sets a
recovery or gossip key. Existing files are never overwritten.

Each argument is a connection string, a server name, or a file: web.config,
appsettings.json, a Compose file, an .env, .properties or .ini file, a CSV
export, or a list with one connection string per line. "-" is standard input.
A file keeps passwords out of the process list. Without arguments, init prompts.
It accepts ADO.NET, Entity Framework, OLE DB, ODBC and PDO connection strings,
and JDBC, jTDS, SQLAlchemy and Go URLs. It lists ignored keywords that matter.

If servers have the same database name, init creates tenants.csv to route by
login. If tenants also share a login, route by DNS alias: use --route-by
server_name with a CSV file that has the columns Server and Alias, and
optionally User and Password. An unknown alias is refused.

For programs that stay connected and may ignore errors, --preset desktop writes
the recommended settings of one node or a fleet. See docs/pilot.md.`,
		Example: `  sluice init --dir ` + shellWord(packageDir) + `
  sluice init ` + shellWord("Server=sql1;Database=app1;User Id=app;Password=...") + `
  sluice init --route-by server_name servers.csv
  sluice init --preset desktop --bucket-login sluice --max-connections 120 sql1`,
	}
	var o initOptions
	c.Flags().StringVar(&o.dir, "dir", ".", "`directory` to write the files to")
	c.Flags().IntVar(&o.limit, "max-connections", 0, "maximum number of connections to each server from all nodes together (0: prompt, or "+strconv.Itoa(defaultConnections)+" if connection strings are given)")
	c.Flags().BoolVar(&o.adminToken, "admin-token", true, "generate the file "+adminTokenFile+" for admin commands, unless a token is set")
	c.Flags().StringVar(&o.routeBy, "route-by", routeAuto, "`field` of a login that selects its bucket: database, user, server_name, or auto (user if database names are ambiguous)")
	o.preset.register(c.Flags())
	c.RunE = func(c *cobra.Command, args []string) error {
		return initialize(args, o, c.OutOrStdout())
	}
	return c
}

// initialize writes a configuration for the connection strings in args, or prompts for a server
// if there are none.
func initialize(args []string, o initOptions, out io.Writer) error {
	signal.Reset(os.Interrupt, syscall.SIGTERM) // there is nothing to shut down, and Ctrl-C must end a prompt
	if err := o.validate(); err != nil {
		return err
	}
	var p plan
	if len(args) == 0 {
		c, err := promptForServer(bufio.NewReader(promptInput(os.Stdin)), out, &o.limit)
		if err != nil {
			return err
		}
		p.add(c, "")
	}
	for i, arg := range args {
		err := p.addArgument(arg, fmt.Sprint("connection string ", i+1))
		if err != nil && o.routeBy == routeByServerName {
			return fmt.Errorf("%w\n  %s", err, aliasListHint)
		} else if err != nil {
			return err
		}
	}
	if len(p.buckets) == 0 {
		lines := []string{"the input contains no connection string that Sluice can use"}
		for _, n := range p.notes {
			lines = append(lines, n.String())
		}
		return errors.New(strings.Join(lines, "\n  "))
	}
	dir, err := filepath.Abs(o.dir)
	if err != nil {
		return err
	}
	p.nameBuckets()
	if err := p.chooseRouting(o.routeBy, dir); err != nil {
		return err
	}
	if o.preset.isSet() {
		if err := o.preset.assignLogin(&p, os.Getenv(passwordVariable)); err != nil {
			return err
		}
	}
	p.finish(cmp.Or(o.limit, defaultConnections))
	o.preset.validateAll(&p)
	return writeConfiguration(dir, &p, o, out)
}

// addArgument adds a connection string, or all connection strings in a file. name identifies the
// argument in messages.
func (p *plan) addArgument(arg, name string) error {
	switch {
	case isFileName(arg):
		entries, err := readConnections(arg)
		for _, e := range entries {
			source := fmt.Sprint(filePrefix(arg), "line ", e.Line)
			if e.Skipped != "" {
				p.note(source, e.Skipped)
				continue
			}
			p.add(e.Connection, source)
			if e.Aliases != "" {
				p.aliasRows = append(p.aliasRows, aliasRow{source, e.Aliases, e.Server})
			}
		}
		return err
	case strings.TrimSpace(arg) == "":
		return nil
	}
	c, err := connstring.Parse(arg)
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	p.add(c, name)
	return nil
}

// readConnections reads the connection strings of a file, or of standard input for "-".
func readConnections(path string) (entries []connstring.Entry, err error) {
	f := os.Stdin
	if path != "-" {
		if f, err = os.Open(path); err != nil {
			return nil, err
		}
		defer f.Close()
	}
	if entries, err = connstring.ReadFile(f); err != nil {
		return nil, fmt.Errorf("%s%w", filePrefix(path), err)
	}
	return entries, nil
}

func filePrefix(path string) string { return strings.TrimPrefix(path+", ", "-, ") }

// windowsPath matches a path with a drive or on a share. Names such as .\SQLEXPRESS and
// \\host\pipe\sql\query are servers.
var windowsPath = regexp.MustCompile(`(?i)^([a-z]:[\\/]|\.\.\\|\\\\[^\\]+\\[^=;]*\.\w+$)`)

// isFileName reports whether arg names a file rather than a server. A missing file must not be
// mistaken for a host name.
func isFileName(arg string) bool {
	if info, err := os.Stat(arg); err == nil {
		return !info.IsDir()
	}
	if arg == "-" || windowsPath.MatchString(arg) {
		return true
	}
	extension := strings.ToLower(filepath.Ext(arg))
	return !strings.ContainsAny(arg, "=;:") && (strings.Contains(arg, "/") || slices.Contains([]string{".txt", ".csv", ".env", ".json", ".config", ".xml", ".yml", ".yaml", ".tsv", ".properties", ".ini", ".conf", ".toml", ".udl"}, extension))
}

// promptInput returns a reader for the replies to prompts. It converts the text to UTF-8 only if f is a regular file,
// because conversion reads ahead and would delay the prompts on a terminal or a pipe.
func promptInput(f *os.File) io.Reader {
	if info, err := f.Stat(); err == nil && info.Mode().IsRegular() {
		return directory.Text(f)
	}
	return f
}

// promptForServer prompts for one server, and repeats a prompt after an invalid answer.
func promptForServer(in *bufio.Reader, out io.Writer, limit *int) (c connstring.Connection, err error) {
	err = prompt(in, out, "SQL Server (host, host,port or a connection string)", "", func(answer string) (err error) {
		c, err = connstring.Parse(answer)
		return err
	})
	if err == nil && c.Database == "" {
		err = prompt(in, out, "Database that applications connect to", "any", func(answer string) error {
			if answer != "any" {
				c.Database = answer
			}
			return nil
		})
	}
	if err == nil && *limit == 0 {
		err = prompt(in, out, "Maximum number of connections to the server", strconv.Itoa(defaultConnections), func(answer string) error {
			n, err := strconv.Atoi(answer)
			if err != nil || n < 1 {
				return errors.New("enter a whole number of 1 or more")
			}
			*limit = n
			return nil
		})
	}
	return c, err
}

func prompt(in *bufio.Reader, out io.Writer, question, defaultAnswer string, accept func(string) error) error {
	if defaultAnswer != "" {
		question += " [" + defaultAnswer + "]"
	}
	for {
		fmt.Fprint(out, question+": ")
		answer, err := in.ReadString('\n')
		if err != nil && !errors.Is(err, io.EOF) {
			return fmt.Errorf("standard input: %w", err)
		}
		if !utf8.ValidString(answer) || strings.ContainsRune(answer, 0) {
			return errors.New("the answers must be UTF-8 text; to read connection strings in another encoding, run: sluice init FILE")
		}
		invalid := accept(cmp.Or(strings.TrimSpace(strings.TrimLeft(answer, "\ufeff")), defaultAnswer))
		if invalid == nil {
			return nil
		}
		if err != nil { // the input has ended
			return fmt.Errorf("%s: %w; to skip the prompts, run: sluice init %s", question, invalid, shellWord("Server=sql1;Database=app1"))
		}
		fmt.Fprintf(out, "  %v\n", invalid)
	}
}
