package lastvalues

import (
	"errors"

	"sluice.internal/sluice.git/actors/session/txpool/query"
	"sluice.internal/sluice.git/analysis/statement"
)

// Server runs the node's queries on a backend. query.Prober implements it. The sender of the
// queries calls Backend.Queried.
type Server interface {
	Values(cursors bool, transaction uint64) (query.Lasting, query.RowCount, error)
	Last(transaction uint64) (query.Last, error)
	RowCount() (query.RowCount, error)
	Restore(r query.Restoration, s *statement.Settings, transaction uint64) (query.Lasting, error)
	SetRowCount(n query.RowCount, s *statement.Settings, transaction uint64) (ok bool, err error)
	SetError(batch string, number int32, transaction uint64) (query.Raised, error)
}

// Request describes a request that is about to run.
type Request struct {
	Settings     *statement.Settings // the settings with which it runs
	Transaction  uint64              // descriptor of the open transaction
	Effects      statement.Effects
	Marked       bool // its text turns statement.ErrorMarker into the saved @@ERROR
	Blind        bool // the request cannot read earlier values: it resets the session, or is bulk rows
	Unknown      bool // the request may read any value: it is too long to buffer, or runs unknown code
	Unreadable   bool // the request runs code that no lookup can reveal
	Trusted      bool // the request runs code that the configuration exempts from analysis
	LeavesCursor bool // see statement.Verdict.LeavesCursor
	Open         bool // a transaction is open
	Fragile      bool // on this server an error can end a transaction, and a SET can outlive its scope
}

const (
	needsRowCountOrError = statement.NeedsRowCount | statement.NeedsError
	needsIdentities      = statement.NeedsIdentity | statement.NeedsScopeIdentity
	readsIdentities      = needsIdentities | statement.MayNeedIdentity
	needsCursorValues    = statement.NeedsFetchStatus | statement.NeedsCursorRows
)

// needs returns the values of earlier requests that the request is known to read.
func (r *Request) needs() statement.Effects {
	if r.Blind || !r.Settings.Executes() {
		return 0
	}
	return r.Effects & (statement.NeedsEarlier | needsCursorValues)
}

// mayNeed returns the values to restore as a precaution, for example because the request runs
// unknown code. The request still runs if they cannot be restored.
func (c *Client) mayNeed(b *Backend, r *Request) (values statement.Effects) {
	e := r.Effects
	switch {
	case r.Blind || !r.Settings.Executes() || c.QueryWouldInterfere(b, r):
		return 0
	case r.Unknown:
		return statement.NeedsEarlier | statement.NeedsFetchStatus
	case c.mayReadIdentity(r), r.Trusted && c.holdEndedEarly:
		values = needsIdentities
	case e&statement.Identity != 0: // if the request generates no identity, a later one may read the old values
		values = c.pastEffects.among(needsIdentities)
	}
	mayKeepStatus := e&(statement.Remembered|statement.ReplacesFetchStatus) == statement.Remembered
	if e&statement.MayNeedFetchStatus != 0 || mayKeepStatus && (r.LeavesCursor || c.pastEffects.among(statement.NeedsFetchStatus) != 0) {
		values |= statement.NeedsFetchStatus
	}
	return values
}

// mayReadIdentity reports whether only running the request shows if it reads an identity value of an earlier request.
func (c *Client) mayReadIdentity(r *Request) bool {
	return r.Unknown || r.Effects&statement.MayNeedIdentity != 0 || c.pastEffects.among(skipsInserts) != 0 && readsAnyIdentity(r.Effects) != 0
}

// unrestorable returns @@ERROR or @@ROWCOUNT if the given effects read it and it cannot be restored.
// Otherwise it returns "".
func (c *Client) unrestorable(r *Request, reads statement.Effects) Lost {
	unsafe := r.Fragile && (r.Open || r.Settings.MayBe(statement.ImplicitTransactions, false))
	switch {
	case c.ReadsFailure(reads):
		return LostError
	case reads&statement.NeedsRowCount != 0 && (c.last.rows == 0 || unsafe):
		return LostRowCount
	case reads&statement.NeedsError != 0 && unsafe:
		return LostError
	}
	return ""
}

// QueryWouldInterfere reports whether an internal query would destroy a value that a request reads.
func (c *Client) QueryWouldInterfere(b *Backend, r *Request) bool {
	return !r.Blind && c.isCurrent(b) && c.unrestorable(r, r.Effects) != ""
}

// Missing returns the name of a value that the request reads and the backend lacks, or "". It
// restores nothing. Pass the first result of RestoreRowCount as hasRowCount.
func (c *Client) Missing(b *Backend, r *Request, hasRowCount bool) Lost {
	needs := r.needs()
	switch {
	case c.lacksError(b, needs):
		return LostError
	case needs&statement.NeedsRowCount != 0 && !hasRowCount:
		return LostRowCount
	}
	return c.lasting.missing(needs, &b.lasting)
}

// lacksError reports whether needs includes an @@ERROR that may not be 0, and the backend lacks it.
func (c *Client) lacksError(b *Backend, needs statement.Effects) bool {
	return c.ReadsFailure(needs) && !c.isCurrent(b)
}

