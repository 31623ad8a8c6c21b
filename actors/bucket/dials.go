package bucket

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"time"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/actors/bucket/logins"
	"sluice.internal/sluice.git/auth/credential"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/internal/panics"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/internal/sleep"
	"sluice.internal/sluice.git/tds"
)

// EmptyHostName stands for a client's empty host name in a Request, where "" means the name of a shared connection.
const EmptyHostName = "\x00"

func (g *governor) handleDialDone(c *actor.Context[Msg], m dialed, now time.Time) {
	if m.dial.checksServer {
		g.finishServerCheck(c, m, now)
		return
	}
	r := m.dial.req
	g.recordSpareOutcome(m.dial)
	if m.conn != nil {
		g.conns[m.conn] = struct{}{}
		countConnection(m.conn, 1)
	}
	switch {
	case m.err == nil:
		inc(g.cfg.Metrics.Dials.Opened)
		g.events.markReachable(now)
		g.events.noteResetCheck(m.conn)
		g.publishPrimary()
		if r != nil {
			g.adoptLoginShape(c, r)
		}
	case errors.Is(m.err, credential.ErrProbed):
		inc(g.cfg.Metrics.Dials.CalledOff)
		g.events.markReachable(now)
	case errors.Is(m.err, errSlotLost), errors.Is(m.err, errLoginUnknown), errors.Is(m.err, errNoLoginResponse), errors.Is(m.err, backend.ErrEnclaves),
		errors.Is(m.err, credential.ErrExpired), panics.In(m.err) != nil:
		// The dial was canceled or never started, or has failed in the node itself.
		inc(g.cfg.Metrics.Dials.CalledOff)
	default:
		g.events.logDialFailure(m, g.state.reach.address, g.state.reach.refused.isolated(r, now), now)
	}
	if r == nil {
		g.run(c, g.state.handleUnclaimedDialResult(m.dial, m.login, m.conn, m.err, now))
		return
	}
	g.run(c, g.state.handleDialResult(m.dial, m.conn, m.err, now))
}

// adoptLoginShape replaces the guessed MinIdle login with the login of the first client that has
// the same credentials. It closes the idle connections that were opened with a wrong guess.
//
// A login's shape is what the driver fixes at login, such as the application name and feature
// extensions. The shape decides which clients can use the connection. A client of another database
// is ignored, because the same credentials may belong to another user there.
func (g *governor) adoptLoginShape(c *actor.Context[Msg], r *Request) {
	w := g.cfg.Warm
	if w == nil || r.Digest != w.Digest || w.Key.Database != "" && !strings.EqualFold(r.Key.Database, w.Key.Database) {
		return
	}
	g.state.minIdle.resetBackoff(true) // the server has accepted these credentials from a client
	if !w.Guess || r.Login == nil {
		return
	}
	login := *r.Login
	g.cfg.Warm = &Warm{Login: &login, Key: r.Key, Digest: w.Digest}
	if r.Key != w.Key {
		g.run(c, g.state.closeIdleIf("fits no client", func(idle *backend.Conn) bool { return idle.Key == w.Key }))
	}
}

// admitRetryDelay is the delay between a request's dials while Config.Admit denies them. An Entitle
// normally updates the slots sooner.
const admitRetryDelay = 100 * time.Millisecond

