package session

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"sluice.internal/sluice.git/actors/backend"
	"sluice.internal/sluice.git/actors/refusal"
	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/actors/session/internal/login"
)

// logEnd writes the one line about a session that has ended, if there is one
// to write: it failed, it once waited long, it is one of the sample, or
// everything is logged. For others nothing is allocated.
func (s *Session) logEnd(err error) {
	r := s.srv.Routing.Load()
	longestWait := s.conn.Usage.Settle()
	level := slog.LevelDebug
	skips, leftOut := s.srv.storms.skips(err, time.Now())
	switch {
	case skips:
	case err != nil, r.ClientSlow > 0 && longestWait >= r.ClientSlow:
		level = slog.LevelInfo
	case r.ClientSample > 0 && s.srv.finished.Add(1)%uint64(r.ClientSample) == 0:
		level = slog.LevelInfo
	}
	if s.srv.Log.Enabled(context.Background(), level) {
		s.writeEnd(level, err, leftOut)
	}
}

func (s *Session) writeEnd(level slog.Level, err error, leftOut int) {
	text := "client disconnected"
	if refused := (*backend.LoginError)(nil); errors.As(err, &refused) {
		text = "login rejected by the server"
	} else if _, unserved := s.conn.Service().(client.NoService); err != nil && unserved {
		text = "client disconnected before login completed"
	}
	attrs := s.conn.Status(s.conn.Now()).LogAttrs(s.conn.Owner().ID(), s.conn.Address().String(), endReason(err))
	if err != nil {
		attrs = append(attrs, slog.Any("err", err))
	}
	if leftOut > 0 {
		attrs = append(attrs, slog.Int("others_before", leftOut))
	}
	s.srv.Log.LogAttrs(context.Background(), level, text, attrs...)
}

// endReason is why a session ended, in a word.
func endReason(err error) string {
	var own *refusal.Error
	var refused *backend.LoginError
	var gone *client.LostError
	switch {
	case err == nil:
		return "client_left"
	case errors.As(err, &own):
		return own.Cause.String()
	case errors.As(err, &refused):
		return "login_refused"
	case errors.As(err, &gone):
		return gone.Side + "_lost"
	}
	return login.FailureReason(err)
}

// stormLog keeps the log short while clients are turned away in storms: for each reason
// one line a second is logged, with how many clients were left out since the last.
type stormLog struct {
	mu   sync.Mutex
	last map[string]*stormLine // by reason
}

// stormLine is the last line that was logged for a reason.
type stormLine struct {
	at      time.Time
	leftOut int // clients since then
}

// skips reports whether nothing is to be logged about a client that ended by err.
// Else leftOut is how many clients were left out before it.
func (s *stormLog) skips(err error, now time.Time) (skips bool, leftOut int) {
	if err == nil { // as most do: nothing is allocated
		return false, 0
	}
	reason, refused := "", (*refusal.Error)(nil)
	if !errors.As(err, &refused) {
		if reason = endReason(err); reason != login.TimedOut {
			return false, 0
		}
	} else {
		switch refused.Cause {
		case refusal.TooManyClients, refusal.TooManyLogins, refusal.TooManyFailedLogins, refusal.OutOfFiles, refusal.QueueFull, refusal.PoolExhausted:
			reason = refused.Cause.String()
		default:
			return false, 0
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	line := s.last[reason]
	if line == nil {
		if s.last == nil {
			s.last = map[string]*stormLine{}
		}
		line = &stormLine{}
		s.last[reason] = line
	}
	if now.Sub(line.at) < time.Second {
		line.leftOut++
		return true, 0
	}
	leftOut, line.leftOut, line.at = line.leftOut, 0, now
	return false, leftOut
}
