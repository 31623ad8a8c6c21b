package command

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"sluice.internal/sluice.git/auth/keytabs"
	"sluice.internal/sluice.git/cluster/fleet"
	"sluice.internal/sluice.git/cmd/node/cli/adminclient"
	"sluice.internal/sluice.git/cmd/node/node"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/plural"
	"sluice.internal/sluice.git/routing"
	"sluice.internal/sluice.git/routing/directory"
	"sluice.internal/sluice.git/routing/rules"
)

func checkCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "check",
		Short: "Validate the configuration",
		Long: `Read the configuration as serve does. Print errors first, then warnings, then
the settings that differ from the defaults, with secrets masked. Without
--config and --buckets, check reads the files in ` + packageDir + byPlatform(". ", ".\n") + `It also reads
sluice.env beside the first file, as the service does.`,
		Example: `  sluice check --config proxy.yaml --buckets buckets.yaml
  sluice check --connect`,
	}
	connect := c.Flags().Bool("connect", false, "also test the connection to each SQL Server instance, the permissions in Redis, Kerberos, and whether the running node can reload")
	verbose := c.Flags().Bool("verbose", false, "print repeated messages, every bucket, and all effective settings")
	addConfigFlags(c)
	c.RunE = func(c *cobra.Command, _ []string) error {
		var src configs.Sources
		cfg, _, err := loadFrom(c, strict, &src)
		if err != nil {
			return err
		}
		if *connect && cfg.Proxy.HealthCheckPort != 0 {
			cfg.Warnings = append(cfg.Warnings, askRunningNode(c.Context(), src, cfg)...)
		}
		return check(c.Context(), cfg, *connect, *verbose, c.OutOrStdout())
	}
	return c
}

// askRunningNode asks the running node whether a reload would succeed, and whether clients use a bucket's login.
// It returns nothing if no node answers. A refusal is not an error, because a restarted node may have
// another version and environment, and accept the files.
func askRunningNode(ctx context.Context, src configs.Sources, cfg *configs.Config) (warnings []string) {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	src.EnvFile = adminclient.EnvFile(src.Files)
	client, err := adminclient.New(adminclient.Options{Sources: src, Chosen: true})
	if err != nil {
		return nil
	}
	_, err = client.Debug(ctx, http.MethodPost, "/debug/check", nil, "")
	if why, refused := adminclient.HasStatus(err, http.StatusUnprocessableEntity); refused {
		warnings = append(warnings, fmt.Sprintf("the node that runs at %s would fail to reload its files, and may fail to restart: %s", client.Address(), why))
	}
	return append(warnings, sharedLoginWarnings(ctx, client, cfg)...)
}

// check prints the findings on a valid configuration, and optionally tests its connections.
func check(ctx context.Context, cfg *configs.Config, connect, verbose bool, out io.Writer) error {
	if err := directory.CheckSettings(cfg.Directory); err != nil {
		return err
	}
	accounts, err := keytabs.Load(cfg, nil)
	if err != nil {
		return err
	}
	router := rules.NewRouter(cfg)
	f := findings{warnings: slices.Concat(routing.AliasFallbacks(router), cfg.Warnings, routing.DeadRoutes(router), accounts.Warnings(), node.CertificateWarnings(cfg))}
	f.passed = reserveNotes(cfg)
	failure := f.checkDirectory(ctx, router, connect, verbose)
	isUpgradeStep := connect && errors.Is(failure, configs.ErrEncoding) // one run should list all such steps
	if failure != nil && cfg.Directory.File != "" && !isUpgradeStep {
		return failure
	}
	if failure != nil {
		f.errors = append(f.errors, failure.Error())
	}
	if connect {
		failure = errors.Join(failure, f.checkRedis(ctx, cfg), f.checkKerberos(ctx, cfg, accounts), f.checkServers(ctx, cfg, accounts, verbose))
	} else {
		for _, b := range cfg.EffectiveBuckets() {
			f.warnings = append(f.warnings, platformWarnings(cfg, b, node.Trial{}, nil)...)
		}
	}
	_, err = io.WriteString(out, f.text(cfg, verbose))
	return errors.Join(failure, err)
}

// checkDirectory reads the tenant directory. A directory query runs only if connect is set.
func (f *findings) checkDirectory(ctx context.Context, router *rules.Router, connect, verbose bool) error {
	cfg := router.Config()
	source := directory.Describe(cfg.Directory)
	switch {
	case !cfg.Directory.Enabled():
		return nil
	case cfg.Directory.File == "" && !connect:
		f.passed = append(f.passed, source+": not run without --connect")
		return nil
	}
	m, err := directory.Preview(ctx, cfg)
	if err != nil {
		return err
	}
	if w := m.MissingWarning(m.Missing()); w != "" {
		f.warnings = append(f.warnings, source+": "+w)
	}
	for _, w := range slices.Concat(m.Warnings, routing.DeadEntries(router, m)) {
		f.warnings = append(f.warnings, source+": "+w)
	}
	f.passed = append(f.passed, source+": "+plural.Count(m.Len(), "name"), "directory: "+m.Columns, "directory: sample: "+m.Sample(),
		"directory: names per bucket: "+countsPerBucket(m, cfg.Buckets, verbose))
	return nil
}

