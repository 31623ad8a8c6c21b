package lastvalues

import (
	"errors"
	"math"

	"sluice.internal/sluice.git/actors/session/txpool/query"
	"sluice.internal/sluice.git/analysis/statement"
)

// A nonzero @@ERROR or a large @@ROWCOUNT cannot simply be set on a server. The node reads them before it runs anything
// else in the session, and puts the numbers in the text of a request that reads them (statement.FirstStatement).
// For other reads, it tries to set @@ERROR (Client.restoreError). That can fail, so an application that has made such a
// read keeps the server's own values. If the error can be raised again, it keeps them only for the time of a hold.

// These bits of Client.pastEffects record reads in which no number could take the place of the value.
const (
	errorOnServer    statement.Effects = 1 << 29
	rowCountOnServer statement.Effects = 1 << 30
)

// Reads returns what an application's clients should expect after a request with effects e.
func Reads(e statement.Effects, substitutable bool) statement.Effects {
	reads := e & statement.NeedsEarlier
	if e&(statement.NeedsFetchStatus|statement.MayNeedFetchStatus) != 0 {
		reads |= statement.NeedsFetchStatus
	}
	if reads&statement.NeedsError != 0 && !substitutable {
		reads |= errorOnServer
	}
	if reads&statement.NeedsRowCount != 0 && !substitutable {
		reads |= rowCountOnServer
	}
	return reads
}

// Unsaved reports whether only the backend has an @@ERROR or @@ROWCOUNT that any query would destroy.
func (c *Client) Unsaved(b *Backend) bool { return !c.SurvivesQuery() && c.isCurrent(b) }

// AtRisk reports whether saving the Unsaved values would probably remove one from the server for good.
func (c *Client) AtRisk(b *Backend) bool { return c.Unsaved(b) && c.last.failure != canceled }

// CanRaiseAgain reports whether the last request has left an @@ERROR that every kind of read can still get after a save.
func (c *Client) CanRaiseAgain() bool {
	return c.last.failure == usualError || c.last.failure == overdueError
}

// EndErrorHold lets an @@ERROR that can be raised again be saved, even if NeedsServer has reported it so far.
func (c *Client) EndErrorHold() {
	if c.CanRaiseAgain() {
		c.last.failure = overdueError
	}
}

// OnlyLastAtRisk is AtRisk for a client that is not expected to read an identity value, which would have to be saved.
func (c *Client) OnlyLastAtRisk(b *Backend) bool {
	return c.AtRisk(b) && c.pastEffects.among(readsIdentities) == 0
}

// NeedsServer reports whether the client has an unsaved @@ERROR or @@ROWCOUNT that its application may read
// where no number can take its place.
func (c *Client) NeedsServer() bool {
	needsError := c.last.hasError() && c.last.failure != overdueError && c.pastEffects.among(errorOnServer) != 0
	return c.saved == 0 && (needsError || c.last.tooManyRows && c.pastEffects.among(rowCountOnServer) != 0)
}

// SaveLast reads the values that Unsaved reports, if any. If the server does not return them, as under FMTONLY, they
// are lost. The error is only about the connection or a cancel.
func (c *Client) SaveLast(b *Backend, server Server, transaction uint64) error {
	if !c.Unsaved(b) {
		return nil
	}
	last, err := server.Last(transaction)
	if err == nil {
		c.setKnown(last)
	} else if query.Answered(err) && !errors.Is(err, query.ErrCancelled) {
		return nil
	}
	return err
}

// setKnown records the exact values. One that cannot be restored is saved. They are lost if both cannot, which no
// statement causes, or if the row count exceeds 32 bits.
func (c *Client) setKnown(last query.Last) {
	c.setLast(lastStatement{rows: query.CountOf(uint64(last.Rows)), tooManyRows: last.Rows > query.MaxRows, failed: last.Error != 0})
	switch {
	case !c.last.tooManyRows:
		c.saved = uint32(last.Error)
	case !c.last.failed && last.Rows <= math.MaxUint32:
		c.saved = uint32(last.Rows)
	}
}

func (c *Client) setLast(l lastStatement) { c.last, c.saved = l, 0 }

// Substitute returns the value that must be put in a request's text, NeedsError or NeedsRowCount, and its number.
// which is 0 if the request reads no saved value.
func (c *Client) Substitute(r *Request) (which statement.Effects, number int64) {
	switch {
	case c.saved == 0:
		return 0, 0
	case c.last.failed:
		return statement.NeedsError & r.needs(), int64(int32(c.saved))
	}
	return statement.NeedsRowCount & r.needs(), int64(c.saved)
}
