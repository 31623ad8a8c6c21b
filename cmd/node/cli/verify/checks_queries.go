package verify

import (
	"context"
	"errors"
	"fmt"
	"time"

	"sluice.internal/sluice.git/actors/bucket/catalogconn"
	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/analysis/inspect"
	"sluice.internal/sluice.git/analysis/storedcode"
	"sluice.internal/sluice.git/backend/savedtables"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
)

const resetCheckID = "query-reset-check"

func queryCheckID(kind roundtrip.Kind) string { return "query-" + kind.String() }

// queryChecks returns a check for each kind of query that a node can send. The package that sends a
// query also provides a trial function that tests it, so that no query is defined twice.
func queryChecks() (checks []check) {
	for kind := range roundtrip.Kinds() {
		c := check{
			id: queryCheckID(kind), title: kind.Title(), asNode: true,
			tds71: kind == roundtrip.BeginBatch || kind == roundtrip.TranCountKept || kind == roundtrip.TransactionID ||
				kind == roundtrip.SetupBeginReported || kind == roundtrip.BeginAheadReported,
			run: func(p *probe) { p.tryQuery(kind) },
		}
		c.consequence, c.remedy = impactOf(kind)
		checks = append(checks, c)
		if kind == roundtrip.CheckTables { // values travel in other types with TDS 7.1
			c.id += "-tds71"
			c.title += ", with TDS 7.1"
			c.tds71 = true
			checks = append(checks, c)
		}
	}
	return checks
}

// impactOf returns what goes wrong if a server does not support a kind of query, and the remedy. A
// kind without its own case gets the worst consequence of any query from the same package.
func impactOf(kind roundtrip.Kind) (consequence string, r remedy) {
	switch kind {
	case roundtrip.ResetCheck:
		return "Sluice does not share connections between clients, so each change of clients costs a login.", notShared
	case roundtrip.LockWaits:
		return riskOfGuessedBlocker, noBlockerTimeout
	case roundtrip.ReadOnly:
		return "Sluice can take a readable secondary for the primary.", noFailoverHosts
	case roundtrip.DatabaseState:
		return "In transaction pooling, a request can disconnect its client while a database recovers.", pauseForFailovers
	case roundtrip.CodeSurvey:
		return "In session pooling, each process needs a login of its own, and stored code can find a closed program in sysprocesses.", grantDefinitions
	case roundtrip.SessionVisibility:
		return "In transaction pooling, a list of sessions gets error 50046 even if its login sees only its own.", featureInSessionPooling
	case roundtrip.HiddenDefaults:
		return "In transaction pooling without VIEW DEFINITION, a comparison with @@SPID can get error 50047 after an insert.", grantDefinitions
	case roundtrip.Sharing, roundtrip.EnterDatabase:
		return "Databases cannot share connections.", separateDatabases
	case roundtrip.SetupBegin, roundtrip.BeginAhead, roundtrip.SetupBeginReported, roundtrip.BeginAheadReported, roundtrip.RollBackSpare:
		return "In transaction pooling, transactions that drivers begin can fail.", askTransactions
	case roundtrip.BeginImplicit, roundtrip.EndReadOnly, roundtrip.SaveAndEnd, roundtrip.PeekRowCount:
		return "In transaction pooling, a transaction that has only read can fail after Sluice has released it.", pinTransactions
	case roundtrip.BeginNested:
		return "In transaction pooling, a driver's commit can fail while a nested transaction is open.", featureInSessionPooling
	case roundtrip.BeginBatch, roundtrip.TranCountKept:
		return "In transaction pooling, transactions of TDS 7.1 drivers, such as jTDS, can fail.", featureInSessionPooling
	case roundtrip.TransactionID:
		return "After a move without a pause, a TDS 7.1 client can commit further transactions on the former server, or be disconnected in its open one.", pauseForMoves
	case roundtrip.PrepareStatements:
		return "In transaction pooling, executing a prepared statement or cursor again can fail with this error.", featureInSessionPooling
	case roundtrip.UnprepareStatements:
		return "Prepared statements accumulate on the server for as long as a connection lives.", shorterLifetime
	case roundtrip.ReadBack, roundtrip.ReadBackNarrow, roundtrip.ReadContext:
		return "In transaction pooling, a client stays pinned if Sluice cannot determine its state from its requests.", featureInSessionPooling
	case roundtrip.SaveIdentity, roundtrip.RestoreIdentity, roundtrip.SaveRowCount, roundtrip.RestoreRowCount, roundtrip.SaveLast, roundtrip.RestoreError:
		return "In transaction pooling, reading this value in a later batch can fail with error 50035.", featureInSessionPooling
	}
	switch kind.Sender() {
	case roundtrip.ByTables:
		if kind == roundtrip.RestoreTables {
			return "In transaction pooling, a request that needs a client's saved tables can fail.", pinTables
		}
		return "In transaction pooling, a client that has a #table stays pinned.", pinTables
	case roundtrip.ByCatalog:
		return "In transaction pooling, callers of procedures stay pinned, and session state that triggers set can be lost.", listProcedures
	case roundtrip.ByInspector:
		return "With pool.inspect_transactions, inspection stays inactive, and idle transactions keep their connections.", noInspection
	case roundtrip.BySession:
		return "In transaction pooling, requests can fail or run with the wrong settings.", sessionPooling
	}
	return "Sluice closes connections instead of reusing them.", noPooling
}

