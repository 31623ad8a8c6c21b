package lastvalues

import (
	"sluice.internal/sluice.git/actors/session/txpool/query"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/tds"
)

// lastStatement is the known state of the client's @@ROWCOUNT and @@ERROR.
type lastStatement struct {
	rows        query.RowCount
	tooManyRows bool // @@ROWCOUNT may be too large to restore
	failed      bool // the request had an error or was cancelled
	raised      bool // a RAISERROR message may have set @@ERROR; see response.Summary.Raised
	failure     failure
}

// failure is the way in which a request has failed.
type failure uint8

const (
	serverError  failure = iota
	usualError           // see query.IsUsualError
	overdueError         // a usualError that the client has not read within its hold; see Client.EndErrorHold
	canceled             // without an error, so both values can probably be restored
	refused              // the node has answered the request, and does not know its @@ERROR
)

// hasError reports whether the server's @@ERROR may be nonzero. Only 0 can be restored on a server.
func (l lastStatement) hasError() bool { return l.failed || l.raised || l.failure == refused }

// noRows is the state of a new session, and after a transaction has begun or ended.
var noRows = lastStatement{rows: query.CountOf(0)}

// afterRequest returns the state after a request.
func (l lastStatement) afterRequest(o *Outcome) lastStatement {
	a, e, sets := o.Response, o.Effects, o.setsRowCountAndError()
	switch {
	case a.Cancelled && a.Error == nil && !a.Raised && a.Rows <= query.MaxRows:
		return lastStatement{failed: true, failure: canceled}
	case query.IsUsualError(a.LastError) && !a.Cancelled && !a.Raised && !o.Unparsed && a.Rows <= query.MaxRows:
		return lastStatement{failed: true, failure: usualError}
	case a.Failed || a.Cancelled || o.Unparsed:
		return lastStatement{failed: true}
	case o.Type == tds.PacketTransMgr, e&statement.Resets != 0 && o.OneCall:
		return noRows
	}
	next := lastStatement{tooManyRows: a.Rows > query.MaxRows, failed: (l.failed || l.failure == refused) && !sets, raised: a.Raised || l.raised && !sets}
	switch {
	case !o.Analyzed || e&statement.Unseen != 0:
	case a.Counted && e&statement.Uncounted == 0:
		next.rows = query.CountOf(a.LastCount)
	case a.Counted || o.NoCount:
	case a.HidesCount && sets:
	case a.Rows == 0 && e&statement.Writes != 0: // NOCOUNT may be the server's default
	case sets && e&statement.Uncounted == 0, !sets && l == noRows && a.Rows == 0:
		next.rows = noRows.rows // statements without a count, such as PRINT, set @@ROWCOUNT to 0
	}
	return next
}

// setsRowCountAndError reports whether the request has run any statement that sets @@ROWCOUNT and @@ERROR.
func (o *Outcome) setsRowCountAndError() bool {
	a := o.Response
	switch {
	case o.Ignored:
		return false
	case a.Failed, a.Cancelled:
		return true
	case o.Type == tds.PacketTransMgr:
		return false
	}
	reported := o.Type == tds.PacketSQLBatch && (a.Counted && a.LastCount <= query.MaxRows || a.Transaction.Ended)
	return reported || !o.Analyzed || o.Effects&statement.LeavesLast == 0
}

// keepsValues reports whether the request has certainly run no statement.
func (o *Outcome) keepsValues() bool {
	succeeded := !o.Response.Failed && !o.Response.Cancelled && !o.Unparsed
	return o.Ignored || o.RunsNothing && succeeded
}

// expectsCount reports whether a row count that the response does not determine is worth a query even before the
// application's first read. That is so after a conditional statement. With NOCOUNT OFF, it is also so if the request's
// own text writes or has hidden the count.
func (o *Outcome) expectsCount() bool {
	if o.Analyzed && o.Conditional {
		return true
	}
	if !o.Analyzed || o.Effects&statement.Unseen != 0 || o.NoCount {
		return false
	}
	return o.Effects&statement.Writes != 0 || o.Effects&statement.Uncounted != 0 && o.CallsNothing
}
