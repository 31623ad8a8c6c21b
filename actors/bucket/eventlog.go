package bucket

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"net"
	"time"

	"sluice.internal/sluice.git/actors/bucket/servercheck"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/internal/loglimit"
)

// serverFullReportDuration is how long a server is reported as full after it last refused a
// login for that reason, because a full server may accept an occasional login.
const serverFullReportDuration = 10 * time.Second

// logRepeatInterval is the interval at which a continuing failure is logged.
const logRepeatInterval = time.Minute

// maxReported bounds the events that are reported within logRepeatInterval.
const maxReported = 64

// eventLog logs and counts the results of logins, resets and failovers. It suppresses repetitions.
type eventLog struct {
	bucket  string
	log     *slog.Logger
	metrics *Metrics

	failure  string // the last logged login failure; "" once the server responds
	failedAt time.Time

	reachedAt time.Time // when the server last answered a new connection
	server    servercheck.Monitor

	serverFullAt time.Time // when the server last refused a login because it was full

	warnings loglimit.Limiter[string] // by message

	resetLogged string // the last logged result of the reset check

	overloadedAt time.Time // when the queue was last overloaded; zero once the end is logged

	failovers map[backend.Event]time.Time // when each event was last reported; keys omit the database
}

// expire clears Gauges.NoRoom once serverFullReportDuration has passed.
func (l *eventLog) expire(now time.Time) {
	if now.Sub(l.serverFullAt) > serverFullReportDuration {
		l.metrics.Gauges.NoRoom.Store(nil)
	}
}

// logOrderChange logs a change of the queue's order. The return to FIFO is logged only after it has lasted
// for logRepeatInterval, so that a load near the capacity does not fill the log.
func (l *eventLog) logOrderChange(overloaded bool, waiting int, now time.Time) {
	switch logged := !l.overloadedAt.IsZero(); {
	case overloaded:
		l.overloadedAt = now
		if !logged {
			l.log.Warn("queued requests are timing out; serving those that can still finish", "bucket", l.bucket, "waiting", waiting)
		}
	case logged && now.Sub(l.overloadedAt) >= logRepeatInterval:
		l.overloadedAt = time.Time{}
		l.log.Info("queue has returned to FIFO order", "bucket", l.bucket)
	}
}

// noteResetCheck publishes the result of the newest connection's reset check, and
// logs a problem that is new.
func (l *eventLog) noteResetCheck(c *backend.Conn) {
	text := c.ResetCheck.Failure
	switch {
	case c.SingleClient():
		text += "; connections are closed instead of passing to another client"
	case c.ResetCheck.Cleaned != "":
		text = "a reset does not clear " + c.ResetCheck.Cleaned + "; connections get additional cleanup"
	}
	l.metrics.Gauges.ResetCheck.Store(&ResetStatus{Text: text, Failed: c.SingleClient()})
	if text != "" && text != l.resetLogged {
		l.resetLogged = text
		l.log.Warn("server failed the reset check", "bucket", l.bucket, "user", c.Key.User, "result", text)
	}
}

// logDialFailure logs a failed login to address. isolated means that the server accepts the logins of other pool keys.
func (l *eventLog) logDialFailure(m dialed, address string, isolated bool, now time.Time) {
	var level slog.Level
	what := "cannot connect to server"
	if refused := (*backend.LoginError)(nil); errors.As(m.err, &refused) {
		// A client's wrong password is logged by its session.
		level, what = slog.LevelDebug, "server rejected a login"
		if m.dial.req == nil {
			level = slog.LevelWarn
		}
		l.markReachable(now)
		inc(l.metrics.Dials.Refused)
		if isServerFull(refused) {
			what = "server is not accepting logins"
			level = l.throttledWarnLevel(what, now)
			l.serverFullAt = now
			text := refused.Error()
			l.metrics.Gauges.NoRoom.Store(&text)
		} else if m.dial.req.waitsOutRefusals() && isUnknownRefusal(m.err) {
			what = "server refuses logins for connected clients; their requests wait"
			level = l.throttledWarnLevel(what, now)
			if !isolated {
				l.metrics.Gauges.ServerError.Set(refused.Error(), now)
			}
		}
	} else if backend.CredentialRefusal(m.err) != nil {
		what = "cannot use a credential to log in to the server"
		inc(l.metrics.Dials.CalledOff)
		level = l.throttledWarnLevel(what, now)
	} else {
		inc(l.metrics.Dials.Unreachable)
		level = l.markUnreachable(m.err, outcomeOf(m.err, address) == serverUnreachable, now)
	}
	l.log.Log(context.Background(), level, what, "bucket", l.bucket, "user", m.login.Key.User, "database", m.login.Key.Database, "err", underlyingError(m.err))
}