func (p *probe) tryQuery(kind roundtrip.Kind) {
	var timings roundtrip.Timings
	finding, err := p.send(kind, &timings)
	took, sent := timings.Longest(kind)
	if sent {
		p.millis, p.warning = max(float64(took.Microseconds()), 1)/1000, slowWarning(kind, took)
	}
	var notSent roundtrip.NotSent
	switch {
	case errors.As(err, &notSent):
		p.decide(Skipped, "Sluice does not send this query to this server: %s", notSent)
	case errors.Is(err, storedcode.ErrPermission):
		p.warning, p.warningRemedy = "The login lacks VIEW DEFINITION, so in transaction pooling its callers of procedures stay pinned. "+p.warning, grantDefinitions
	case cannotInspect(err):
		p.skipInspection(err)
	case transient(err):
		p.err = err
	case err != nil:
		p.decide(Failed, "%v", err)
	default:
		p.require(sent, "the check sent no query of this kind")
		p.decide(Passed, "%s", finding)
	}
}

// send tests one kind of query by calling the Try function of the package that sends it. In a catalog
// test, each query gets the full timeout. Any other test must finish within a single timeout.
func (p *probe) send(kind roundtrip.Kind, timings *roundtrip.Timings) (finding string, err error) {
	if kind.Sender() == roundtrip.ByCatalog {
		return "", storedcode.Try(kind, p.conn.Answer.Database, p.catalogQuery, timings)
	}
	if kind.Sender() == roundtrip.ByInspector {
		return "", inspect.Try(kind, p.catalogQuery, timings)
	}
	err = p.runWithTimeout(func(ctx context.Context) error {
		if kind.Sender() == roundtrip.BySession {
			return session.Try(p.conn, kind, timings)
		}
		if kind.Sender() == roundtrip.ByTables {
			return savedtables.Try(ctx, p.conn, kind, timings)
		}
		finding, err = p.conn.Try(ctx, kind, timings)
		return err
	})
	return finding, err
}

// catalogQuery runs a query and cancels it at the timeout, so that it does not go on using the server.
func (c *client) catalogQuery(query storedcode.Query) ([]string, error) {
	ctx, cancel := timeoutContext(c.ctx, c.timeout)
	defer cancel()
	rows, err := catalogconn.Query(ctx, c.conn, query)
	if err != nil && ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	return rows, err
}

// slowWarning returns a warning if a round trip took long enough to matter, and otherwise "".
func slowWarning(kind roundtrip.Kind, took time.Duration) string {
	limit, effect := 250*time.Millisecond, "Clients wait for this query."
	switch kind.Sender() {
	case roundtrip.ByCatalog:
		limit, effect = time.Second, "Sluice is slow to read stored code and to notice changes, and pins callers meanwhile."
	case roundtrip.ByTables:
		if kind != roundtrip.RestoreTables {
			limit, effect = time.Second, fmt.Sprintf("A client stays pinned if saving its tables takes longer than %v.", savedtables.MaxDuration)
		}
	case roundtrip.ByInspector:
		limit, effect = time.Second, "With pool.inspect_transactions, Sluice backs off, and idle transactions keep their connections longer."
	}
	if kind == roundtrip.Inspection {
		limit = inspect.SlowQuery
		effect = fmt.Sprintf("With pool.inspect_transactions, a connection serves only one inspected transaction every %v, which can limit the pool. See sizing.md.",
			inspect.Interval(took.Round(time.Millisecond)))
	}
	if took <= limit {
		return ""
	}
	return fmt.Sprintf("Slow: %v. %s", took.Round(time.Millisecond), effect)
}
