package session

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/actors/session/internal/login"
	"sluice.internal/sluice.git/auth/credential"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/internal/loglimit"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/tds"
)

// logEnd logs the end of a session. The level is info if the session failed, waited long for a
// backend, or is sampled (Routing.ClientSample). It is debug for other sessions, and for failures
// that logThrottle suppresses. logEnd allocates nothing for an ordinary session that is not logged.
func (s *Session) logEnd(err error) {
	r := s.srv.Routing.Load()
	longestWait := s.conn.Usage.Settle()
	if errors.Is(err, client.ErrDeparted) { // the client is still connected
		return
	}
	level, requested := slog.LevelDebug, false
	suppress, suppressed := s.srv.logThrottle.suppresses(err, time.Now())
	switch {
	case suppress:
	case r.ClientSlow > 0 && longestWait >= r.ClientSlow, r.ClientSample > 0 && s.srv.endedSessions.Add(1)%uint64(r.ClientSample) == 0:
		level, requested = slog.LevelInfo, true
	case err != nil:
		level = slog.LevelInfo
	}
	if s.srv.Log.Enabled(context.Background(), level) {
		s.writeEnd(level, err, suppressed, requested)
	}
}

// writeEnd writes the log line for the end of a session. The log's rate limit does not apply if the line
// records a failed authentication, or if Routing.ClientSlow or ClientSample has selected it (requested).
func (s *Session) writeEnd(level slog.Level, err error, suppressed int, requested bool) {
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
	if e, ok := errors.AsType[*credential.Error](err); ok && e.Err != nil {
		attrs = append(attrs, slog.Any("cause", e.Err))
	} else if e, ok := errors.AsType[*refusal.Error](err); ok && e.Cause == refusal.NotRecovered {
		attrs = append(attrs, slog.Any("cause", e.Err))
	}
	if suppressed > 0 {
		attrs = append(attrs, slog.Int("others_before", suppressed))
	}
	log := s.srv.Log
	if requested || failedAuthentication(err) {
		log = loglimit.Unlimited(log)
	}
	log.LogAttrs(context.Background(), level, text, attrs...)
}

func failedAuthentication(err error) bool {
	if e, ok := errors.AsType[*refusal.Error](err); ok {
		switch e.Cause {
		case refusal.LoginRejected, refusal.BucketForbidden, refusal.WrongCertificate, refusal.CredentialRejected:
			return true
		}
	}
	refused, ok := errors.AsType[*backend.LoginError](err)
	return ok && slices.ContainsFunc(refused.Errors, func(e *tds.ServerError) bool { return e.Number == refusal.LoginFailed })
}

// endReason returns the log's "reason" field.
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

// logThrottle keeps mass rejections from flooding the log. It allows one line per second for each
// reason. That line reports how many others were suppressed before it.
type logThrottle struct{ reasons loglimit.Limiter[string] }

// suppresses reports whether to suppress the line about a client that ended with err. If not, suppressed
// is the number of lines suppressed before it.
func (s *logThrottle) suppresses(err error, now time.Time) (suppress bool, suppressed int) {
	if err == nil { // the common case must not allocate
		return false, 0
	}
	reason, refused := "", (*refusal.Error)(nil)
	if !errors.As(err, &refused) {
		if reason = endReason(err); reason != login.TimedOut && !errors.Is(err, client.ErrLeftQueue) && !errors.Is(err, login.ErrTLSMismatch) {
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
	suppressed, ok := s.reasons.Allow(reason, time.Second, now)
	return !ok, suppressed
}
