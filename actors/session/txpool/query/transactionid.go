package query

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/internal/sqlquote"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
	"sluice.internal/sluice.git/tds"
)

// ServerVersion is the major version that a server reports at login. It is 0 if the server is unlike SQL Server.
type ServerVersion byte

const (
	azureOr2014 ServerVersion = 12
	sql2016     ServerVersion = 13
)

// VersionOf returns the ServerVersion of a connection.
func VersionOf(a *backend.Answer) ServerVersion {
	if a.Traits.Leaves() || a.Traits.Uncounted {
		return 0
	}
	return ServerVersion(a.Ack.ProgVersion[0])
}

// IdentifiesTransactions reports whether the server has CURRENT_TRANSACTION_ID(), which any user may call.
func (v ServerVersion) IdentifiesTransactions() bool { return v >= sql2016 }

// MayIdentifyTransactions also includes the version of Azure SQL, which has the function. SQL Server 2014 has not.
func (v ServerVersion) MayIdentifyTransactions() bool { return v >= azureOr2014 }

// TransactionIdentity is the result of IdentifyTransaction.
type TransactionIdentity struct {
	Known        bool  // Depth and ID are valid
	Depth        int   // @@TRANCOUNT
	ID           int64 // CURRENT_TRANSACTION_ID(); 0 if no transaction is open
	KeptRowCount bool  // the session still has its @@ROWCOUNT
	ClearedError bool  // @@ERROR was not 0 before the query
	Failed       bool  // the server has failed the last query, and may have rolled the transaction back
}

// MustIdentifyBefore reports whether a request may write, call, commit or replace the transaction. On a former server,
// IdentifyTransaction precedes such a request even if it may read @@ERROR.
func MustIdentifyBefore(v *statement.Verdict) bool {
	const effects = statement.Writes | statement.Private | statement.Bulk | statement.Unseen | statement.Handles | statement.Cut |
		statement.Begins | statement.Commits
	return v.Effects&effects != 0 || v.RollsBackToName()
}

// IdentifyTransaction asks which transaction is open in a TDS 7.1 session. It clears @@ERROR. Inside a transaction, it
// keeps @@ROWCOUNT, even if the server rejects the function. The error is only about the connection or a cancel.
func (p Prober) IdentifyTransaction(v ServerVersion) (TransactionIdentity, error) {
	if _, assumes := p.Server.(Assumer); assumes || !v.MayIdentifyTransactions() {
		return TransactionIdentity{}, nil
	}
	last, err := p.Last(0)
	if err != nil {
		return TransactionIdentity{Failed: IsServerError(err)}, unlessAnswered(err)
	}
	found, err := p.identifyIfSupported(v, last.Rows)
	found.ClearedError = last.Error != 0
	return found, err
}

// RaiseError sets @@ERROR to 50000, because a session cannot raise the server's own errors. A message of this severity
// does not affect the transaction. The error is only about the connection or a cancel.
func (p Prober) RaiseError() error {
	_, err := p.Server.Run(p.batchIn(roundtrip.TransactionID, 0, "RAISERROR('An earlier statement has failed.', 10, 1) WITH SETERROR", 0))
	return unlessAnswered(err)
}

func (p Prober) identifyIfSupported(v ServerVersion, rows int64) (_ TransactionIdentity, err error) {
	supported := v.IdentifiesTransactions()
	if !supported {
		if supported, err = p.isAzure(); unlessAnswered(err) != nil {
			return TransactionIdentity{}, err
		}
	}
	if supported {
		if found, err := p.identify("CURRENT_TRANSACTION_ID()", rows); !IsServerError(err) {
			return found, unlessAnswered(err)
		}
	}
	found, err := p.identify("0", rows)
	found.Failed = IsServerError(err)
	return found, unlessAnswered(err)
}

// unlessAnswered returns nil for an error after which the client's request can still run.
func unlessAnswered(err error) error {
	if Answered(err) && !errors.Is(err, ErrCancelled) {
		return nil
	}
	return err
}

func (p Prober) isAzure() (bool, error) {
	const database, managedInstance = "5", "8"
	edition, err := p.queryValue(roundtrip.TransactionID, "IF @@TRANCOUNT > 0 SELECT CONVERT(int, SERVERPROPERTY('EngineEdition'))")
	return edition == database || edition == managedInstance, err
}

// identify evaluates the expression for the ID, and sets @@ROWCOUNT. It does neither outside a transaction, where the
// function's value is undocumented, and either might begin an implicit transaction. The expression is compiled in a
// scope of its own, without XACT_ABORT, so that an error cannot end the transaction.
func (p Prober) identify(id string, rows int64) (TransactionIdentity, error) {
	ask := "SET XACT_ABORT OFF " + inOwnScope("SELECT CONCAT(@@TRANCOUNT, '|', "+id+")")
	answer, err := p.queryValue(roundtrip.TransactionID, "IF @@TRANCOUNT = 0 SELECT '0|0' ELSE BEGIN "+inOwnScope(ask)+" "+RowCountBatch(rows)+" END")
	if err != nil {
		return TransactionIdentity{}, err
	}
	depthText, idText, _ := strings.Cut(answer, "|")
	depth, err := strconv.ParseUint(depthText, 10, 31)
	if err != nil {
		return TransactionIdentity{}, fmt.Errorf("%w: no @@TRANCOUNT", tds.ErrNotScalar)
	}
	found := TransactionIdentity{Depth: int(depth), KeptRowCount: depth > 0}
	found.ID, err = strconv.ParseInt(idText, 10, 64)
	found.Known = err == nil && (depth == 0) == (found.ID == 0)
	return found, nil
}

func inOwnScope(sql string) string { return "EXEC (" + sqlquote.String(sql) + ")" }
