package command

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"sluice.internal/sluice.git/cmd/node/cli/terminal"
	"sluice.internal/sluice.git/cmd/node/cli/verify"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/plural"
)

// errChecksFailed gives exit status 2, which scripts can distinguish from a run that could not be completed.
var errChecksFailed = errors.New("the server failed verification")

type verifyOptions struct {
	json, verbose, allowSHA1, allowRSA bool
	line                               int
	scratchDatabase, spn, bucket       string
	kerberos                           configs.Kerberos
	timeout                            time.Duration
}

func verifyCommand() *cobra.Command {
	var o verifyOptions
	c := &cobra.Command{
		Use:   "verify CONNECTION-STRING | FILE | --bucket ID",
		Short: "Test whether a SQL Server behaves as pooling requires",
		Long: `Test the server behavior that pooling relies on, and every kind of query that
Sluice sends. Compare multi-client scenarios run directly and through a
temporary node. Then print the safe pooling modes, their cost, and settings.

The command needs an ordinary SQL login, or Integrated Security=true and
--keytab. It opens at most three connections at a time. If a SQL login has no
password in the connection string, the environment variable SQLCMDPASSWORD is
used.

By default it creates only temporary objects. With --scratch-database it also
tests procedures, triggers and IDENTITY_INSERT. It creates objects named
sluice_verify_* in that database and drops them again. Two of these checks can
write to the server's error log.

The exit status is 0 if no check failed, 2 if a check failed, and 1 if the
checks could not be run or were inconclusive.`,
		Example: `  sluice verify 'Server=sql1,1433;Database=app1;User Id=app'
  sluice verify --json --bucket bucket-001`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) > 1 || (len(args) == 0) == (o.bucket == "") { // the error omits the arguments, which can contain the password
				return errors.New("verify takes one connection string, in quotation marks, or a file, or --bucket; see sluice verify --help")
			}
			return nil
		},
		RunE: func(c *cobra.Command, args []string) error {
			server, err := o.server(c, args)
			if err != nil {
				return err
			}
			return runVerify(c.Context(), server, o, c.OutOrStdout(), c.ErrOrStderr())
		},
	}
	c.SetFlagErrorFunc(func(c *cobra.Command, err error) error {
		// pflag's error would reveal a password given in sqlcmd's style, -Ppassword.
		if strings.Contains(err.Error(), "shorthand") {
			return errors.New("verify takes the server and login as a connection string; see sluice verify --help")
		}
		return suggestFlag(c, err)
	})
	fs := c.Flags()
	fs.StringVar(&o.bucket, "bucket", "", "use the server and login of the bucket with this `id`")
	fs.IntVar(&o.line, "line", 0, "line `number` of the connection string, if FILE has several")
	addFileFlags(c)
	inSection(fs, connectionSection, "line", "dir", "config", "buckets")
	fs.BoolVar(&o.json, "json", false, "print the report as JSON, and progress to standard error")
	fs.BoolVar(&o.verbose, "verbose", false, "list every check, and the duration of every kind of query")
	fs.StringVar(&o.scratchDatabase, "scratch-database", "", "also run the checks that create permanent objects, in this existing `database`")
	fs.DurationVar(&o.timeout, "timeout", 10*time.Second, "maximum time to wait for each response")
	fs.BoolVar(&o.allowSHA1, "allow-sha1", false, "accept a server that signs with SHA-1, like backend_tls.allow_sha1")
	fs.BoolVar(&o.allowRSA, "allow-rsa-key-exchange", false, "accept a server that supports only RSA key exchange")
	fs.StringVar(&o.kerberos.KeytabFile, "keytab", "", "also test Kerberos with this keytab `file`, like kerberos.keytab_file")
	fs.StringVar(&o.kerberos.Principal, "principal", "", "`name` of the account, if the keytab has several")
	fs.StringSliceVar(&o.kerberos.KDCs, "kdc", nil, "`address` of a domain controller, instead of those in DNS")
	fs.StringVar(&o.spn, "spn", "", "also test delegation, and Sluice's own `SPN`, such as MSSQLSvc/sluice.example.com:1433")
	inSection(fs, "Kerberos", "principal", "kdc", "spn")
	return c
}

// completeLogin adds the keytab and the password, which the connection string does not have to contain.
func (o verifyOptions) completeLogin(s *verify.Server) (err error) {
	switch {
	case o.spn != "" && s.Port == 0:
		return errors.New(`--spn requires the server's port: write HOST,PORT instead of HOST\INSTANCE`)
	case o.kerberos.KeytabFile != "":
		if s.Kerberos, err = verify.NewKerberos(o.kerberos, o.spn); err != nil || s.User == "" {
			return err
		}
	case s.User == "" || o.spn != "" || o.kerberos.Principal != "" || len(o.kerberos.KDCs) > 0:
		return errors.New("--keytab is required with Integrated Security, --spn, --principal or --kdc")
	}
	if s.Password == "" {
		s.Password = configs.Secret(os.Getenv("SQLCMDPASSWORD"))
	}
	if s.Password == "" {
		return errors.New("no password: add Password to the connection string, or set SQLCMDPASSWORD")
	}
	return nil
}

func runVerify(ctx context.Context, server verify.Server, o verifyOptions, out, errs io.Writer) error {
	if o.timeout <= 0 {
		return errors.New("--timeout must be greater than 0")
	}
	if err := o.completeLogin(&server); err != nil {
		return err
	}
	server.TLS.AllowSHA1, server.TLS.AllowRSAKeyExchange = server.TLS.AllowSHA1 || o.allowSHA1, server.TLS.AllowRSAKeyExchange || o.allowRSA
	progress := out
	if o.json {
		progress = errs
	}
	address := server.Host
	if server.Port != 0 {
		address += fmt.Sprint(", port ", server.Port)
	}
	fmt.Fprintf(progress, "Verifying %s (backend_tls.mode: %s)\n", address, server.TLS.Mode)
	printer := verify.Printer{Out: progress, Screen: terminal.Detect(progress), Verbose: o.verbose}
	onResult, stop := printer.Start()
	report, err := verify.Run(ctx, server, verify.Options{
		Timeout: o.timeout, Version: programVersion(), ScratchDatabase: o.scratchDatabase,
		RetryPause: time.Second, Progress: onResult,
	})
	stop()
	printer.Summary(report)
	if o.json {
		encoder := json.NewEncoder(out)
		encoder.SetIndent("", "  ")
		err = errors.Join(err, encoder.Encode(report))
	}
	switch {
	case err != nil:
		return err
	case report.Failed > 0:
		return errChecksFailed
	case report.Inconclusive > 0:
		return fmt.Errorf("the run is incomplete: %s met transient failures in every attempt", plural.Count(report.Inconclusive, "check"))
	}
	return nil
}
