package main

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"
)

// Time limits of the steps. They include compilation, and a driver's first build.
const (
	buildTimeout        = 20 * time.Minute
	verifyTimeout       = 20 * time.Minute
	oracleTimeout       = 2 * time.Hour
	transactionsTimeout = time.Hour
	tablesTimeout       = 20 * time.Minute
	blockedTimeout      = 30 * time.Minute
	suiteTimeout        = 45 * time.Minute
)

// runner runs the steps in order, and collects their results.
type runner struct {
	goCommand      string
	startTimeout   time.Duration
	suites         []string
	requiredSuites []string // these fail if they are skipped
	container      *container
	server         server
	report         report
	reportPath     string
}

type step struct {
	name string
	run  func(context.Context) result
}

// run runs every test for as long as SQL Server is running and ctx has not ended.
func (r *runner) run(ctx context.Context) {
	fmt.Printf("Image: %s\nDocker: %s\nCompose project: %s\n\n", r.report.Image, r.report.Docker, r.container.project)
	defer r.do(ctx, step{removeStep, r.remove})

	tests := []step{
		{"sluice verify", r.verifyAsAdmin},
		{"sluice verify as app", r.verifyAsApp},
		{"sluice verify with the AWS guide's grants", r.verifyAsBucket},
		{"Leak oracle", r.oracle},
		{"Whole transactions", r.transactions},
		{"Saved tables", r.savedTables},
		{"Blocked requests", r.blockedRequests},
	}
	for _, name := range r.suites {
		tests = append(tests, step{suitePrefix + name, func(ctx context.Context) result { return r.suite(ctx, name) }})
	}
	obstacle := ""
	if r.do(ctx, step{"Start SQL Server", r.start}) != passed {
		obstacle = "SQL Server did not start"
	}
	for _, test := range tests {
		if ctx.Err() != nil {
			obstacle = "the run was interrupted"
		}
		if obstacle != "" {
			r.report.Results = append(r.report.Results, result{Name: test.name, Status: notRun, Summary: obstacle})
			continue
		}
		r.do(ctx, test)
		if !r.stillRunning(ctx) {
			obstacle = "SQL Server stopped"
		}
	}
	r.report.Interrupted = ctx.Err() != nil
}

// do runs a step, and prints and records its result.
func (r *runner) do(ctx context.Context, s step) status {
	fmt.Printf("%s ... ", s.name)
	began := time.Now()
	res := s.run(ctx)
	res.Name, res.Took = s.name, time.Since(began)
	res.Untested = res.Untested || ctx.Err() != nil
	fmt.Printf("%s: %s\n", res.Status, redact(res.Summary, r.container.password))
	r.report.Results = append(r.report.Results, res)
	if err := r.writeReport(); err != nil { // the next step tries again
		fmt.Fprintln(os.Stderr, "sqlserver:", err)
	}
	return res.Status
}

// writeReport writes the results so far, so that they survive a run that is killed.
func (r *runner) writeReport() error {
	if err := os.WriteFile(r.reportPath, []byte(r.report.markdown(r.container.password)), 0o644); err != nil {
		return fmt.Errorf("cannot write the report: %w", err)
	}
	return nil
}

// stillRunning records a failure if the container has stopped. If Docker cannot report
// its state, the tests continue.
func (r *runner) stillRunning(ctx context.Context) bool {
	i, err := r.container.inspect(ctx)
	if err != nil || i.exitError() == nil {
		return true
	}
	r.do(ctx, step{"SQL Server keeps running", func(ctx context.Context) result { return r.serverFailure(ctx, i.exitError()) }})
	return false
}

func (r *runner) serverFailure(ctx context.Context, err error) result {
	res := failure(err)
	res.Untested = true
	res.attach("container log", r.container.log(ctx))
	return res
}

