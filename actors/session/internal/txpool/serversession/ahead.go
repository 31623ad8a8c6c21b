package serversession

import (
	"sluice.internal/sluice.git/actors/backend"
	"sluice.internal/sluice.git/actors/session/internal/txpool/deferred"
	"sluice.internal/sluice.git/actors/session/internal/txpool/query"
	"sluice.internal/sluice.git/actors/statement"
	"sluice.internal/sluice.git/internal/pooling/roundtrip"
	"sluice.internal/sluice.git/tds"
)

// When a client releases a session, the node may guess the next owner's setup batch and send it at
// once. The round trip then happens while the connection is idle. The response stays unread until
// the next owner or backend.Conn.Clean reads it.
//
// A wrong guess costs time, but never exposes one client's state to another. The session still
// counts as needing a reset until the next owner has read the server's acknowledgement and found
// exactly the settings that it wants.
//
// A setup with USE is never sent ahead. USE can wait for a lock on one tenant's database, and the
// next owner may be another tenant.

// setupAhead describes a setup batch whose response is unread.
type setupAhead struct {
	resets, begins bool
	reportsBegin   bool // the batch confirms its BEGIN with a PRINT, for TDS 7.1; see reported.go
	sent           deferred.Mark
	trips          *roundtrip.Counters
}

func (a setupAhead) kind() roundtrip.Kind {
	switch {
	case a.reportsBegin && a.resets:
		return roundtrip.SetupBeginReported
	case a.reportsBegin:
		return roundtrip.BeginAheadReported
	case !a.resets:
		return roundtrip.BeginAhead
	case a.begins:
		return roundtrip.SetupBegin
	}
	return roundtrip.SetupBatch
}

// ownerHistory is the recent ownership history of a session, from which predictSetup predicts the next owner.
type ownerHistory struct {
	lastFingerprint  uint64 // settings fingerprint of the last client that took the session over from another
	settingsRepeated bool   // the last two new owners had the same settings, and no reset was sent ahead since
	resumed          bool   // the current owner was also the previous one
}

// recordNewOwner records that a client with the given settings has taken the session over.
func (c *ownerHistory) recordNewOwner(settings uint64) {
	*c = ownerHistory{lastFingerprint: settings, settingsRepeated: settings == c.lastFingerprint}
}

// Print returns a fingerprint of the settings and of whether the client needs a BEGIN. The bucket uses
// it only to prefer connections, so collisions are harmless.
func Print(settings *statement.Settings, begins bool) uint64 {
	if begins {
		return settings.Fingerprint() + 1
	}
	return settings.Fingerprint()
}

// predictSetup decides whether to send a reset, a BEGIN or both before the next owner is known. It
// makes one of two guesses:
//
//   - If the last two clients had the same settings, a third such client comes next. It will need a
//     reset.
//   - If the owner got its own session back last time, it will again. It will need at most a BEGIN.
func (s *Session) predictSetup(settings *statement.Settings, wantsBegin bool) (resets, begins bool) {
	values := s.owner.Values
	switch {
	case s.conn.Session.Print == 0 || s.owner.Login.Traits.Leaves():
		return false, false
	case !s.Has(settings) || s.spare.Exists():
		return false, false // the owner's request has not run
	case values.IsReader():
		return false, false // the client reads values such as @@ROWCOUNT, so leave them on the server
	case s.checkouts.settingsRepeated && s.checkouts.lastFingerprint == settings.Fingerprint() && !s.Foreign() && settings.Database() == "":
		resets = !settings.Context() && values.SurvivesReset(&s.Values) // context values differ from client to client
		return resets, resets && wantsBegin
	}
	return false, s.checkouts.resumed && wantsBegin && values.Blank() && !s.Prepared.Due()
}

