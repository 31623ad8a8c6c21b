package bucket

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"strings"
	"time"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/actors/backend"
	"sluice.internal/sluice.git/actors/bucket/internal/logins"
	"sluice.internal/sluice.git/actors/refusal"
	"sluice.internal/sluice.git/tds"
)

func (g *Governor) dialDone(c *actor.Context[Msg], m dialed, now time.Time) {
	r := m.dial.req
	if m.conn != nil {
		g.conns[m.conn] = struct{}{}
	}
	switch {
	case m.err == nil:
		inc(g.cfg.Metrics.Dials.Opened)
		g.answers()
		g.noteResetCheck(m.conn)
		g.publishPrimary()
		if r != nil {
			g.learn(c, r)
		}
	case errors.Is(m.err, errLost), errors.Is(m.err, errLoginUnknown), errors.Is(m.err, errNoAnswer), errors.Is(m.err, backend.ErrEnclaves):
		// Nothing was tried, or it was called off.
		inc(g.cfg.Metrics.Dials.CalledOff)
	default:
		g.dialFailed(m, now)
	}
	if r == nil {
		g.run(c, g.state.warmed(m.dial, m.login, m.conn, m.err, now))
		return
	}
	g.run(c, g.state.dialed(m.dial, m.conn, m.err, now))
}

// noteResetCheck publishes the reset check of the newest connection, and logs a new finding.
func (g *Governor) noteResetCheck(c *backend.Conn) {
	text := c.ResetCheck.Failure
	switch {
	case c.SingleClient():
		text += "; connections are closed instead of passing to another client"
	case c.ResetCheck.Cleaned != "":
		text = "a reset does not clear " + c.ResetCheck.Cleaned + "; connections get additional cleanup"
	}
	g.cfg.Metrics.Gauges.ResetCheck.Store(&ResetStatus{Text: text, Failed: c.SingleClient()})
	if text != "" && text != g.resetLogged {
		g.resetLogged = text
		g.cfg.Log.Warn("server failed the reset check", "bucket", g.cfg.ID, "user", c.Key.User, "result", text)
	}
}

// learn gives the login for MinIdle the shape of the first client that has the
// same credentials: what its driver fixes at login, such as application name
// and feature extensions, decides which clients a connection fits. Connections
// of the guessed shape make room for such ones. A client of another database than
// the configured one shows nothing: the same credentials may be another user's.
func (g *Governor) learn(c *actor.Context[Msg], r *Request) {
	w := g.cfg.Warm
	if w == nil || r.Digest != w.Digest || w.Key.Database != "" && !strings.EqualFold(r.Key.Database, w.Key.Database) {
		return
	}
	g.state.minIdle.renew(true) // the server accepts the login
	if !w.Guess || r.Login == nil {
		return
	}
	login := *r.Login
	g.cfg.Warm = &Warm{Login: &login, Key: r.Key, Digest: w.Digest}
	if r.Key != w.Key {
		g.run(c, g.state.closeIdleOf(w.Key, "fits no client"))
	}
}

func (g *Governor) dialFailed(m dialed, now time.Time) {
	level, what := slog.LevelWarn, "cannot connect to server"
	if refused := (*backend.LoginError)(nil); errors.As(m.err, &refused) {
		// A wrong password is the client's business; the session logs it.
		level, what = slog.LevelDebug, "server rejected a login"
		if m.dial.req == nil {
			level = slog.LevelWarn
		}
		g.answers()
		inc(g.cfg.Metrics.Dials.Refused)
		if hasNoRoom(refused) {
			level, what = slog.LevelWarn, "server is not accepting logins"
			if now.Sub(g.noRoomLogged) < repeatAfter {
				level = slog.LevelDebug
			} else {
				g.noRoomLogged = now
			}
			g.noRoomAt = now
			text := refused.Error()
			g.cfg.Metrics.Gauges.NoRoom.Store(&text)
		}
	} else {
		inc(g.cfg.Metrics.Dials.Unreachable)
		text := behind(m.err).Error()
		g.cfg.Metrics.Gauges.Failure.Store(&text)
		if text == g.failure && now.Sub(g.failedAt) < repeatAfter {
			level = slog.LevelDebug
		} else {
			g.failure, g.failedAt = text, now
		}
	}
	g.cfg.Log.Log(context.Background(), level, what, "bucket", g.cfg.ID, "user", m.login.Key.User, "database", m.login.Key.Database, "err", behind(m.err))
}

// noRoomFor is for how long a server is shown to take no logins: one that is full may
// take one now and then.
const noRoomFor = 10 * time.Second

// repeatAfter is the time after which a failure that goes on is logged again.
const repeatAfter = time.Minute

// answers notes that the server answers.
func (g *Governor) answers() {
	if g.failure != "" {
		g.cfg.Log.Info("server is reachable again", "bucket", g.cfg.ID)
	}
	g.failure = ""
	g.cfg.Metrics.Gauges.Failure.Store(nil)
}

func (g *Governor) dial(d *dial) {
	r, cfg := d.req, g.cfg
	target := cfg.Target
	var (
		login *tds.Login7
		id    logins.ID
	)
	if r != nil {
		r.dialing.Store(time.Now().UnixNano())
		login, id = r.Login, r.loginID()
		if login == nil {
			if login = g.state.logins.Load(id); login != nil {
				login.HostName, login.Database = cmp.Or(r.HostName, login.HostName), r.Key.Database
				login.ClientPID = r.Key.ProcessID
			}
		}
		id.Key = r.Key
	} else {
		login, id = cfg.Warm.Login, logins.ID{Key: cfg.Warm.Key, Digest: cfg.Warm.Digest}
	}
	// Not a child of g.ctx, whose lock all dials would share: Stopped ends them.
	ctx, cancel := context.WithCancelCause(context.Background())
	d.cancel = cancel
	g.work(func() Msg {
		defer cancel(nil)
		if login == nil {
			return dialed{d, id, nil, errLoginUnknown}
		}
		if cfg.Admit != nil && !cfg.Admit() {
			return dialed{d, id, nil, errLost}
		}
		start := time.Now()
		conn, err := cfg.dial(ctx, target, login, id.Key)
		if err == nil {
			conn.Born = start // so that a target changed meanwhile is noticed
			cfg.Metrics.LoginSeconds.Update(time.Since(start).Seconds())
			conn.Watch(g.poller, func() {
				if errors.Is(g.self.Tell(died{conn}), actor.ErrFull) { // the poller must not wait for room
					g.work(func() Msg { return died{conn} })
				}
			})
		} else {
			err = g.dialError(ctx, err)
		}
		return dialed{d, id, conn, err}
	})
}

// dialError makes what went wrong into what a client is told.
func (g *Governor) dialError(ctx context.Context, err error) error {
	if refused := (*backend.LoginError)(nil); errors.As(err, &refused) || errors.Is(err, backend.ErrEnclaves) {
		return err
	}
	if errors.Is(context.Cause(ctx), backend.ErrCut) {
		return errLost
	}
	return &refusal.Error{Cause: refusal.BackendUnavailable, Bucket: g.cfg.ID, Node: g.cfg.Node, Err: err, Detail: stageOf(err)}
}

func stageOf(err error) string {
	if d := (*backend.DialError)(nil); errors.As(err, &d) {
		return "failed at " + string(d.Stage)
	}
	return ""
}