func (r *runner) start(ctx context.Context) result {
	if err := r.container.create(ctx); err != nil {
		return r.serverFailure(ctx, err)
	}
	ctx, cancel := withTimeout(ctx, r.startTimeout)
	defer cancel()
	var err error
	if r.report.ImageID, err = r.container.awaitHealthy(ctx); err != nil {
		return r.serverFailure(ctx, err)
	}
	address, err := r.container.address(ctx)
	if err != nil {
		return r.serverFailure(ctx, err)
	}
	r.server = server{address, r.container.password}
	if r.report.Server, err = r.server.setUp(ctx); err != nil {
		return r.serverFailure(ctx, err)
	}
	return result{Status: passed, Summary: "listening on " + address}
}

func (r *runner) remove(ctx context.Context) result {
	if err := r.container.remove(ctx); err != nil {
		return failure(err)
	}
	return result{Status: passed, Summary: "removed " + r.container.project + " with its volume and network"}
}

func (r *runner) verifyAsAdmin(ctx context.Context) result {
	return r.verify(ctx, true, r.server.connectionString("sa", testDatabase), "--scratch-database", testDatabase)
}

// verifyAsApp tests Sluice's queries with an application's permissions, which exclude DDL.
func (r *runner) verifyAsApp(ctx context.Context) result {
	return r.verify(ctx, false, r.server.connectionString("app", secondDatabase))
}

// verify runs sluice verify. If inspects is true, the step is inconclusive if the checks of inspection were skipped.
func (r *runner) verify(ctx context.Context, inspects bool, args ...string) result {
	dir, err := os.MkdirTemp("", "sluice-sqlserver-")
	if err != nil {
		return failure(err)
	}
	defer func() { _ = os.RemoveAll(dir) }()
	sluice := filepath.Join(dir, "sluice")
	build := command{args: []string{r.goCommand, "build", "-ldflags", "-X main.version=" + r.report.Sluice, "-o", sluice, "./cmd/node"}, timeout: buildTimeout}
	if _, err := build.output(ctx); err != nil {
		return failure(fmt.Errorf("cannot build sluice: %w", err))
	}
	var document bytes.Buffer
	var text excerpt
	err = command{
		// The timeout allows for a server under emulation.
		args:    append([]string{sluice, "verify", "--timeout", "1m", "--json"}, args...),
		env:     []string{"SQLCMDPASSWORD=" + r.server.password},
		timeout: verifyTimeout,
	}.run(ctx, &document, &text)
	return verifyResult(document.Bytes(), text.String(), err, inspects)
}

func (r *runner) oracle(ctx context.Context) result {
	return oracleResult(r.external(ctx, "oracle", oracleTimeout))
}

func (r *runner) transactions(ctx context.Context) result {
	return transactionsResult(r.external(ctx, "transactions", transactionsTimeout))
}

func (r *runner) savedTables(ctx context.Context) result {
	return savedTablesResult(r.external(ctx, "tables", tablesTimeout))
}

func (r *runner) blockedRequests(ctx context.Context) result {
	return blockedResult(r.external(ctx, "blocked", blockedTimeout))
}

func (r *runner) suite(ctx context.Context, name string) result {
	res := suiteResult(name, r.external(ctx, "drivers", suiteTimeout, "SUITES="+name))
	if res.Status == skipped && slices.Contains(r.requiredSuites, name) {
		res.Status = failed
		res.Untested = true
		res.Summary = "skipped, but listed in REQUIRED_SUITES: " + res.Summary
	}
	return res
}

// external runs one part of `make external`.
func (r *runner) external(ctx context.Context, part string, limit time.Duration, env ...string) *testRun {
	var run testRun
	run.err = command{
		args:    []string{"bash", "scripts/drivers/external.sh", part, "-json"},
		env:     append(env, "SLUICE_TEST_SERVER="+r.server.dsn(), "ALLOW_INCONCLUSIVE=1"),
		timeout: limit,
	}.run(ctx, &run, &run)
	return &run
}
