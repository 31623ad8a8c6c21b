package clientstate

import (
	"slices"
	"time"

	"sluice.internal/sluice.git/actors/session/internal/tablestore"
	"sluice.internal/sluice.git/actors/session/txpool/idlepolicy"
	"sluice.internal/sluice.git/actors/session/txpool/query"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/backend/savedtables"
	"sluice.internal/sluice.git/internal/stats/savedstats"
)

// Tables is the record of a client that has #tables.
type Tables struct {
	History idlepolicy.TableHistory
	Saved   *SavedTables // the tables that are not in use (tableuse.go); nil if there are none
	// UsedLate has the tables that the client has named in a transaction that could not be released.
	UsedLate statement.TableNames
	// UnderCursors has those on which it may have declared a cursor there.
	UnderCursors statement.TableNames
	// Listed means that no request may have created a temporary object since the last save.
	Listed    bool
	fallbacks []*fallback // usually nil
	Options   Options
	// Proof is that of the last copy, which was made with the self-check of ProvedFor.
	Proof     savedtables.Proof
	ProvedFor tablestore.Subject
	Failure   string        // why the last save has failed, or ""
	Delay     TableObstacle // what has last put off a save without a failure, or ""
	Saving    bool          // a goroutine has been started to save the tables
	Yielded   bool          // see idlepolicy.YieldTables
	// WorkingMemory is what the last attempt has asked for, in bytes. The next one waits until that is free.
	WorkingMemory int64
}

// Options are the options that a save or a restore changes, as the server has last reported them.
type Options struct {
	Tracked statement.Settings // what the node knew of them at that time
	SQL     string             // the batch that sets them; "" before the first save
}

// SavedTables is a proved copy of #tables of a client. A client without pins has all of them there.
type SavedTables struct {
	ID     uint64
	Copy   *savedtables.Copy
	Memory tablestore.Reservation
	pins   []statement.Pin
}

// Tables returns the record of the client's #tables, or nil if it has none. The caller may update it.
func (s *State) Tables() *Tables {
	if s.calls.rare == nil {
		return nil
	}
	return s.calls.rare.tables
}

// SavedTables returns the copy of the client's #tables, or nil if none is saved.
func (s *State) SavedTables() *SavedTables {
	if t := s.Tables(); t != nil {
		return t.Saved
	}
	return nil
}

// TrackTables creates, updates or ends the record of the client's #tables after a request. pause is the idle time before
// the request.
func (s *State) TrackTables(age, pause time.Duration, used bool) {
	switch t := s.Tables(); {
	case s.SavedTables() == nil && !s.PinnedBy(statement.TempTable):
		s.DiscardTables()
	case t != nil:
		t.History.Request(age, pause, used)
	default:
		s.calls.ownRare().tables = new(Tables)
	}
}

// DiscardTables ends the record of the client's #tables, and frees their copy.
func (s *State) DiscardTables() {
	if s.Tables() == nil {
		return
	}
	if saved := s.SavedTables(); saved != nil {
		saved.Memory.Free()
	}
	for _, f := range s.Tables().fallbacks {
		f.Memory.Free()
	}
	s.calls.rare.tables = nil
	s.calls.trimRare()
}

func (s *State) hasPinBesideTables() bool {
	return slices.ContainsFunc(s.Pins(), func(p statement.Pin) bool {
		return p.Reason != statement.TempTable && p.Reason != statement.Transaction
	})
}

// MayReleaseReads reports whether a transaction that only reads, with these settings, can be released.
func (s *State) MayReleaseReads(settings *statement.Settings) bool {
	return !s.raised.Has(statement.Transaction) && !s.login.Policy.NeverAsks && readsKeepNoLocks(settings)
}

// TableObstacle is why no save of a client's tables is attempted: a metric label, a colon and an explanation.
type TableObstacle string

// The obstacles, apart from a statement.TableObstacle.
const (
	savingIsOff     TableObstacle = "disabled: pins.raise lists temp_table"
	serverUnlike    TableObstacle = "unsupported: the server's sessions do not work like those of SQL Server"
	hasOtherState   TableObstacle = "other_state: the client has other session state that keeps its connection"
	needsLastValue  TableObstacle = "other_state: the client may read an @@ERROR or @@ROWCOUNT that only its connection has"
	busyWithTables                = "busy: the tables are new or used by almost every request, so they are saved in a pause only if other clients need the connection"
	awaitsPause                   = "busy: the client has not yet paused long enough for a save"
	byClientsOwnUse               = "client_use: "
	byTransaction                 = "transaction: "
)

