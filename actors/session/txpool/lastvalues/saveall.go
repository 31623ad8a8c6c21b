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
	if c.last.rows == 0 && c.isCurrent(b) {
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

// InTransaction asks whether a transaction is open. With keepRowCount, the client does not lose its @@ROWCOUNT.
func (c *Client) InTransaction(b *Backend, server *query.Prober, keepRowCount bool) (open bool, err error) {
	if err = c.SaveLast(b, server, 0); err != nil {
		return true, err
	}
	var answer query.TransactionState
	unsaved := c.last.rows == 0 && c.isCurrent(b)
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
