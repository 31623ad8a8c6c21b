package lastvalues

import (
	"sluice.internal/sluice.git/actors/session/txpool/query"
	"sluice.internal/sluice.git/analysis/statement"
)

// SaveAll saves every value that only the backend has. It may be called inside a transaction. It reports whether the
// client could now continue on another backend without losing a value. If not, the backend still has the values.
func (c *Client) SaveAll(b *Backend, server *query.Prober, transaction uint64) (saved bool, err error) {
	if err = c.SaveLast(b, server, transaction); err != nil {
		return false, err
	}
	if b.hasUnsavedRowCount(c) {
		c.probe(b, func() (kept bool) {
			c.last.rows, kept, err = server.PeekRowCount(transaction)
			return kept
		})
		if c.last.rows == 0 { // if the backend still has the count, the next attempt saves it
			c.last.tooManyRows = true
			return false, err
		}
	}
	if c.lasting.unsavedIn(&b.lasting) {
		err = c.Save(b, server, transaction)
	}
	return err == nil, err
}

// hasUnsavedRowCount reports whether only the backend knows the client's @@ROWCOUNT.
func (b *Backend) hasUnsavedRowCount(c *Client) bool { return c.last.rows == 0 && c.isCurrent(b) }

// SaveAndEnd is Client.SaveAll and query.Prober.EndReadOnly in one batch. Client.SaveLast must precede it. If saved is
// false, the transaction has not ended either.
func SaveAndEnd(c *Client, b *Backend, server *query.Prober, transaction uint64, confirmation string) (saved, ended bool, err error) {
	lacksRows := b.hasUnsavedRowCount(c)
	if !lacksRows && !c.lasting.unsavedIn(&b.lasting) {
		ended, err = server.EndReadOnly(transaction, confirmation)
		return true, ended, err
	}
	var found query.SavedEnd
	c.probe(b, func() bool {
		found, err = server.SaveAndEnd(c.lasting.usesCursors(), transaction, confirmation)
		return found.KeptRowCount
	})
	if found.Read && c.lasting != nil {
		c.lasting.save(found.Values, &b.lasting)
	}
	if lacksRows {
		c.last.rows = found.Rows
		c.last.tooManyRows = found.Rows == 0 // if the backend still has the count, the next attempt saves it
	}
	return found.Rows != 0, found.Ended, err
}

// InTransaction asks whether a transaction is open. With keepRowCount, the client does not lose its @@ROWCOUNT.
func (c *Client) InTransaction(b *Backend, server *query.Prober, keepRowCount bool) (open bool, err error) {
	if err = c.SaveLast(b, server, 0); err != nil {
		return true, err
	}
	var answer query.TransactionState
	unsaved := b.hasUnsavedRowCount(c)
	c.probe(b, func() bool {
		answer, err = server.InTransaction(keepRowCount)
		return answer.KeptRowCount
	})
	if unsaved {
		c.last.rows = answer.Rows
	}
	return answer.Open, err
}

// IdentifyTransaction asks which transaction is open. It saves a nonzero @@ERROR first.
func (c *Client) IdentifyTransaction(b *Backend, server *query.Prober, v query.ServerVersion) (found query.TransactionIdentity, err error) {
	if c.last.hasError() {
		if err = c.SaveLast(b, server, 0); err != nil {
			return found, err
		}
	}
	c.probe(b, func() bool {
		found, err = server.IdentifyTransaction(v)
		return found.KeptRowCount
	})
	return found, err
}

// ReadsUnsavedFailure reports whether a request with effects e reads a nonzero @@ERROR that only the backend has.
func (c *Client) ReadsUnsavedFailure(b *Backend, e statement.Effects) bool {
	return c.ReadsFailure(e) && c.isCurrent(b)
}
