package clientstate

import (
	"slices"
	"time"

	"sluice.internal/sluice.git/analysis/statement"
)

// Observe mode makes no copy of a client's #tables. It only sets their pins aside.

// AssumeTablesSaved removes and returns the pins of the client's #tables, if a save would be attempted. Otherwise it
// returns any obstacle that the client's use of its tables is.
func (s *State) AssumeTablesSaved() ([]statement.Pin, statement.TableObstacle) {
	if !s.PinnedBy(statement.TempTable) || s.raised.Has(statement.TempTable) || s.parseFailed || slices.ContainsFunc(s.Pins(), outlastsProbes) {
		return nil, 0
	}
	if _, why := s.session.TempTables(s.login.Base.Database()); why != 0 {
		return nil, why
	}
	return s.session.TakeTables(), 0
}

// AssumeTablesRestored is the reverse of AssumeTablesSaved.
func (s *State) AssumeTablesRestored(pins []statement.Pin, now time.Time) {
	s.session.ReturnTables(pins, now)
}

// AssumeTableFeatures is statement.State.AssumeTableFeatures.
func (s *State) AssumeTableFeatures(batch []byte) { s.session.AssumeTableFeatures(batch) }
