// Package verify tests a SQL Server for the behavior that pooling relies on. Checks test
// single assumptions, and each kind of query that a node sends, on direct connections.
// Scenarios run several clients directly and through a temporary node, and compare the
// responses. Both create permanent objects only in a scratch database, if one is named.
// Finally, a run measures what resets and catalog queries cost on the server.
package verify

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/tds"
)

// Options control a run.
type Options struct {
	Timeout    time.Duration // timeout for each request
	RetryPause time.Duration // the delay before the first retry after a transient failure
	Version    string        // Sluice's version
	// ScratchDatabase is where permanent objects may be created. Without it, the checks
	// and scenarios that need them are skipped.
	ScratchDatabase string
	// Progress is called with each result, its 1-based position, and the number of checks.
	Progress func(r Result, n, total int)

	skipResetCheck bool // turns off pool.reset_check in the temporary node
}

// Run runs all checks and scenarios. If the server rejects a direct login, Run stops, because repeated
// attempts could lock the account. (The first login may try a second spelling of the password; see
// Server.literalPassword.) After an error, the report has the results so far.
func Run(ctx context.Context, s Server, o Options) (Report, error) {
	report := Report{Sluice: o.Version, Results: []Result{}}
	err := run(ctx, s, o, &report)
	if leftover := new(leftoverError); ctx.Err() != nil && !errors.As(err, &leftover) {
		err = errors.New("interrupted")
	}
	if err != nil {
		report.Error = s.redact(err.Error())
		return report, errors.New(report.Error)
	}
	return report, nil
}

// maxInconclusive is how many checks in a row may be inconclusive before a run gives up on the server.
const maxInconclusive = 5

func run(ctx context.Context, s Server, o Options, report *Report) error {
	ack, err := logIn(ctx, s, o)
	if errors.As(err, new(*backend.LoginError)) && s.literalPassword != "" {
		first := err
		s.Password = s.literalPassword
		if ack, err = logIn(ctx, s, o); err != nil {
			err = first
		}
	}
	if err != nil {
		return fmt.Errorf("cannot log in: %w", err)
	}
	v := ack.ProgVersion
	report.Server = fmt.Sprintf("%d.%d.%d", v[0], v[1], int(v[2])<<8|int(v[3]))
	if o.ScratchDatabase != "" {
		if _, err := logIn(ctx, s.scratch(o), o); err != nil {
			return fmt.Errorf("cannot log in to the scratch database: %w", err)
		}
	}

	checks, scenarios := allChecks(), scenarios()
	total, inconclusive := len(s.kerberosChecks())+len(checks)+len(modes())*len(scenarios), 0
	record := func(execute func() (Result, error)) error {
		r, err := o.runWithRetries(ctx, execute)
		if err := cmp.Or(err, ctx.Err()); err != nil {
			return fmt.Errorf("%s: %w", r.ID, err)
		}
		r.Detail = s.redact(r.Detail)
		report.add(r)
		o.Progress(r, len(report.Results), total)
		if inconclusive++; r.Status != Inconclusive {
			inconclusive = 0
		}
		if inconclusive == maxInconclusive {
			return fmt.Errorf("%d checks in a row were inconclusive; run the command again when the server is available", inconclusive)
		}
		return nil
	}
	for _, c := range s.kerberosChecks() {
		if err := record(func() (Result, error) { return c.execute(ctx, o) }); err != nil {
			return err
		}
	}
	for _, c := range checks {
		if err := record(func() (Result, error) { return c.execute(ctx, s, o) }); err != nil {
			return err
		}
	}
	unshared := slices.ContainsFunc(report.Results, func(r Result) bool { return r.ID == resetCheckID && r.Status == Failed })
	if unshared {
		total++
	}
	direct := make([]transcript, len(scenarios))
	for i, sc := range scenarios {
		if direct[i], err = sc.playDirectly(ctx, s, o); err != nil {
			return fmt.Errorf("scenario %s: %w", sc.id, err)
		}
		for _, mode := range modes() {
			if err := record(func() (Result, error) { return sc.compare(ctx, s, o, mode, direct[i]) }); err != nil {
				return err
			}
		}
	}
	if unshared {
		if err := record(func() (Result, error) { return compareWithoutResetCheck(ctx, s, o, scenarios, direct) }); err != nil {
			return err
		}
	}
	// The cost is only information, so a failure to measure it does not change the verdict.
	if report.Cost, err = measureCost(ctx, s, o); ctx.Err() != nil {
		return ctx.Err()
	} else if err != nil {
		report.CostError = s.redact(err.Error())
	}
	report.Verdict = verdictOn(report.Results)
	return nil
}

// logIn tests a login. An address that accepts no connection is not retried: it is probably wrong.
func logIn(ctx context.Context, s Server, o Options) (ack tds.LoginAck, err error) {
	o.retry(ctx, func() bool {
		var c *client
		if c, err = dial(ctx, s, tds.V74, o.Timeout); err == nil {
			ack = c.conn.Answer.Ack
			c.close()
		}
		e, ok := errors.AsType[*backend.DialError](err)
		return transient(err) && (!ok || e.Stage != backend.StageConnect)
	})
	return ack, err
}

func modes() []configs.PoolingMode {
	return []configs.PoolingMode{configs.PoolingSession, configs.PoolingTransaction}
}

func allChecks() []check {
	return slices.Concat(behaviorChecks(), queryChecks())
}

func behaviorChecks() []check {
	return slices.Concat(resetChecks(), requestChecks(), []check{lastValuesCheck(), commentCheck(), otherTablesCheck()}, readTransactionChecks(), tds71Checks(), inspectionChecks(), []check{blockerCheck()}, scratchChecks())
}
