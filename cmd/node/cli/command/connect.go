package command

import (
	"context"
	"errors"
	"io/fs"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"sluice.internal/sluice.git/cmd/node/cli/adminclient"
	"sluice.internal/sluice.git/cmd/node/cli/admincmd"
	"sluice.internal/sluice.git/configs"
)

// connectionSection is the heading of the less common flags that locate a node.
const connectionSection = "Connection"

// connection holds the flags of the commands that call a running node.
type connection struct {
	adminclient.Options
	dir, passwordFile string
	timeout           time.Duration
}

// addLocationFlags adds the flags that locate a node.
func addLocationFlags(c *cobra.Command, timeout time.Duration) *connection {
	n, f := &connection{}, c.Flags()
	f.StringVar(&n.Address, "address", "", "the node's HTTP `host:port`, or a URL (default: from the configuration, or "+adminclient.DefaultAddress+")")
	f.StringVar(&n.dir, "dir", "", "configuration `directory` (default "+packageDir+")")
	f.StringArray("config", nil, "the node's settings `file`, instead of --dir")
	f.StringArray("buckets", nil, "the node's buckets `file`, instead of --dir")
	f.DurationVar(&n.timeout, "timeout", timeout, "maximum time to wait for the node")
	inSection(f, connectionSection, "config", "buckets", "timeout")
	return n
}

// addConnectionFlags adds the flags that locate a node, and the flags for credentials.
func addConnectionFlags(c *cobra.Command, timeout time.Duration) *connection {
	n, f := addLocationFlags(c, timeout), c.Flags()
	f.StringVar(&n.TokenFile, "token-file", "", "`file` that contains the node's admin.token (default: "+adminclient.TokenVariable+", or the token in the configuration)")
	f.StringVar(&n.User, "user", "", "log in with this `name` from admin.users instead of a token")
	f.StringVar(&n.passwordFile, "password-file", "", "`file` that contains the password of --user (default: prompt)")
	inSection(f, connectionSection, "token-file", "user", "password-file")
	return n
}

func inSection(flags *pflag.FlagSet, title string, names ...string) {
	for _, name := range names {
		flags.Lookup(name).Annotations = map[string][]string{sectionAnnotation: {title}}
	}
}

// client finds the node and the credentials.
func (n *connection) client(c *cobra.Command) (*adminclient.Client, error) {
	files, err := filesInDir(c, n.dir)
	if err != nil {
		return nil, err
	}
	files = append(files, namedFiles(c)...)
	n.Chosen = len(files) > 0
	if !n.Chosen {
		files = adminclient.ConfigFilesIn(packageDir)
	}
	n.Sources = configs.Sources{Files: files, EnvFile: adminclient.EnvFile(files)}
	if err := n.readPassword(c); err != nil {
		return nil, err
	}
	if len(files) > 0 && len(namedFiles(c)) == 0 {
		if n.TokenFile != "" && onWindows {
			if n.TokenFile, err = filepath.Abs(n.TokenFile); err != nil {
				return nil, err
			}
		}
		// A permission error is ignored here: the client later explains which other credentials it accepts.
		if leave, err := enterDir(filepath.Dir(files[0])); err == nil {
			defer leave()
		} else if !errors.Is(err, fs.ErrPermission) {
			return nil, err
		}
	}
	return adminclient.New(n.Options)
}

func (n *connection) readPassword(c *cobra.Command) (err error) {
	switch {
	case n.User == "" && n.passwordFile != "":
		return errors.New("--password-file requires --user")
	case n.User == "":
		return nil
	case n.TokenFile != "":
		return errors.New("--user cannot be used together with --token-file")
	case n.passwordFile != "":
		n.Password, err = adminclient.ReadSecret(n.passwordFile)
		return err
	}
	prompt := admincmd.NewPrompt(c.InOrStdin(), c.ErrOrStderr(), "")
	if prompt == nil {
		return errors.New("--user requires --password-file, because standard input is not a terminal")
	}
	password, err := prompt.Password(c.Context(), "Password of "+n.User+": ")
	n.Password = configs.Secret(password)
	return err
}

// run returns a command's RunE that finds the node, and calls f within --timeout.
func (n *connection) run(f func(context.Context, *adminclient.Client) error) func(*cobra.Command, []string) error {
	return func(c *cobra.Command, _ []string) error {
		client, err := n.client(c)
		if err != nil {
			return err
		}
		ctx, cancel := context.WithTimeout(c.Context(), n.timeout)
		defer cancel()
		return f(ctx, client)
	}
}