func countsPerBucket(m *directory.Mapping, buckets []configs.Bucket, verbose bool) string {
	var counts []string
	for i, b := range buckets {
		if i == maxLines && !verbose {
			counts = append(counts, fmt.Sprintf("and %d more with --verbose", len(buckets)-i))
			break
		}
		counts = append(counts, fmt.Sprintf("%s %d", b.ID, m.Count(b.ID)))
	}
	return strings.Join(counts, ", ")
}

func (f *findings) checkRedis(ctx context.Context, cfg *configs.Config) error {
	var out strings.Builder
	err := fleet.Check(ctx, cfg, &out)
	for line := range strings.Lines(out.String()) {
		if text, ok := strings.CutPrefix(strings.TrimSpace(line), "warning: "); ok {
			f.warnings = append(f.warnings, text)
		} else {
			f.passed = append(f.passed, text)
		}
	}
	if err != nil {
		f.errors = append(f.errors, err.Error())
	}
	return err
}

// concurrentTests is how many servers are tested at a time. One that does not respond takes its
// whole connection_timeout.
const concurrentTests = 32

// checkServers tests the connection to each bucket's server.
func (f *findings) checkServers(ctx context.Context, cfg *configs.Config, accounts *keytabs.Set, verbose bool) error {
	buckets := cfg.EffectiveBuckets()
	tried, errs := make([]node.Trial, len(buckets)), make([]error, len(buckets))
	var all sync.WaitGroup
	running := make(chan struct{}, concurrentTests)
	for i, b := range buckets {
		running <- struct{}{}
		all.Go(func() {
			defer func() { <-running }()
			tried[i], errs[i] = node.TryServer(ctx, cfg, b, accounts.Bucket(b))
			if err := errors.Join(tried[i].Unreachable...); errs[i] == nil && node.RejectsCertificate(err) {
				errs[i] = err // a failover host's certificate fails an upgrade too
			}
		})
	}
	all.Wait()
	f.warnings = append(forcedEncryptionWarnings(cfg.TLS, buckets, tried, verbose), f.warnings...) // first, so that it is never abridged
	if steps := certificateSteps(buckets, errs); steps != "" {
		f.errors = append(f.errors, steps)
	}
	var passed []string
	logins := 0
	for i, b := range buckets {
		b.Username = accounts.LoginName(b)
		f.warnings = append(f.warnings, platformWarnings(cfg, b, tried[i], errs[i])...)
		f.warnings = append(f.warnings, unreadableWarnings(cfg, b, tried[i], verbose)...)
		result := "connected; the login was not tested, nor the reset, because the bucket has no username and password"
		switch {
		case errs[i] != nil:
			f.errors = append(f.errors, fmt.Sprintf("bucket %s: %s: %v", b.ID, b.Addr(), errs[i]))
			continue
		case tried[i].LoggedIn:
			logins++
			if result = "logged in as " + b.Username; len(b.Databases) > node.MaxTriedDatabases {
				result += fmt.Sprintf(" to the first %d of %d databases", node.MaxTriedDatabases, len(b.Databases))
			}
		}
		if warning := tried[i].Expiry.Warning(time.Now()); warning != "" {
			f.warnings = append(f.warnings, "bucket "+b.ID+": "+warning)
		}
		if why := tried[i].ResetFailure; why != "" {
			f.warnings = append(f.warnings, fmt.Sprintf("bucket %s: the reset check failed, so connections are not shared between clients: %s; run sluice verify", b.ID, why))
		}
		for _, err := range tried[i].Unreachable {
			f.warnings = append(f.warnings, fmt.Sprintf("bucket %s: a server is unreachable, so a failover to it would fail: %v", b.ID, err))
		}
		passed = append(passed, fmt.Sprintf("bucket %s: ok: %s: %s", b.ID, tried[i].Address, result))
	}
	f.warnings = append(f.warnings, node.SameServers(buckets, tried)...)
	failed := len(buckets) - len(passed)
	if len(passed) > maxListedBuckets && !verbose {
		passed = []string{fmt.Sprintf("buckets: ok: connected to %d of %d servers, and logged in to the %d that have a username", len(passed), len(buckets), logins)}
	}
	f.passed = append(f.passed, passed...)
	if failed > 0 {
		return fmt.Errorf("the connection test failed for %d of %s", failed, plural.Count(len(buckets), "bucket"))
	}
	return nil
}
