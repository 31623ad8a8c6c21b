package txpool

import (
	"errors"
	"hash/crc32"

	"sluice.internal/sluice.git/actors/session/internal/query"
	"sluice.internal/sluice.git/actors/statement"
)

// An idle client outside a transaction keeps its connection only for state that exists. State
// that is merely uncertain is settled by probe queries, before the client gets the end of the
// response that leaves it outside a transaction.

// unsettled reports whether probe queries could remove the client's pins now.
func (w *conclusion) unsettled() bool {
	c, found := w.c, w.found
	if c.values.IsReader() && (found.Failed || found.Raised || found.Rows > query.MaxRows) {
		return false // a probe would destroy an @@ERROR or @@ROWCOUNT that cannot be restored
	}
	return c.stateUnsettled()
}

func (c *Client) stateUnsettled() bool {
	// The pins of unread code end by themselves. But with this option unknown, the client's next BEGIN
	// could not be deferred, and that transaction would then keep the backend.
	beforeBegin := c.code.Unread.Pending() && c.state.Settings.Unknown().Has(statement.ImplicitTransactions)
	return (beforeBegin || c.state.Readable()) && (c.learned.unanswered == 0 || c.learned.unanswered != questionOf(&c.state))
}

// questionOf returns a checksum of the queries that a read-back would send. It is never 0.
func questionOf(s *statement.State) uint32 {
	return max(crc32.ChecksumIEEE([]byte(s.ContextQuestion()+s.NarrowQuestion())), 1)
}

// settle runs the probes. No transaction is open.
func (w *conclusion) settle() error {
	c := w.c
	if c.holdForCode(false); !w.unsettled() {
		return nil
	}
	err := c.readBack(w.r.prober())
	w.lesson.Learn(c.state.Settings, c.settings.readBacks.get())
	w.adoptSettings(c.state.Settings)
	return err
}

func (c *Client) readBack(server *query.Prober) error {
	if c.values.IsReader() { // the probes overwrite @@ROWCOUNT, which this client may read next
		if err := c.values.SaveRowCount(&c.session().Values, server); err != nil {
			return err
		}
	}
	err := server.ReadBack(&c.state, &c.settings.narrowReadBack)
	// Under FMTONLY and similar options a probe returns nothing. Other failures would repeat.
	if err != nil && !errors.Is(err, query.ErrCancelled) && c.state.Settings.Executes() {
		c.learned.unanswered = questionOf(&c.state)
	}
	return err
}
