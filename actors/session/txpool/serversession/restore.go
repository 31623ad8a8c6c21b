package serversession

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"sluice.internal/sluice.git/actors/session/txpool/deferred"
	"sluice.internal/sluice.git/actors/session/txpool/query"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
	"sluice.internal/sluice.git/tds"
)

// EmptyBatch does nothing. It can carry a reset.
const EmptyBatch = "IF 1 = 0 SELECT 1"

var (
	// ErrSettingsRefused wraps the server's error for a setup batch.
	ErrSettingsRefused = errors.New("session: the server rejected the session settings")
	// ErrNotEntered means that the server did not confirm the switch to the owner's database, or that
	// no USE statement can name that database.
	ErrNotEntered = errors.New("session: the server did not confirm a change of database")
)

// Plan returns the SQL that gives the session the wanted settings, or "" if none is needed. If SET
// statements cannot undo the current settings, Plan also calls RequireReset.
//
// A nonzero isolation is a level that the caller will set itself, for example with a BEGIN request.
// Plan treats that level as already set.
func (s *Session) Plan(want *statement.Settings, isolation byte) string {
	if isolation == 0 && s.Has(want) && want.Unknown() == 0 && !s.Routed() {
		return ""
	}
	for {
		from := s.nextSettings()
		sql, ok := statement.Replay(from.WithIsolation(isolation), *want, s.owner.Login.Base)
		if ok || s.needsReset {
			return sql + s.primaryCheck(&from)
		}
		s.RequireReset()
	}
}

// nextSettings returns the settings that the session has when its next message runs.
func (s *Session) nextSettings() statement.Settings {
	if s.needsReset {
		return s.settingsAfterReset()
	}
	return s.settings
}

// primaryCheck returns SQL that checks that the server is the primary for the owner's database. The
// bucket only guesses which failover host that is. The check is needed when a Routed connection
// leaves the neutral database; otherwise the result is "". The argument holds the settings before
// the setup batch.
func (s *Session) primaryCheck(from *statement.Settings) string {
	if !s.Routed() || from.Database() != backend.NeutralDatabase {
		return ""
	}
	return backend.PrimaryCheck(s.owner.Database)
}

// setupBatch returns a request that rolls back any unused transaction (old), runs sql, and optionally
// begins a new transaction in advance. settings are those that sql leaves.
func setupBatch(sql string, settings *statement.Settings, old deferred.Spare, begins bool, v tds.Version) query.Request {
	kind, parts := roundtrip.SetupBatch, make([]string, 0, 4)
	// SET PARSEONLY also disables the statements before it. If the server does not announce transactions, a
	// skipped rollback would go unnoticed. In that case Link.Run sends the rollback separately.
	endsSpare := old.Descriptor != 0 || old.Exists() && (sql == "" || settings.Executes())
	if endsSpare {
		parts = append(parts, rollbackSQL)
	}
	if sql != "" {
		parts = append(parts, sql)
	}
	if begins {
		kind = roundtrip.SetupBegin
		parts = append(parts, deferred.BeginText(settings, ""))
	}
	if begins && !v.AtLeast(tds.V72) {
		kind = roundtrip.SetupBeginReported
		parts = append(parts, reportBegunSQL)
	}
	batch := tds.SQLBatch{Headers: tds.AllHeaders{Transaction: old.Descriptor}, Text: strings.Join(parts, "\n")}
	return query.Request{Kind: kind, Type: tds.PacketSQLBatch, Body: batch.Append(nil, v), EndsSpare: endsSpare}
}

// Apply runs a batch from Plan, or EmptyBatch. If begins is true, the batch also begins a transaction
// in advance (see spare.go).
func (l *Link) Apply(sql string, want *statement.Settings, begins bool) error {
	s := l.Session
	if s.needsReset {
		sql = s.owner.Login.Traits.AfterReset(sql)
	}
	count(l.Meters.Replays)
	from, sent := s.nextSettings(), deferred.Now()
	result, err := l.Run(setupBatch(sql, want, s.spare, begins, l.version()))
	s.noteSpare(&result, sent)
	switch {
	case err != nil:
		return err
	case result.Transaction.Opened() && !begins:
		return fmt.Errorf("%w: %w", ErrSettingsRefused, query.ErrBeganTransaction)
	case result.Error != nil:
		return fmt.Errorf("%w: %w", ErrSettingsRefused, result.Error)
	case s.spare.Exists() != begins, s.spare.Descriptor != 0 && !result.Transaction.Opened():
		return ErrSpareUnknown
	case s.Home() != "" && result.Database == "" && (from.Database() != want.Database() || from.Unknown().Has(statement.Database)):
		return ErrNotEntered
	}
	s.settings = *want
	s.Values.SettingsApplied()
	return nil
}

// ApplyAfterReset resets the session, and applies the settings in want.
func (l *Link) ApplyAfterReset(want *statement.Settings) error {
	l.Session.RequireReset()
	return l.Apply(cmp.Or(l.Session.Plan(want, 0), EmptyBatch), want, false)
}

