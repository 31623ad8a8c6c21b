package lastvalues

import "sluice.internal/sluice.git/actors/session/internal/txpool/query"

// HasUnsavable reports whether the backend still has an @@ERROR or @@ROWCOUNT that cannot be restored elsewhere.
func (c *Client) HasUnsavable(b *Backend) bool { return !c.SurvivesQuery() && c.isCurrent(b) }

// GiveUp discards the value that HasUnsavable reports, so that a request which reads that value is refused.
// If @@ROWCOUNT is unknown, as after a failed request, GiveUp first tries to save it.
func (c *Client) GiveUp(b *Backend, server *query.Prober, transaction uint64) (err error) {
	if c.last.rows == 0 {
		c.last.rows, _, err = server.PeekRowCount(transaction)
	}
	b.Queried(true)
	return err
}

// SaveAll saves every value that only the backend has. It may be called inside a transaction. It reports whether the
// client could now continue on another backend without losing a value. If not, the backend still has the values.
func (c *Client) SaveAll(b *Backend, server *query.Prober, transaction uint64) (saved bool, err error) {
	if c.HasUnsavable(b) {
		return false, nil
	}
	if c.last.rows == 0 && c.isCurrent(b) {
		c.Probe(b, func() (kept bool) {
			c.last.rows, kept, err = server.PeekRowCount(transaction)
			return kept
		})
		if c.last.rows == 0 {
			c.last.tooManyRows = true
			return false, err
		}
	}
	if c.identity.unsavedIn(&b.identity) {
		err = c.Save(b, server, transaction)
	}
	return err == nil, err
}

// InTransaction asks whether a transaction is open. With keepRowCount, the client does not lose its @@ROWCOUNT.
func (c *Client) InTransaction(b *Backend, server *query.Prober, keepRowCount bool) (open bool, err error) {
	var answer query.TransactionState
	unsaved := c.last.rows == 0 && c.isCurrent(b)
	c.Probe(b, func() bool {
		answer, err = server.InTransaction(keepRowCount)
		return answer.KeptRowCount
	})
	if unsaved {
		c.last.rows = answer.Rows
	}
	return answer.Open, err
}
