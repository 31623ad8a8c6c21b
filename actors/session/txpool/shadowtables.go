package txpool

import (
	"slices"

	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/tds"
)

// A Shadow predicts what a client needs in a full pool, where its #tables are saved as soon as it is idle. It assumes
// that each save succeeds, unless the client's requests or the self-check show an obstacle. So it sets the tables' pins aside between
// requests.

// shadowTables are the #tables that a Shadow assumes to be saved.
type shadowTables struct {
	pins  []statement.Pin // as of the last save
	saved bool            // the client's state lacks these pins
}

// saveTables reports whether it has set the pins of the client's #tables aside. It adds its findings to h.
func (s *Shadow) saveTables(h *IdleState) bool {
	if s.observer.TablesRefused() {
		s.restoreTables()
		return false
	}
	var pins []statement.Pin
	if pins, h.WhyNotSaved = s.client.state.AssumeTablesSaved(); len(pins) == 0 {
		return false
	}
	for _, p := range pins {
		if !slices.ContainsFunc(s.tables.pins, func(q statement.Pin) bool { return q.Name == p.Name && q.Digest == p.Digest }) {
			h.NewTables = append(h.NewTables, p)
		}
	}
	s.tables = shadowTables{pins, true}
	s.session().Recovery.Reset() // the server reports a #table as unrecoverable
	return true
}

// restoreTables runs before each request that reaches the server.
func (s *Shadow) restoreTables() {
	switch {
	case s.tables.saved:
		s.client.state.AssumeTablesRestored(s.tables.pins, s.client.conn.Now())
		s.tables.saved = false
	case !s.client.state.PinnedBy(statement.TempTable):
		s.tables = shadowTables{}
	}
}

// noteTableFeatures runs after each request that has run. Only a batch can create a lasting #table.
func (s *Shadow) noteTableFeatures(r *request) {
	if r.msg.typ == tds.PacketSQLBatch && !r.attempt.long && s.client.state.PinnedBy(statement.TempTable) {
		s.client.state.AssumeTableFeatures(r.msg.body())
	}
}