func (g *governor) dial(d *dial) {
	r, cfg := d.req, g.cfg
	target := new(*cfg.Target)
	target.Spare = g.takeSpare(d.spare)
	target.DetectRecovery = r != nil && r.Trusted
	target.AfterFailure = r != nil && g.state.reach.outageFor(r) != nil
	if g.state.testsInMaster(r) {
		target.MasterLogins = g.state.masterLogins
	}
	target.Progress = d.recordProgress
	tested := g.state.cachedSharingResult(r)
	target.ShareDatabases = target.ShareDatabases && tested == nil
	var (
		login *tds.Login7
		id    logins.ID
		own   credential.Credential
	)
	switch {
	case r != nil:
		r.dialStartNanos.Store(time.Now().UnixNano())
		login, id = r.Login, r.loginID()
		if login == nil {
			if login = g.state.logins.Load(id); login != nil {
				login.HostName, login.Database = strings.TrimPrefix(cmp.Or(r.HostName, login.HostName), EmptyHostName), r.Key.Database
				login.ClientPID = r.Key.ProcessID
			}
		} else if r.checksLogon() {
			login = new(*login) // r.Login is stored for shared connections, so it keeps the node's name
			login.HostName = r.HostName
		}
		id.Key, own = r.Key, r.Credential
	case d.checksServer:
		login = new(*cfg.Check.Login)
		id.Key = cfg.Check.Key
		own = cfg.Check.Credential
	default:
		login, id = cfg.Warm.Login, logins.ID{Key: cfg.Warm.Key, Digest: cfg.Warm.Digest}
	}
	// This context is not a child of g.ctx, whose lock all dials would share.
	// Stopped cancels the dials.
	ctx, cancel := context.WithCancelCause(context.Background())
	d.cancel = cancel
	if own != nil {
		ctx = credential.NewContext(ctx, own)
	}
	g.goAndReport(func() Msg {
		defer cancel(nil)
		if target.Spare != nil { // close the spare if the dial ends without taking it
			defer func() { d.usedSpare = target.Spare.Close(true) }()
		}
		if login == nil {
			return dialed{d, id, nil, errLoginUnknown}
		}
		if cfg.Admit != nil && !cfg.Admit() {
			if r != nil { // a MinIdle dial needs no delay: it is retried only at the next tick
				sleep.For(ctx, admitRetryDelay)
			}
			return dialed{d, id, nil, errSlotLost}
		}
		start := time.Now()
		conn, err := cfg.guardedDial(ctx, target, login, id.Key)
		if err == nil {
			conn.Born = start // the dial's start, so that a target change during the dial retires conn
			if tested != nil && tested.Shareable {
				conn.Answer.Shareable = conn.Answer.Partner == "" && !conn.Answer.Traits.Leaves() && !conn.SingleClient()
			}
			cfg.Metrics.LoginSeconds.Update(time.Since(start).Seconds())
			conn.Watch(g.poller, func() {
				// The poller must not block, so a full mailbox is retried on another goroutine.
				if errors.Is(g.self.Tell(died{conn}), actor.ErrFull) {
					g.goAndReport(func() Msg { return died{conn} })
				}
			})
		} else {
			err = g.dialError(ctx, err)
		}
		return dialed{d, id, conn, err}
	})
}

// dialError converts a dial's error to the error that the client gets.
func (g *governor) dialError(ctx context.Context, err error) error {
	if p := panics.In(err); p != nil {
		return &refusal.Error{Cause: refusal.Internal, Bucket: g.cfg.ID, Node: g.cfg.Node, Err: p}
	}
	if refused := (*backend.LoginError)(nil); errors.As(err, &refused) || errors.Is(err, backend.ErrEnclaves) || errors.Is(err, credential.ErrProbed) {
		return err
	}
	if errors.Is(context.Cause(ctx), backend.ErrCut) {
		return errSlotLost
	}
	if cause := context.Cause(ctx); errors.Is(cause, errNoLoginResponse) && !errors.Is(err, cause) {
		err = cause // the request must try again, whatever error the cancellation has caused
	}
	if own := backend.CredentialRefusal(err); own != nil {
		return own.At(g.cfg.Node, g.cfg.ID)
	}
	return &refusal.Error{Cause: refusal.BackendUnavailable, Bucket: g.cfg.ID, Node: g.cfg.Node, Err: err, Detail: stageOf(err)}
}

func stageOf(err error) string {
	if errors.Is(err, tds.ErrLoop) {
		return "the bucket's address leads to Sluice itself"
	}
	if d := (*backend.DialError)(nil); errors.As(err, &d) {
		return "failed at " + string(d.Stage)
	}
	return ""
}