// closedDatabaseErrors are the errors of USE for a database that is missing, offline or denied to the
// login.
var closedDatabaseErrors = []int32{911, 913, 916, 922, 924, 927, 942, 945, 952}

// ClosedDatabase returns the server's message if Apply has failed because of the owner's database,
// else nil.
func ClosedDatabase(err error) *tds.ServerError {
	serverErr, ok := errors.AsType[*tds.ServerError](err)
	if ok && errors.Is(err, ErrSettingsRefused) && slices.Contains(closedDatabaseErrors, serverErr.Number) {
		return serverErr
	}
	return nil
}

// InDatabase reports whether a request sent now would run in the wanted database and language. The
// node may not know which database the owner's own USE has selected. The session is then already in
// that database, so it counts as correct.
func (s *Session) InDatabase(want *statement.Settings) bool {
	has := &s.settings
	same := !has.Unknown().Has(statement.Database) && has.Database() == want.Database()
	return !s.needsReset && !s.lacksLanguage(want) && (want.Unknown().Has(statement.Database) || same)
}

// Enter switches a Foreign session to the wanted database and language. transaction is the
// descriptor of the open transaction, or 0.
//
// If the owner has asked for a reset, pass its status bits, and the same batch resets the session
// first. wasReset reports whether that reset took place. It is valid even if err is not nil.
func (l *Link) Enter(want *statement.Settings, transaction uint64, reset tds.Status) (wasReset bool, err error) {
	s := l.Session
	use, ok := statement.UseDatabase(*want, s.owner.Login.Base)
	setsLanguage := s.lacksLanguage(want) || reset != 0 && s.differingDefaults.Has(statement.Language)
	if setsLanguage {
		to := statement.Settings{}.WithDatabase(want.Database()).WithLanguage(want.Language())
		use, ok = statement.Replay(to.Forget(1<<statement.Database|1<<statement.Language), to, s.owner.Login.Base)
	}
	if !ok {
		return false, ErrNotEntered
	}
	from := s.settingsAfterReset()
	q := query.Batch(roundtrip.EnterDatabase, use+s.primaryCheck(&from), l.version())
	tds.SetTransaction(q.Body, transaction)
	q.Reset = reset
	if reset != 0 {
		s.Prepared.Forget()
	}
	result, err := l.Run(q)
	wasReset = reset != 0 && (result.Reset || err == nil)
	switch {
	case err != nil:
	case result.Error != nil:
		err = errors.Join(ErrSettingsRefused, result.Error)
	case result.Database == "":
		err = ErrNotEntered
	case setsLanguage:
		s.settings = s.settings.WithDatabase(want.Database()).WithLanguage(want.Language())
	default:
		s.settings = s.settings.WithDatabase(want.Database())
	}
	return wasReset, err
}

// OweLevel records an isolation level that the node has confirmed to the owner, but has not set on the
// server yet.
func (s *Session) OweLevel(level byte) {
	s.pendingLevel = level
	if s.settings.WithIsolation(level) == s.settings {
		s.pendingLevel = 0
	}
}

// ForgetLevel marks the isolation level as unknown, after a request that may or may not have set it.
func (s *Session) ForgetLevel() { s.settings = s.settings.Forget(1 << statement.Isolation) }

// RestoreLevel sets the level that OweLevel has recorded, if any. transaction is the descriptor of the
// open transaction, or 0.
func (l *Link) RestoreLevel(transaction uint64) error {
	s := l.Session
	if s.pendingLevel == 0 {
		return nil
	}
	level := statement.Settings{}.WithIsolation(s.pendingLevel)
	// Replay cannot fail, because every level has a SET statement.
	sql, _ := statement.Replay(level.Forget(1<<statement.Isolation), level, statement.Settings{})
	q := query.Batch(roundtrip.IsolationLevel, sql, l.version())
	if transaction != 0 {
		tds.SetTransaction(q.Body, transaction)
	}
	s.ForgetLevel() // a cancelled SET may have run
	result, err := l.Run(q)
	if err != nil {
		return err
	}
	if result.Error != nil {
		return fmt.Errorf("%w: %w", ErrSettingsRefused, result.Error)
	}
	s.settings, s.pendingLevel = s.settings.WithIsolation(s.pendingLevel), 0
	return nil
}

// SetOptions gives some options the values that they have in want, and leaves the rest of the session alone. transaction
// is the descriptor of the open transaction, or 0.
func (l *Link) SetOptions(o statement.Options, want *statement.Settings, transaction uint64) error {
	s := l.Session
	if err := l.RestoreLevel(transaction); err != nil {
		return err
	}
	to := s.settings.Adopt(*want, o)
	unknown := to.Unknown() // Replay refuses these
	sql, ok := statement.Replay(s.settings.Adopt(statement.Settings{}, unknown), to.Adopt(statement.Settings{}, unknown), s.owner.Login.Base)
	if !ok {
		return ErrSettingsRefused
	}
	q := query.Batch(roundtrip.SetupBatch, cmp.Or(sql, EmptyBatch), l.version())
	if transaction != 0 {
		tds.SetTransaction(q.Body, transaction)
	}
	result, err := l.Run(q)
	s.settings = to
	return cmp.Or(err, result.Err())
}
