package storedcode

import (
	"strconv"
	"strings"

	"sluice.internal/sluice.git/internal/sqlquote"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
)

// MaxResponse is the longest response that a Conn has to keep, in bytes.
const MaxResponse = 8 << 20

// Query is a catalog query. Values that differ between nodes or requests are parameters, so that the
// server compiles each text once per database.
type Query struct {
	Kind   roundtrip.Kind
	Text   string
	Params []string // the values of @p0, @p1 and so on
}

// param adds a parameter, and returns its name. The server compares a parameter like a literal, because
// both have the collation label coercible-default.
func (q *Query) param(value string) string {
	q.Params = append(q.Params, value)
	return "@p" + strconv.Itoa(len(q.Params)-1)
}

// Batch wraps a query in a scope with its own SET options, because a login's defaults may
// truncate the result, add key columns to it or begin a transaction. The query does not
// wait for the locks of a session that changes the code.
func Batch(q Query) string {
	return scoped(batchOptions+"SET TRANSACTION ISOLATION LEVEL READ UNCOMMITTED "+q.Text, q.Params...)
}

// BatchInTransaction is like Batch, for a session that may have a transaction. It keeps the isolation
// level, because a snapshot transaction fails if its first read uses another. The query has an inner
// scope, so that XACT_ABORT is already off when it is compiled.
func BatchInTransaction(q Query) string { return scoped(batchOptions + scoped(q.Text, q.Params...)) }

const batchOptions = "SET IMPLICIT_TRANSACTIONS OFF SET XACT_ABORT OFF SET ROWCOUNT 0 SET TEXTSIZE 2147483647 SET LOCK_TIMEOUT 100 SET NO_BROWSETABLE OFF "

// scoped returns a call of sp_executesql.
func scoped(sql string, params ...string) string {
	declarations, values := declareParams(params)
	return executeSQLCall(sql, declarations, values)
}

// declareParams gives all parameters one length, because the declarations are part of the plan's key.
// That length exceeds sysname's, so that truncation cannot turn an overlong name into a valid one.
func declareParams(params []string) (declarations, values []string) {
	for i, p := range params {
		declarations = append(declarations, "@p"+strconv.Itoa(i)+" nvarchar(256)")
		values = append(values, sqlquote.Unicode(p))
	}
	return declarations, values
}

func executeSQLCall(sql string, declarations, values []string) string {
	call := "EXEC sp_executesql " + sqlquote.Unicode(sql)
	if len(values) == 0 {
		return call
	}
	return call + ", " + sqlquote.Unicode(strings.Join(declarations, ", ")) + ", " + strings.Join(values, ", ")
}
