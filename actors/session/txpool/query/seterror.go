package query

import (
	"fmt"
	"strings"

	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/internal/sqlquote"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
)

// No statement assigns @@ERROR. RAISERROR and THROW set the higher numbers, and a lower one takes a statement that fails
// in the same way. Nothing here is relied on: the server shows each time what the statement does.

const (
	firstRaisable = 13000 // see the text of error 2732
	adHocMessage  = 50000
)

// failingStatements cause the errors that programs usually meet, and touch no object. Those that abort also roll back a transaction.
var failingStatements = map[int32]struct {
	text   string
	aborts bool
}{
	102:  {text: "SELECT 1 +"},
	105:  {text: "SELECT 'sluice"},
	137:  {text: "SELECT @sluice"},
	156:  {text: "SELECT FROM sluice"},
	207:  {text: "SELECT sluice"},
	208:  {text: "SELECT 1 FROM sys.sluice"},
	209:  {text: "SELECT n FROM (SELECT 1 AS n) a, (SELECT 1 AS n) b"},
	220:  {text: "DECLARE @n tinyint SET @n = 256"},
	241:  {text: "DECLARE @d datetime SET @d = 'sluice'", aborts: true},
	245:  {text: "DECLARE @n int SET @n = 'sluice'", aborts: true},
	512:  {text: "DECLARE @n int SET @n = (SELECT 1 UNION ALL SELECT 2)"},
	515:  {text: "DECLARE @t TABLE (n int NOT NULL) INSERT @t VALUES (NULL)"},
	547:  {text: "DECLARE @t TABLE (n int CHECK (n = 0)) INSERT @t VALUES (1)"},
	2601: {text: "DECLARE @t TABLE (n int, INDEX i UNIQUE (n)) INSERT @t VALUES (1), (1)"},
	2627: {text: "DECLARE @t TABLE (n int PRIMARY KEY) INSERT @t VALUES (1), (1)"},
	2628: {text: truncates},
	2812: {text: "EXEC sys.sluice"},
	3701: {text: "DROP TABLE [#sluice: no such table]"},
	4104: {text: "SELECT sluice.n"},
	8114: {text: "DECLARE @n numeric SET @n = 'sluice'", aborts: true},
	8115: {text: "DECLARE @n int SET @n = 2147483647 SET @n = @n + 1"},
	8134: {text: "DECLARE @n int SET @n = 1 / 0"},
	8152: {text: truncates},
}

// truncates has one of two numbers, depending on the database's settings.
const truncates = "DECLARE @t TABLE (s varchar(1)) INSERT @t VALUES ('sluice')"

// failureOptions make an error end only its statement, and begin no transaction. They end with their scope.
const failureOptions = "SET XACT_ABORT OFF SET IMPLICIT_TRANSACTIONS OFF SET ANSI_WARNINGS ON SET ROWCOUNT 0 "

// IsUsualError reports whether an ErrorBatch causes the given error with a failing statement, also in a transaction.
func IsUsualError(number int32) bool {
	failing, ok := failingStatements[number]
	return ok && !failing.aborts
}

// ErrorBatch returns a batch that should leave the given @@ERROR, or "" if there is none for such a session.
func ErrorBatch(number int32, s *statement.Settings, inTransaction bool) string {
	failing := failingStatements[number]
	switch {
	case number > adHocMessage:
		failing.text, failing.aborts = fmt.Sprintf("THROW %d, 'sluice', 1", number), s.MayBe(statement.XactAbort, false)
	case number == adHocMessage:
		return "RAISERROR('sluice', 10, 1) WITH SETERROR"
	case number >= firstRaisable:
		return fmt.Sprintf("RAISERROR(%d, 10, 1) WITH SETERROR", number)
	}
	if failing.text == "" || failing.aborts && inTransaction {
		return ""
	}
	// The options must also apply to an error at compile time.
	return "EXEC (" + sqlquote.Unicode(failureOptions+"EXEC ("+sqlquote.Unicode(failing.text)+")") + ")"
}

// Raised is the result of SetError.
type Raised uint8

// The values of Raised.
const (
	RaiseHarmed Raised = iota // the transaction or @@IDENTITY may have changed
	RaiseMissed               // only @@ERROR and @@ROWCOUNT have changed, but not as intended
	RaiseDone
)

// SetError runs an ErrorBatch. A trial run must leave the given number and a @@ROWCOUNT of 0, and change neither the
// transaction nor @@IDENTITY.
func (p Prober) SetError(batch string, number int32, transaction uint64) (Raised, error) {
	const read = "SELECT CONCAT(@@TRANCOUNT, ' ', @@IDENTITY, '|', @@ERROR, '|', @@ROWCOUNT)"
	before, err := p.queryValueIn(roundtrip.RestoreRowCount, transaction, read)
	if err != nil {
		return RaiseMissed, err
	}
	raise := p.batchIn(roundtrip.RestoreError, transaction, batch, 0)
	trial, err := p.Server.Run(raise)
	if err != nil || trial.Transaction.RolledBack {
		return RaiseHarmed, err
	}
	after, err := p.queryValueIn(roundtrip.RestoreRowCount, transaction, read)
	kept, _, _ := strings.Cut(before, "|")
	switch {
	case err != nil, !strings.HasPrefix(after, kept+"|"):
		return RaiseHarmed, err
	case after != fmt.Sprintf("%s|%d|0", kept, number):
		return RaiseMissed, nil
	}
	final, err := p.Server.Run(raise)
	if err != nil || final.Number() != trial.Number() || final.Transaction.RolledBack {
		return RaiseHarmed, err
	}
	return RaiseDone, nil
}
