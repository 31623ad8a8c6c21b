package verify

import (
	"context"
	"fmt"
	"strings"

	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/platform/rds"
	"sluice.internal/sluice.git/tds"
)

// Reasons to skip a check or scenario of TDS 7.1.
const (
	skipTDS71Strict      = "TDS 7.1 cannot be used with Encrypt=strict"
	skipTDS71LoginFailed = "the TDS 7.1 login failed: %q"
)

// check tests one assumption on a new direct connection.
type check struct {
	id, title   string
	consequence string // reported on failure
	remedy      remedy
	asNode      bool // the connection works around server differences, as a node's connections do
	tds71       bool
	onlyWarns   bool     // no source confirms the assumption, so a server that differs gets a warning
	objects     []object // objects that the check needs in the scratch database
	run         func(*probe)
}

// probe is a client that records a check's outcome. The first outcome is final, so a check can be
// written as a straight sequence of steps.
type probe struct {
	*client
	status Status
	detail string
	// onlyHoldsConnection means that an inspection check has failed on the safe side.
	onlyHoldsConnection bool
	// The following fields are copied to the Result of a query check.
	millis        float64
	warning       string
	warningRemedy remedy
	// dial opens another connection, with the same login, to a database.
	dial func(database string) (*client, error)
	// dialInspector opens one like that of a bucket's login, which never uses TDS 7.1.
	dialInspector func() (*client, error)
}

func (p *probe) hasOutcome() bool { return p.status != "" || p.err != nil }

func (p *probe) decide(status Status, format string, args ...any) {
	if !p.hasOutcome() {
		p.status, p.detail = status, fmt.Sprintf(format, args...)
	}
}

// setup skips the check if the server rejected a statement that only prepares the check.
func (p *probe) setup(r response) response {
	if len(r.errors) > 0 {
		p.decide(Skipped, "the server rejected the setup with error %d: %q", r.errors[0].Number, r.errors[0].Text)
	}
	return r
}

// require fails the check unless ok.
func (p *probe) require(ok bool, format string, args ...any) {
	if !ok {
		p.decide(Failed, format, args...)
	}
}

// expect fails the check unless r has the wanted rows and errors.
func (p *probe) expect(what string, r response, want string) {
	p.require(r.String() == want, "%s: got %q, expected %q", what, r, want)
}

// change creates the session state that a check is about. The first argument is SQL that sets the
// state, and the second is a query that reads it. change returns the query's original result. If the
// result stays the same, the check could never fail, so change marks it as skipped.
func (p *probe) change(set, query string) (before string) {
	before = p.setup(p.batch(query)).String()
	p.setup(p.batch(set))
	if p.setup(p.batch(query)).String() == before {
		p.decide(Skipped, "the setup had no visible effect on this server")
	}
	return before
}

// passWithDetail passes the check, and records which of two supported behaviors the server has.
func (p *probe) passWithDetail(condition bool, ifTrue, ifFalse string) {
	if !condition {
		ifTrue = ifFalse
	}
	p.decide(Passed, "%s", ifTrue)
}

// execute runs the check. It returns an error only if the run cannot continue, as after a failed login.
func (c check) execute(ctx context.Context, s Server, o Options) (Result, error) {
	r := Result{ID: c.id, Title: c.title, Consequence: c.consequence, remedy: c.remedy}
	err := withObjects(ctx, s, o, c.objects, func(s Server) (err error) {
		r, err = c.probe(ctx, s, o, r)
		return err
	})
	return r.orSkipped(err)
}

// probe runs the check on a new connection and completes r.
func (c check) probe(ctx context.Context, s Server, o Options, r Result) (Result, error) {
	version := tds.V74
	if c.tds71 {
		if version = tds.V71; s.TLS.Mode == configs.BackendTLSStrict {
			return r.with(Skipped, skipTDS71Strict), nil
		}
	}
	conn, err := dialAs(ctx, s, version, o.Timeout, c.asNode)
	switch {
	case err != nil && c.tds71:
		r.needsRetry = transient(err)
		return r.with(Skipped, fmt.Sprintf(skipTDS71LoginFailed, err)), nil
	case err != nil:
		return r, err
	}
	defer conn.close()
	p := probe{client: conn, dial: func(database string) (*client, error) {
		other := s
		other.Database = database
		return dial(ctx, other, version, o.Timeout)
	}}
	p.dialInspector = func() (*client, error) { return dial(ctx, s, tds.V74, o.Timeout) }
	c.run(&p)
	p.decide(Passed, "")
	if p.status == "" {
		return r.incomplete("the check", p.err), nil
	}
	r.Millis = p.millis
	if p.onlyHoldsConnection {
		r.Consequence = riskOfHeldConnection
		r.remedy = limitedInspection
	}
	if c.onlyWarns && p.status == Failed {
		p.status = Passed
		p.warning = c.consequence
		p.warningRemedy = c.remedy
	}
	if p.status == Passed {
		if p.warningRemedy == grantDefinitions && (rds.IsEndpoint(s.Host) || p.batch(rds.Query).String() == "1") {
			p.warningRemedy = grantDefinitionsOnRDS
		}
		r.Warning = strings.TrimSpace(p.warning)
		r.remedy, r.Remedy = p.warningRemedy, p.warningRemedy.text
	}
	return r.with(p.status, p.detail), nil
}
