package command

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"sluice.internal/sluice.git/admin/telemetry"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
)

type sandboxOptions struct {
	listen, user, password, encryption, product, logLevel string
	databases                                             []string
	maxConnections                                        int
	loginDelay                                            time.Duration
	faultKind                                             string
	fault                                                 sandbox.Fault
}

func sandboxCommand() *cobra.Command {
	var o sandboxOptions
	c := &cobra.Command{
		Use:   "sandbox",
		Short: "Run the SQL Server emulator without a node",
		Long: `Run the embedded SQL Server emulator without a node, for tests. The emulator
keeps no data after it stops.`,
		Args: warnOfArguments,
		RunE: func(c *cobra.Command, _ []string) error {
			return runSandbox(c.Context(), o, c.OutOrStdout(), c.ErrOrStderr())
		},
	}
	fs := c.Flags()
	fs.StringVar(&o.listen, "listen", "127.0.0.1:14331", "`host:port` to listen on")
	fs.IntVar(&o.maxConnections, "max-connections", 0, "maximum number of concurrent sessions (0: unlimited)")
	fs.DurationVar(&o.loginDelay, "login-delay", 0, "delay added to each login")
	fs.StringVar(&o.user, "user", demoUser, "login name")
	fs.StringVar(&o.password, "password", demoPassword, "password of the login")
	fs.StringSliceVar(&o.databases, "databases", []string{"app1", "app2"}, "databases to create in addition to master and tempdb")
	fs.StringVar(&o.encryption, "encryption", "on", "encryption `mode`: off, on or required")
	fs.StringVar(&o.product, "product", "2022", "`server` to emulate: 2022, 2025 or azure (Azure SQL Database)")
	fs.StringVar(&o.faultKind, "fault", "", "fault to inject: refuse-connect, stall-login, stall-response, cut-mid-row, late-answer, garbage, garbage-tokens, die-mid-row, reject-reset, close-on-reset or drop-attention")
	fs.IntVar(&o.fault.Connections, "fault-connections", 0, "number of connections that the fault affects (0: all)")
	fs.IntVar(&o.fault.Bytes, "fault-bytes", 100, "for cut-mid-row: number of bytes sent before the connection is closed")
	fs.DurationVar(&o.fault.Delay, "fault-delay", 0, "for late-answer: delay of the response")
	fs.StringVar(&o.logLevel, "log", "warn", logLevelUsage)
	return c
}

// runSandbox runs the emulator until ctx is canceled.
func runSandbox(ctx context.Context, o sandboxOptions, out, errs io.Writer) error {
	raiseFileLimit()
	enc, err := sandbox.ParseEncryption(o.encryption)
	if err != nil {
		return err
	}
	product, err := sandbox.ParseProduct(o.product)
	if err != nil {
		return err
	}
	log := telemetry.NewLogger(errs, configs.Log{Level: o.logLevel})
	s, err := sandbox.Start(sandbox.Options{
		Addr: o.listen, MaxConnections: o.maxConnections, LoginDelay: o.loginDelay, Databases: o.databases, Encryption: enc, Logger: log.Logger,
		Logins: map[string]sandbox.Login{o.user: {Password: o.password}}, Product: product,
		ServerName: `SANDBOX\P` + strconv.Itoa(os.Getpid()), // like real servers, each sandbox needs a unique name
	})
	if err != nil {
		return err
	}
	if o.faultKind != "" {
		if o.fault.Kind, err = sandbox.ParseFaultKind(o.faultKind); err != nil {
			_ = s.Close()
			return err
		}
		s.SetFault(o.fault)
	}
	addr := s.Addr().(*net.TCPAddr)
	database := "master"
	if len(o.databases) > 0 {
		database = o.databases[0]
	}
	fmt.Fprintf(out, "READY host=%s port=%d user=%s password=%s database=%s\n", addr.IP, addr.Port, o.user, o.password, database)
	fmt.Fprintf(out, "databases: %s\n", strings.Join(o.databases, ", "))
	<-ctx.Done()
	st := s.Stats()
	fmt.Fprintf(out, "sessions=%d peak=%d logins=%d refused=%d\n", st.Sessions, st.PeakSessions, st.TotalLogins, st.Refused)
	return s.Close()
}
