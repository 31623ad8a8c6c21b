package clientstate

import (
	"time"

	"sluice.internal/sluice.git/actors/session/txpool/query"
	"sluice.internal/sluice.git/actors/session/txpool/serversession"
	"sluice.internal/sluice.git/analysis/statement"
)

// This file keeps the copy of tables that were restored inside a transaction; see tablefallback.go in package txpool.

// keepFallback keeps the client's copy until CheckFallback has seen the end of the transaction. The marker's pin keeps the
// backend until then, even if the client drops its tables.
func (s *State) keepFallback(now time.Time) {
	t := s.Tables()
	t.Fallback = t.Saved
	t.Fallback.marker = s.server.Tables.Marker
	s.session.Pin(statement.TempTable, t.Fallback.marker, "", now)
}

// CanCheckFallback reports whether the client has a fallback, and its backend would answer a query.
func (s *State) CanCheckFallback() bool {
	t := s.Tables()
	hasFallback := t != nil && t.Fallback != nil
	return hasFallback && s.server != nil && s.session.Settings.Executes() && !s.PinnedBy(statement.BulkLoad)
}

// CheckFallback frees the fallback after a commit. After a rollback, it makes the fallback the client's tables.
func (s *State) CheckFallback(server *query.Prober) error {
	t, transaction := s.Tables(), s.machine.Transaction()
	if _, err := s.values.SaveAll(&s.server.Values, server, transaction); err != nil {
		return err
	}
	exists, open, err := server.TableExists(t.Fallback.marker, &s.session.Settings, transaction)
	if err != nil || exists && open {
		return err
	}
	fallback := t.Fallback
	t.Fallback = nil
	if !exists {
		s.session.TakeTables()
		t.Saved = fallback
		s.server.Tables.Copy = serversession.PartialCopy // the rollback may have brought back the rest of an earlier attempt
		return nil
	}
	fallback.Memory.Free()
	s.session.Release(statement.TempTable, fallback.marker)
	return server.DropTable(fallback.marker, &s.session.Settings) // after an error, the next save drops it
}
