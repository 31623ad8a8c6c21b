package serversession

import (
	"sluice.internal/sluice.git/actors/session/txpool/deferred"
	"sluice.internal/sluice.git/actors/session/txpool/forecast"
	"sluice.internal/sluice.git/actors/session/txpool/query"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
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
	settings       statement.Settings // those that the batch leaves, if it succeeds
	resets, begins bool
	reportsBegin   bool // the batch confirms its BEGIN with a PRINT, for TDS 7.1; see reported.go
	sent           deferred.Timestamp
	trips          *roundtrip.Counters
}

func (a *setupAhead) kind() roundtrip.Kind {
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

// checkout describes how the current owner got the session.
type checkout struct {
	wanted  uint64 // the fingerprint of the settings that its request needed
	handoff bool   // another client, or none, had the session before, and the forecast has not counted that yet
	resumed bool   // the owner was also the previous one
}

// Print returns a fingerprint of the settings and of whether the client needs a BEGIN. The bucket uses
// it only to prefer connections, so collisions are harmless.
func Print(settings *statement.Settings, begins bool) uint64 {
	if begins {
		return settings.Fingerprint() + 1
	}
	return settings.Fingerprint()
}

// keepsOwnerValues reports whether the session must stay as its owner has left it.
func (s *Session) keepsOwnerValues(d *Departure) bool {
	ran := s.Has(d.Settings) && !s.spare.Exists()
	return !d.Idle || !ran || s.owner.Login.Traits.Leaves() || s.owner.Values.IsReader() // a reader uses values such as @@ROWCOUNT
}

// predictAfterHandoff returns the setup to send with a reset, or the zero Setup. A client that has taken the session from
// another will probably be followed by a third, so the pool's forecast decides.
func (s *Session) predictAfterHandoff(d *Departure, wantsBegin bool) forecast.Setup {
	if s.Foreign() || !isCommonSetup(d.Settings) {
		return s.forecast.Offer(nil, false)
	}
	var needed *forecast.Setup
	// A client that changes its settings with each use, as after a driver's reset, does not need them in advance.
	if d.Settings.Fingerprint() == s.checkout.wanted {
		needed = &forecast.Setup{Settings: *d.Settings, Begins: wantsBegin}
	}
	return s.forecast.Offer(needed, !s.keepsOwnerValues(d) && s.owner.Values.SurvivesReset(&s.Values))
}

// isCommonSetup reports whether settings can be applied before the next owner is known. Context values differ from
// client to client.
func isCommonSetup(settings *statement.Settings) bool {
	return settings.Database() == "" && !settings.Context() && settings.Unfollowed() == 0 && settings.Executes()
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
	beginsAgain := s.checkout.resumed && wantsBegin
	switch {
	case s.checkout.handoff:
		s.checkout.handoff = false
		return l.resetAhead(s.predictAfterHandoff(&d, wantsBegin))
	case beginsAgain && !s.keepsOwnerValues(&d) && s.owner.Values.Blank() && !s.Prepared.Due():
		// An owner that got its own session back will probably do so again. Other clients would still need a reset.
		shared.Print = ^shared.Print
		return l.sendAhead("", setupAhead{settings: s.settings, begins: true})
	}
	return nil
}

// resetAhead sends a reset with the given setup, unless that needs no batch.
func (l *Link) resetAhead(next forecast.Setup) error {
	s := l.Session
	if next == (forecast.Setup{}) {
		return nil
	}
	sql, ok := statement.Replay(s.settingsAfterReset(), next.Settings, s.owner.Login.Base)
	empty := sql == "" && !next.Begins
	if !ok || empty || next.Begins && !s.AcceptsSpares() {
		s.forecast.Withdraw()
		return nil
	}
	s.RequireReset()
	count(l.Meters.Resets)
	count(l.Meters.Replays)
	if s.settings.Level() != next.Settings.Level() { // a reset may keep the level, and the batch may fail
		s.ForgetLevel()
	}
	s.conn.Session.Print = Print(&next.Settings, next.Begins)
	return l.sendAhead(sql, setupAhead{settings: next.Settings, resets: true, begins: next.Begins})
}

func (l *Link) sendAhead(sql string, ahead setupAhead) error {
	s, status := l.Session, tds.Status(0)
	if ahead.resets {
		status = tds.StatusReset
	}
	s.Values.Queried(false)
	s.conn.Session.Unread = true
	q := setupBatch(sql, &ahead.settings, s.spare, ahead.begins, l.version())
	ahead.reportsBegin = reportsSpare(q.Kind)
	ahead.sent = deferred.Now()
	ahead.trips = l.Meters.RoundTrips
	s.ahead = ahead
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
	return s.acceptAhead(&ahead, result, want, err)
}

func (s *Session) acceptAhead(ahead *setupAhead, result *query.Result, want *statement.Settings, err error) error {
	switch {
	case err != nil:
		return err
	case ahead.resets && !confirmsReset(&result.Summary, ahead.kind(), s.owner.Login.Format.Version):
		return ErrNotReset
	case result.Failed: // the request's own setup runs instead, and reports the error if it recurs
		s.RequireReset()
	case ahead.begins && !s.spare.Exists():
		return ErrSpareUnknown
	case ahead.resets && want != nil && !s.Foreign() && ahead.settings == *want:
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
