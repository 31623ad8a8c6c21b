package txpool

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/actors/session/internal/deferred"
	"sluice.internal/sluice.git/actors/session/internal/query"
	"sluice.internal/sluice.git/actors/statement"
	"sluice.internal/sluice.git/internal/roundtrip"
	"sluice.internal/sluice.git/tds"
)

// restorer gives a backend that was just acquired the settings of a client.
type restorer struct {
	server  query.Runner
	session *backendSession
	login   *backendLogin
	replays client.Counter // may be nil
}

// resetAlone is a batch that exists only to carry a reset.
const resetAlone = "IF 1 = 0 SELECT 1"

var errSettingsRefused = errors.New("session: the server rejected the session settings")

// plan returns the batch that gives the backend some settings, "" if it needs none. It asks for
// a reset if nothing else can undo what the backend has. isolation is a level that is about to
// be set in another way, or 0.
func (t restorer) plan(want *statement.Settings, isolation byte) string {
	for {
		sql, ok := statement.Replay(t.from().WithIsolation(isolation), *want, t.login.base)
		if ok || t.session.needsReset {
			return sql + t.login.primaryCheck(t.session, t.from())
		}
		t.session.requireReset()
	}
}

// from returns the settings that the backend has when its next message runs.
func (t restorer) from() statement.Settings {
	if t.session.needsReset {
		return t.login.afterReset(t.session)
	}
	return t.session.settings
}

// setupBatch returns the request that rolls back a spare transaction, if there is one, runs sql,
// and may begin a new one.
func setupBatch(sql string, old deferred.Spare, begins bool, v tds.Version) query.Request {
	parts := make([]string, 0, 3)
	if old.Descriptor != 0 {
		parts = append(parts, rollBackSpare)
	}
	if sql != "" {
		parts = append(parts, sql)
	}
	if begins {
		parts = append(parts, beginSpare)
	}
	batch := tds.SQLBatch{Headers: tds.AllHeaders{Transaction: old.Descriptor}, Text: strings.Join(parts, "\n")}
	return query.Request{Purpose: roundtrip.Setup, Type: tds.PacketSQLBatch, Body: batch.Append(nil, v)}
}

// apply runs a batch of plan, or resetAlone. With begins it leaves a spare transaction.
func (t restorer) apply(sql string, want *statement.Settings, begins bool) error {
	s := t.session
	if s.needsReset {
		sql = t.login.traits.AfterReset(sql)
	}
	client.Inc(t.replays)
	from, sent := t.from(), deferred.Now()
	result, err := t.server.Run(setupBatch(sql, s.spare, begins, t.login.format.Version))
	switch s.noteSpare(&result, sent); {
	case err != nil:
		return err
	case result.Transaction.Opened() && !begins:
		return fmt.Errorf("%w: %w", errSettingsRefused, query.ErrBeganTransaction)
	case result.Error != nil:
		return fmt.Errorf("%w: %w", errSettingsRefused, result.Error)
	case result.Transaction.Opened() != begins, !begins && s.spare.Descriptor != 0:
		return errSpareUnknown
	}
	if s.neutral && (from.Database() != want.Database() || from.Unknown().Has(statement.Database)) {
		if err := confirmDatabase(&result); err != nil {
			return err
		}
	}
	s.settings = *want
	s.values.SettingsApplied()
	return nil
}

// applyAfterReset resets the backend, and gives it some settings.
func (t restorer) applyAfterReset(want *statement.Settings) error {
	t.session.requireReset()
	return t.apply(cmp.Or(t.plan(want, 0), resetAlone), want, false)
}

// closedDatabases are the errors of USE for a database that is gone, or closed to the login.
var closedDatabases = []int32{911, 913, 916, 922, 924, 927, 942, 945, 952}

// closedDatabase returns the server's message if apply failed because of the client's database,
// else nil.
func closedDatabase(err error) *tds.ServerError {
	serverErr, ok := errors.AsType[*tds.ServerError](err)
	if ok && errors.Is(err, errSettingsRefused) && slices.Contains(closedDatabases, serverErr.Number) {
		return serverErr
	}
	return nil
}