func (l *eventLog) throttledWarnLevel(message string, now time.Time) slog.Level {
	if _, ok := l.warnings.Allow(message, logRepeatInterval, now); ok {
		return slog.LevelWarn
	}
	return slog.LevelDebug
}

// logCheckFailure reports a server that has failed a check, or has not answered a handshake that is still in progress.
func (l *eventLog) logCheckFailure(err error, now time.Time) {
	l.log.Log(context.Background(), l.markUnreachable(err, true, now), "cannot connect to server", "bucket", l.bucket, "err", err)
}

// markUnreachable publishes why the server cannot be reached, and returns the level at which to log that.
// inHandshake means that the attempt has failed before the login.
func (l *eventLog) markUnreachable(err error, inHandshake bool, now time.Time) slog.Level {
	l.server.Failed(inHandshake, now)
	text := underlyingError(err).Error()
	cause, _ := errors.AsType[*backend.DialError](err)
	l.metrics.Gauges.DialError.Store(cause)
	l.metrics.Gauges.Failure.Store(&text)
	if text == l.failure && now.Sub(l.failedAt) < logRepeatInterval {
		return slog.LevelDebug
	}
	l.failure, l.failedAt = text, now
	return slog.LevelWarn
}

// failingSince reports whether the server is unreachable, and that was logged after t.
func (l *eventLog) failingSince(t time.Time) bool { return l.failure != "" && l.failedAt.After(t) }

// markReachable records that the server responded.
func (l *eventLog) markReachable(now time.Time) {
	l.reachedAt = now
	l.metrics.Gauges.ContactAt.Store(now.Unix())
	l.server.Reached(now)
	if l.failure != "" {
		l.log.Info("server is reachable again", "bucket", l.bucket)
	}
	l.failure = ""
	l.metrics.Gauges.Failure.Store(nil)
	l.metrics.Gauges.Answering.Store(false)
	l.metrics.Gauges.Stalled.Store(false)
}

// noteCleaned counts and logs the result of a cleaning or health check.
func (l *eventLog) noteCleaned(m cleaned) {
	l.countCleaned(m)
	switch {
	case m.err == nil, errors.Is(m.err, net.ErrClosed): // success, or the connection was aborted meanwhile
	case errors.Is(m.err, backend.ErrKept): // not worth a warning: some applications cause this routinely
		l.log.Debug("closing backend: it has state that a reset does not clear", "bucket", l.bucket)
	default:
		l.metrics.CleanFailed.Inc()
		l.log.Warn("closing backend: reset failed", "bucket", l.bucket, "check", m.check, "err", m.err)
	}
}

func (l *eventLog) countCleaned(m cleaned) {
	switch {
	case m.err == nil && m.check:
		inc(l.metrics.Checked)
	case m.err == nil:
		inc(l.metrics.Cleaned)
	case errors.Is(m.err, net.ErrClosed): // the connection was aborted in the meantime
	case m.check:
		inc(l.metrics.CheckFailed)
	default:
		inc(l.metrics.Unclean)
	}
}

// reportFailover counts and logs an event. One failover causes an event for each database or
// connection, of which only the first is reported.
func (l *eventLog) reportFailover(e backend.Event, now time.Time) {
	key := e
	key.Database = ""
	maps.DeleteFunc(l.failovers, func(_ backend.Event, at time.Time) bool { return now.Sub(at) >= logRepeatInterval })
	if _, repeated := l.failovers[key]; repeated || len(l.failovers) >= maxReported {
		return
	}
	if l.failovers == nil {
		l.failovers = map[backend.Event]time.Time{}
	}
	l.failovers[key] = now
	delete(l.failovers, backend.Event{Kind: e.Kind, From: e.To, To: e.From}) // so that the next failback is reported
	if count := l.metrics.Failovers; count != nil {
		count(string(e.Kind)).Inc()
	}
	text := "server failover detected"
	switch e.Kind {
	case backend.RoleError:
		text = "server reports that a database is read-only or not primary; replacing its connections"
	case backend.Unresponsive:
		text = "server stopped responding; aborting its connections"
	}
	l.log.Warn(text, "bucket", l.bucket, "reason", string(e.Kind), "database", e.Database, "from", e.From, "to", e.To)
}
