package txpool

import (
	"sluice.internal/sluice.git/actors/backend"
	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/actors/session/internal/deferred"
	"sluice.internal/sluice.git/actors/session/internal/query"
	"sluice.internal/sluice.git/actors/session/internal/response"
	"sluice.internal/sluice.git/actors/statement"
	"sluice.internal/sluice.git/internal/roundtrip"
	"sluice.internal/sluice.git/tds"
)

// A client that releases a backend may send the setup that the next user is likely to need, so
// that the round trip passes while the backend is idle. Nobody waits for the response: the next
// user reads it first, or else backend.Conn.Clean does.
//
// A wrong guess costs time but never isolation. A reset stays due until a client has read the
// acknowledgement, and has found the settings to be exactly its own. A setup with USE is never sent
// ahead: USE waits for a lock on one tenant's database, and the next user may be another tenant.

// setupAhead describes a setup batch whose response is unread.
type setupAhead struct {
	resets, begins bool
	sent           deferred.Mark
	trips          *roundtrip.Counters
}

func (a setupAhead) purpose() roundtrip.Purpose {
	if a.resets {
		return roundtrip.Setup
	}
	return roundtrip.Begin
}

// checkouts is what a backend's recent checkouts suggest about the next one.
type checkouts struct {
	arrival  uint64 // fingerprint of the settings of the last client that took it over from another
	repeated bool   // the one before needed the same, and no reset has been sent ahead since
	resumed  bool   // the current user also had it last
}

// handOver records that a client with some settings has taken the backend over.
func (c *checkouts) handOver(settings uint64) {
	*c = checkouts{arrival: settings, repeated: settings == c.arrival}
}

// setupPrint identifies some settings and the client's need for a BEGIN. The bucket chooses
// backends by it, so collisions are harmless.
func (p *Pool) setupPrint(settings *statement.Settings) uint64 {
	if p.takesSpare(settings) {
		return settings.Fingerprint() + 1
	}
	return settings.Fingerprint()
}

// needsUse reports whether a reset would take the backend out of its current database.
func (s *backendSession) needsUse() bool {
	return s.neutral || s.settings.Database() != ""
}

// guessSetup decides what to send ahead on a backend that the client is releasing. It guesses
// that two clients in a row with the same settings are followed by a third, and that a client
// which has resumed its own backend will do so again.
func (p *Pool) guessSetup(l *bucket.Lease, s *backendSession) (resets, begins bool) {
	settings := &p.state.Settings
	switch {
	case l.Conn.Session.Print == 0 || l.InDemand() || p.conn.Lane().IsBeside() || p.login.traits.Leaves():
		return false, false
	case s.needsReset || s.spare.Descriptor != 0 || s.settings != *settings || l.Conn.Session.Unread:
		return false, false // the client's request has not run
	case p.values.IsReader():
		return false, false // the server's own values are better than restored ones
	case s.checkouts.repeated && s.checkouts.arrival == settings.Fingerprint() && !s.needsUse():
		resets = !settings.Context() && p.values.SurvivesReset(&s.values) // context values differ from client to client
		return resets, resets && p.takesSpare(settings)
	}
	return false, s.checkouts.resumed && p.takesSpare(settings) && p.values.Blank() && !s.prepared.Due()
}

// sendAhead sends the setup that guessSetup chooses, if any. After an error the backend is broken.
func (p *Pool) sendAhead(l *bucket.Lease, s *backendSession) error {
	if !l.Conn.Session.Unread {
		l.Conn.Session.Print = p.setupPrint(&s.settings)
	}
	resets, begins := p.guessSetup(l, s)
	if !resets && !begins {
		return nil
	}
	metrics := p.conn.Bucket().Metrics
	sql, status := "", tds.Status(0)
	if resets {
		var ok bool
		if sql, ok = statement.Replay(p.login.afterReset(s), s.settings, p.login.base); !ok || sql == "" && !begins {
			return nil
		}
		status, s.checkouts.repeated = tds.StatusReset, false
		s.requireReset()
		client.Inc(metrics.Resets)
		client.Inc(metrics.Replays)
	} else {
		l.Conn.Session.Print = ^l.Conn.Session.Print // another client would still need a reset
	}
	s.values.Queried(false)
	l.Conn.Session.Unread = true
	s.ahead = setupAhead{resets: resets, begins: begins, sent: deferred.Now(), trips: metrics.RoundTrips}
	q := setupBatch(sql, s.spare, begins, p.conn.Version())
	_, err := l.Conn.Net.Write(tds.AppendMessage(nil, q.Type, status, 0, p.conn.PacketSize(), q.Body))
	p.reportFailure(s.ahead.purpose(), new(query.Result), err)
	return err
}

// resetAhead reports whether a backend has been reset for its next user.
func resetAhead(c *backend.Conn) bool {
	return c.Session.Unread && c.Session.State.(*backendSession).ahead.resets
}

// readAhead reads the response to a setup that was sent ahead, if there is one. The backend needs
// no other reset if that setup is the one which the request needs.
func (w preparation) readAhead() error {
	p, r, s, c := w.p, w.r, w.s, w.p.lease.Conn
	if !c.Session.Unread {
		return nil
	}
	if !p.control.beginQuery(r.pollAt()) {
		return query.ErrCancelled
	}
	ahead := s.takeAhead(!c.Readable())
	c.Session.Unread = false
	in := &queryResponse{session: s, version: p.conn.Version()}
	err := r.readQuery(in)
	p.control.endQuery()
	result := in.Result
	p.reportFailure(ahead.purpose(), &result, err)
	s.noteSpare(&result, ahead.sent)
	if ahead.resets {
		p.reportRefusedReset(&result.Summary)
	}
	switch {
	case err != nil:
		return err
	case ahead.resets && !resetDone(&result.Summary, p.conn.Version()):
		return errNotReset
	case result.Failed: // the request's own setup will meet the same error, or not
		s.requireReset()
	case ahead.begins && s.spare.Descriptor == 0:
		return errSpareUnknown
	case ahead.resets && s.settings == r.judged.want:
		p.resetAcknowledged(s)
		s.settings = r.judged.want
	}
	return nil
}

// takeAhead returns the setup whose response is about to be read, and counts its round trip.
func (s *backendSession) takeAhead(waited bool) setupAhead {
	ahead := s.ahead
	ahead.trips.Count(ahead.purpose(), waited)
	s.ahead = setupAhead{}
	return ahead
}

// resetDone reports whether the complete response to a message with the reset bit proves the reset.
func resetDone(found *response.Summary, v tds.Version) bool {
	return found.Reset || !response.AcknowledgesResets(v) && !found.RefusedReset(v)
}
