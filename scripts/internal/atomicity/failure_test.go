package atomicity

import (
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// The failed queries of the node that can cost a program in a transaction its connection.
const (
	failureWithRollback = "a failed query that has rolled back"
	unansweredTranCount = "no @@TRANCOUNT until queue_timeout"
	failedAbort         = "a failed rollback under XACT_ABORT"
	failedImplicitBegin = "a failed BEGIN of a released implicit transaction"
)

var (
	implicitBegin = regexp.MustCompile(`^(BEGIN TRANSACTION IF @@TRANCOUNT > 1|IF @@OPTIONS & 2 = 0 BEGIN)`)
	namedRollback = regexp.MustCompile(`ROLLBACK TRANSACTION \w`)
)

// A queryFailure is a query of the node that the relay has failed.
type queryFailure struct {
	text       string
	rolledBack bool // the failure has also rolled back any transaction
}

// unresolvedFailures returns the failures that the program is not yet known to have survived, oldest first.
func (r *relay) unresolvedFailures() []queryFailure {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.failures)
}

// resolveFailures forgets the n oldest failures.
func (r *relay) resolveFailures(n int) { r.locked(func() { r.failures = r.failures[n:] }) }

// forgetFailures discards the failures of the previous program.
func (r *relay) forgetFailures() {
	r.failedQueries.Store(0)
	r.locked(func() { r.failures = nil })
}

// noteTransaction records whether the program may have a transaction after a request, as far as the protocol shows.
func (p *program) noteTransaction(q request, r result) {
	m := p.mode
	switch {
	case m.commit.send == nil, r.succeeded() && q.name == reset.name:
		p.inTransaction = false
	case namedRollback.MatchString(q.name) && !p.client.Version.AtLeast(tds.V72): // the response is the same for a savepoint
		p.inTransaction = true
	case r.succeeded() && (q.name == m.commit.name || q.name == m.rollback.name):
		p.inTransaction = strings.Contains(q.name, "BEGIN")
	case m.implicit && (q.name == m.off.name || q.name == m.on.name): // the option alone begins nothing
	default:
		p.inTransaction = true
	}
}

// justifyingFailure returns the kind of an unresolved failure that justifies a disconnect at a request that has waited
// for the given time, or "". A program must survive any other failure.
func (p *program) justifyingFailure(waited time.Duration) string {
	if !p.inTransaction {
		return ""
	}
	announcesRollbacks := p.client.Version.AtLeast(tds.V72)
	for _, f := range p.relay.unresolvedFailures() {
		switch {
		case f.rolledBack:
			return failureWithRollback
		case tranCountQuery.MatchString(f.text) && waited >= queueTimeout && !announcesRollbacks:
			return unansweredTranCount
		case f.text == nodeRollback && p.xactAbort: // the node closes the server connection, which may have a cursor or another pin
			return failedAbort
		case implicitBegin.MatchString(f.text): // @@TRANCOUNT may be 2, so the node closes that connection too
			return failedImplicitBegin
		}
	}
	return ""
}

func TestOnlySomeFailuresJustifyADisconnect(t *testing.T) {
	const tranCount, identity = "SELECT @@TRANCOUNT", "SELECT @@IDENTITY"
	for name, tt := range map[string]struct {
		failure                      queryFailure
		version                      tds.Version
		waited                       time.Duration
		committed, xactAbort, served bool
		want                         string
	}{
		"with a rollback":             {failure: queryFailure{identity, true}, want: failureWithRollback},
		"without a rollback":          {failure: queryFailure{identity, false}, waited: queueTimeout},
		"with nothing to roll back":   {failure: queryFailure{identity, true}, committed: true},
		"before a successful request": {failure: queryFailure{identity, true}, served: true},
		"no count in time":            {failure: queryFailure{tranCount, false}, version: tds.V71, waited: queueTimeout, want: unansweredTranCount},
		"no count yet":                {failure: queryFailure{tranCount, false}, version: tds.V71},
		"no count after a commit":     {failure: queryFailure{tranCount, false}, version: tds.V71, waited: queueTimeout, committed: true},
		"no count in TDS 7.4":         {failure: queryFailure{tranCount, false}, version: tds.V74, waited: queueTimeout},
		"a rollback for a cancel":     {failure: queryFailure{nodeRollback, false}, xactAbort: true, want: failedAbort},
		"an implicit BEGIN":           {failure: queryFailure{"BEGIN TRANSACTION IF @@TRANCOUNT > 1 COMMIT TRANSACTION", false}, want: failedImplicitBegin},
		"another BEGIN":               {failure: queryFailure{"BEGIN TRANSACTION", false}},
		"another rollback":            {failure: queryFailure{nodeRollback, false}},
		"a release":                   {failure: queryFailure{releaseMark + nodeRollback, false}, xactAbort: true},
	} {
		p := &program{
			site: &site{relay: &relay{failures: []queryFailure{tt.failure}}}, client: &tdstest.Client{Version: tt.version},
			mode: mode{commit: guardedCommit}, xactAbort: tt.xactAbort,
		}
		write := batch("INSERT rates VALUES (2)")
		p.noteTransaction(write, result{})
		if tt.committed {
			p.noteTransaction(guardedCommit, result{})
		}
		if tt.served {
			p.relay.resolveFailures(1)
		}
		if got := p.causeOfDisconnect(write, result{waited: tt.waited}); got != tt.want {
			t.Errorf("%s: the cause is %q, want %q", name, got, tt.want)
		}
	}
}