// RestoreLasting gives the backend the client's identity values and @@FETCH_STATUS, if the request may read them. It
// returns a Lost if the request is known to read a value that cannot be restored.
func (c *Client) RestoreLasting(b *Backend, r *Request, server Server) error {
	if c.lasting == nil { // the values are those of a new session, and already are on any backend that the client gets
		return nil
	}
	needs := r.needs()
	wants := needs | c.mayNeed(b, r)
	if c.lasting.missing(wants, &b.lasting) != "" && (!r.Fragile || !r.Open) {
		if err := c.copyLasting(b, r, wants, server); errors.Is(err, query.ErrCancelled) || !query.Answered(err) {
			return err
		}
	}
	if lost := c.lasting.missing(needs, &b.lasting); lost != "" {
		return lost
	}
	return nil
}

// copyLasting sets the saved values on the backend. That overwrites other values too, so it
// first saves any that only this backend has.
func (c *Client) copyLasting(b *Backend, r *Request, wants statement.Effects, server Server) error {
	vs, held := c.lasting, &b.lasting
	if vs.unsavedIn(held) {
		if err := c.Save(b, server, r.Transaction); err != nil {
			return err
		}
	}
	restoration := vs.restoration(wants, c.mayReadIdentity(r) && !r.Fragile, held)
	if !restoration.Identities && !restoration.FetchStatus {
		return nil
	}
	read, err := server.Restore(restoration, r.Settings, r.Transaction)
	if err == nil {
		vs.recordRestored(read, held)
		return nil
	}
	if restoration.Identities {
		held[query.ScopeIdentity], held[query.SessionIdentity] = unknownVersion, unknownVersion
	}
	if restoration.FetchStatus {
		held[query.FetchStatus], held[query.CursorRows] = unknownVersion, unknownVersion
	}
	return err
}

// RestoreRowCount sets the client's @@ROWCOUNT and @@ERROR on the backend, if the request may read
// them. It reports whether the backend now has the right @@ROWCOUNT. The error is a Lost if the
// request reads a value that cannot be restored.
//
// Call it last before the request, because any other query would overwrite both values.
func (c *Client) RestoreRowCount(b *Backend, r *Request, server Server) (has bool, err error) {
	reads := r.needs() & needsRowCountOrError
	switch {
	case c.lacksError(b, reads):
		return c.restoreError(r, server)
	case reads == 0 && c.lacksError(b, c.mayNeed(b, r)) && r.canRaise(int32(c.saved)): // unknown code might read it
		return c.restoreError(r, server)
	case c.isCurrent(b):
		return true, nil
	case reads == 0:
		has = c.last == noRows && (b.resetDue || !b.wrongRowCount)
		if has || c.mayNeed(b, r)&statement.NeedsRowCount == 0 || c.unrestorable(r, statement.NeedsRowCount) != "" {
			return has, nil
		}
	}
	if lost := c.unrestorable(r, reads); lost != "" {
		return false, lost
	}
	switch ok, err := server.SetRowCount(max(c.last.rows, noRows.rows), r.Settings, r.Transaction); {
	case err != nil:
		return false, err
	case ok:
		b.wrongRowCount = false
		return true, nil
	case reads == 0:
		return false, nil
	case reads == statement.NeedsError:
		return false, LostError
	}
	return false, LostRowCount
}

// canRaise reports whether the node knows how to raise a saved error in the request's session.
func (r *Request) canRaise(number int32) bool {
	return number != 0 && !r.Fragile && query.ErrorBatch(number, r.Settings, r.Open) != ""
}

// restoreError gives the backend the saved @@ERROR, or its marker. The results are those of RestoreRowCount. A failed
// attempt may have harmed the session, which is acceptable only because LostError ends it. After a harmless failure, a
// request that is not known to read the value still runs.
func (c *Client) restoreError(r *Request, server Server) (hasRowCount bool, err error) {
	number := int32(c.saved)
	if r.Marked {
		number = statement.ErrorMarker
	}
	batch := query.ErrorBatch(number, r.Settings, r.Open)
	hasRowCount = c.last.rows == noRows.rows
	if batch == "" || r.Fragile || !hasRowCount && r.needs()&statement.NeedsRowCount != 0 {
		return false, LostError
	}
	switch raised, err := server.SetError(batch, number, r.Transaction); {
	case errors.Is(err, query.ErrCancelled), !query.Answered(err):
		return false, err
	case raised == query.RaiseMissed && r.needs()&statement.NeedsError == 0:
		return false, nil
	case raised != query.RaiseDone:
		return false, LostError
	}
	return hasRowCount, nil
}

// ShouldSave reports whether to query the backend before its release, because it has the only copy of
// a value that the client may need.
func (c *Client) ShouldSave(b *Backend) bool {
	return c.Unsaved(b) || c.lasting.unsavedIn(&b.lasting) ||
		(b.countExpected || c.pastEffects.among(statement.NeedsRowCount) != 0) && c.last.rows == 0 && c.isCurrent(b)
}

// Save reads the client's values from its backend.
func (c *Client) Save(b *Backend, server Server, transaction uint64) error {
	if c.Unsaved(b) {
		if err := c.SaveLast(b, server, transaction); err != nil || !c.lasting.unsavedIn(&b.lasting) {
			return err
		}
	}
	current := c.isCurrent(b)
	read, rows, err := server.Values(c.lasting.usesCursors(), transaction)
	if err != nil {
		return err
	}
	if c.lasting != nil {
		c.lasting.save(read, &b.lasting)
	}
	if current {
		c.last.rows = rows
	}
	return nil
}

// SaveRowCount reads @@ROWCOUNT if only the backend has it. Call it only outside a transaction.
func (c *Client) SaveRowCount(b *Backend, server Server) (err error) {
	if err = c.SaveLast(b, server, 0); err == nil && b.hasUnsavedRowCount(c) {
		c.last.rows, err = server.RowCount()
	}
	return err
}