// Departure describes an owner that releases its session.
type Departure struct {
	Settings *statement.Settings
	// Begins reports whether a BEGIN sent in advance would be useful. It returns true if the owner
	// has a deferred transaction that a plain BEGIN can start under the given settings (see
	// deferred.Spare).
	Begins func(*statement.Settings) bool
	// Idle means that the session is likely to stay idle for a moment.
	Idle bool
}

// SendAhead sends the next owner's setup batch in advance, if it can predict one. It also stores the
// fingerprint by which the bucket matches the session to a client. After an error the connection is broken.
func (l *Link) SendAhead(d Departure) error {
	s := l.Session
	shared := &s.conn.Session
	if shared.Unread {
		return nil
	}
	wantsBegin := d.Begins(&s.settings) && s.AcceptsSpares()
	shared.Print = Print(&s.settings, wantsBegin)
	if !d.Idle {
		return nil
	}
	resets, begins := s.predictSetup(d.Settings, wantsBegin)
	if !resets && !begins {
		return nil
	}
	sql, status := "", tds.Status(0)
	if resets {
		var ok bool
		if sql, ok = statement.Replay(s.settingsAfterReset(), s.settings, s.owner.Login.Base); !ok || sql == "" && !begins {
			return nil
		}
		status, s.checkouts.settingsRepeated = tds.StatusReset, false
		s.RequireReset()
		count(l.Meters.Resets)
		count(l.Meters.Replays)
	} else {
		shared.Print = ^shared.Print // do not match other clients, which would still need a reset
	}
	s.Values.Queried(false)
	shared.Unread = true
	q := setupBatch(sql, &s.settings, s.spare, begins, l.version())
	s.ahead = setupAhead{resets: resets, begins: begins, reportsBegin: reportsSpare(q.Kind), sent: deferred.Now(), trips: l.Meters.RoundTrips}
	s.markSpareUnconfirmed(q.Kind)
	return l.Wire.Send(l.packets(&q, status))
}

// WasResetAhead reports whether a connection has been reset for its next owner.
func WasResetAhead(c *backend.Conn) bool {
	return c.Session.Unread && c.Session.State.(*Session).ahead.resets
}

// ReadAhead reads the response to the batch that SendAhead sent, if there is one. If the batch
// reset the session and applied exactly the wanted settings, no further reset is due. If want is
// nil, a due reset stays due.
func (l *Link) ReadAhead(want *statement.Settings) error {
	s := l.Session
	if !s.conn.Session.Unread {
		return nil
	}
	if err := l.Supervisor.Begin(false); err != nil {
		return err
	}
	ahead := s.takeAhead(l.Awaited && !s.conn.Readable())
	s.conn.Session.Unread = false
	l.in = queryResponse{request: query.Request{Kind: ahead.kind()}, session: s}
	err := l.read(false)
	if err == nil {
		s.noteBegunReport(&l.in, ahead.sent)
	}
	result := &l.in.Result
	s.noteSpare(result, ahead.sent)
	l.Supervisor.End(ahead.kind(), result, ahead.resets, err)
	return s.acceptAhead(ahead, result, want, err)
}

func (s *Session) acceptAhead(ahead setupAhead, result *query.Result, want *statement.Settings, err error) error {
	switch {
	case err != nil:
		return err
	case ahead.resets && !confirmsReset(&result.Summary, ahead.kind(), s.owner.Login.Format.Version):
		return ErrNotReset
	case result.Failed: // the request's own setup runs instead, and reports the error if it recurs
		s.RequireReset()
	case ahead.begins && !s.spare.Exists():
		return ErrSpareUnknown
	case ahead.resets && want != nil && !s.Foreign() && s.settings == *want:
		s.ResetAcknowledged()
		s.settings = *want
	}
	return nil
}

// takeAhead returns the setup batch that was sent in advance, before its response is read, and counts
// its round trip.
func (s *Session) takeAhead(waited bool) setupAhead {
	ahead := s.ahead
	ahead.trips.Count(ahead.kind().Purpose(), waited)
	s.ahead = setupAhead{}
	return ahead
}