// The values of Tables.Delay.
const (
	Interrupted     TableObstacle = "interrupted: a request arrived during the last attempt"
	AwaitsSelfCheck TableObstacle = "self_check: the last attempt had to wait for the test of the server"
	AwaitsMemory    TableObstacle = "busy: the last attempt had to wait for the memory of other saves"
)

// TableNames returns the names of the #tables that pin the client, or else why they cannot be saved.
func (s *State) TableNames() ([]string, TableObstacle) {
	switch {
	case s.raised.Has(statement.TempTable), s.login.Policy.TableMemory == nil:
		return nil, savingIsOff
	case s.login.Traits.Leaves(), s.login.Traits.Uncounted:
		return nil, serverUnlike
	case s.parseFailed, s.server.NeedsClosing(), !s.session.Settings.Executes(), slices.ContainsFunc(s.Pins(), outlastsProbes):
		return nil, hasOtherState
	case s.values.NeedsServer():
		return nil, needsLastValue
	}
	names, why := s.session.TempTables(s.login.Base.Database())
	switch why {
	case 0:
		return names, ""
	case statement.TableUncommitted:
		return nil, TableObstacle(byTransaction + why.String())
	default:
		return nil, TableObstacle(byClientsOwnUse + why.String())
	}
}

// outlastsProbes reports whether a pin would remain after a save, the end of the transaction and a read-back.
func outlastsProbes(p statement.Pin) bool {
	return p.Reason != statement.TempTable && (isLasting(p) && !p.MayHaveEnded() || p.Name == raisedPin)
}

// tablesAreSavable reports whether #tables pin the client, and a save is worth an attempt.
func (s *State) tablesAreSavable() bool {
	if s.Tables() == nil || s.server == nil || !s.PinnedBy(statement.TempTable) {
		return false
	}
	_, obstacle := s.TableNames()
	return obstacle == ""
}

// describeTables sets c.Tables.
func (s *State) describeTables(c *idlepolicy.Client, age time.Duration) {
	if s.tablesAreSavable() {
		t := s.Tables()
		c.Tables = idlepolicy.Tables{Savable: true, Yielded: t.Yielded, Called: s.server.Open.HasCalls, Age: age, History: t.History}
		c.Tables.Scarce = s.login.Policy.Server.TablePressure.Recent(time.Now())
		c.LastValue = s.lastValue()
	}
}

// tablesHaveYielded reports whether the client's tables are no obstacle to the release of its transaction.
func (s *State) tablesHaveYielded() bool {
	t := s.Tables()
	return t != nil && t.Yielded
}

// SettleBesideTables runs the probes that were pointless while #tables pinned the client anyway. It returns an obstacle
// if other pins remain.
func (s *State) SettleBesideTables(server *query.Prober, now time.Time) (TableObstacle, error) {
	if !s.hasPinBesideTables() {
		return "", nil
	}
	err := s.ReadBack(server)
	s.RevisePins(now)
	if s.hasPinBesideTables() {
		return hasOtherState, err
	}
	return "", err
}

// TableStatus describes the client's #tables for operators.
func (s *State) TableStatus() (status savedstats.Client) {
	t := s.Tables()
	if saved := s.SavedTables(); saved != nil {
		status = savedstats.Client{Tables: saved.Copy.Len(), Bytes: saved.Memory.Bytes()}
	}
	if t == nil || s.server == nil || t.Saved != nil && !s.PinnedBy(statement.TempTable) {
		return status
	}
	switch _, obstacle := s.TableNames(); {
	case obstacle != "":
		status.WhyNotSaved = string(obstacle)
	case t.Failure != "":
		status.WhyNotSaved = t.Failure
	case s.machine.Open():
		status.WhyNotSaved = byTransaction + "the client's transaction is open"
	case t.Delay != "":
		status.WhyNotSaved = string(t.Delay)
	case t.History.Busy():
		status.WhyNotSaved = busyWithTables
	default:
		status.WhyNotSaved = awaitsPause
	}
	return status
}
