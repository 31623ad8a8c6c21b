package sessionpool

import (
	"context"
	"errors"
	"fmt"
	"time"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/tds"
)

// maxLoginLegs bounds the messages of a relayed login; NTLM has three legs and
// Kerberos with mutual authentication fewer.
const maxLoginLegs = 16

// maxRedirects bounds the routing redirects that one relayed login follows.
const maxRedirects = 5

// secondFactorTimeout is the minimum time that a client has to obtain an Entra ID token, for which
// its user may have to confirm a prompt.
const secondFactorTimeout = 2 * time.Minute

// loginRelay is a login whose credentials only the client and the server understand. The session
// opens a dedicated connection within the slot of its lease, and relays messages until the server
// accepts or refuses the login.
type loginRelay struct {
	*Pool
	clientLogin        *Login
	login7             tds.Login7
	search             *backend.Search
	target             *backend.Target // the server that is being tried
	wire               *backend.Wire
	challenged         bool         // the client has received an SSPI message, which binds its security context to that server
	usesCachedRedirect bool         // the login uses the cached redirect target of an earlier login
	redirectResponse   tds.Message  // the response with the redirect
	pendingResponse    *tds.Message // unprocessed response to a login that used Login.Credential
}

func (p *Pool) relayLogin(from *Login) {
	defer p.openingDone()
	ctx, err := p.lease.Begin(context.Background())
	if err != nil {
		p.lease.Freed()
		p.endRelay(err)
		return
	}
	r := loginRelay{Pool: p, clientLogin: from, search: p.lease.Target.Search(from.Login7)}
	if err := r.run(ctx); err != nil {
		if r.usesCachedRedirect { // the cached redirect may be out of date
			p.lease.Target.Redirects().Set(from.Login7, nil)
		}
		p.endRelay(err)
	}
}

// errNextServer means that the login continues at the next server of the search.
var errNextServer = errors.New("the server is not the primary")

// run logs in at the primary, and follows redirects. The client must not follow them itself, because
// it would bypass the bucket's limit.
func (r *loginRelay) run(ctx context.Context) error {
	r.target = r.search.Next()
	address, by := r.begin(), r.lease.AnswerBy()
	if to := r.target.Redirects().Lookup(&r.login7); to != nil && r.login7.Integrated() {
		address, r.usesCachedRedirect = backend.Redirect(&r.login7, to), true
	}
	for redirects := 0; ; {
		conn, err := r.open(ctx, address, by)
		if errors.Is(err, errNextServer) {
			address = r.begin()
			continue
		}
		if conn == nil {
			return err
		}
		to, err := r.exchange(conn)
		switch {
		case errors.Is(err, errNextServer):
		case to == nil:
			return err
		case r.challenged:
			return r.reconnect(to)
		case redirects == maxRedirects:
			return r.relayFailed(fmt.Errorf("more than %d redirects", maxRedirects))
		}
		if !r.takeBackConnection() {
			return nil
		}
		if err := r.wire.GiveWay(); err != nil {
			r.lease.Freed()
			return r.relayFailed(err)
		}
		r.lease.Opened(nil) // no socket to abort now; losing the slot cancels the next dial through ctx
		if by = (time.Time{}); to == nil {
			address = r.begin()
		} else {
			address, redirects = backend.Redirect(&r.login7, to), redirects+1
		}
	}
}

// begin builds the LOGIN7 for the current target, and returns the target's address.
func (r *loginRelay) begin() string {
	r.login7 = relayedLogin(r.clientLogin.Login7, r.clientLogin.Recovery)
	r.login7.ServerName = r.target.LoginName()
	return r.target.Address
}

// advance records that the login failed at the current server, and sets r.target to the next
// server. It returns false if there is none, or if a challenge or a cached redirect ties the login
// to the current server.
func (r *loginRelay) advance(err error) bool {
	switch {
	case r.usesCachedRedirect:
		return false
	case r.challenged:
		r.search.Skip(r.target, err)
		return false
	}
	r.search.Failed(r.target, err)
	next := r.search.Next()
	if next != nil {
		r.target = next
	}
	return next != nil
}

// open connects to a server and sends the LOGIN7. On success, the session owns the connection and
// will close it. Otherwise conn is nil, and err is one of these:
//
//   - errNextServer: the slot is kept for an attempt at the next server.
//   - Another error: the slot has been freed.
//   - nil: the session has ended, and the slot has been freed.
func (r *loginRelay) open(ctx context.Context, address string, by time.Time) (conn *backend.Conn, err error) {
	l := r.lease
	if d := l.Target.ConnectTimeout; d > 0 && (by.IsZero() || time.Until(by) > d) {
		by = time.Now().Add(d)
	}
	if !by.IsZero() {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, by)
		defer cancel()
	}
	_, fedAuth := r.login7.Feature(tds.FeatureFedAuth)
	w, err := backend.Open(ctx, r.target, address, fedAuth)
	if err != nil {
		if !l.Lost() && r.advance(err) && ctx.Err() == nil {
			return nil, errNextServer
		}
		l.Freed() // free the slot first, because the client may be slow to read the error
		return nil, r.relayFailed(err)
	}
	abort := func() {
		w.Abort()
		w.Close()
	}
	if !l.Opened(abort) { // the slot was lost meanwhile, so later writes fail
		w.Abort()
		l.Freed()
	}
	if err = r.sendLogin(ctx, w); err == nil {
		conn = w.Conn(r.conn.Version())
	}
	if conn != nil && r.attach(conn) {
		r.wire = w
		r.openingDone() // from here on, Finish closes the connection
		if r.clientLogin.Credential == nil {
			r.conn.RelayLogin()
		}
		return conn, nil
	}
	w.Close()
	l.Freed()
	return nil, err
}

// sendLogin sends the client's own LOGIN7, or completes the login with its credential. An error is the one for
// the client.
func (r *loginRelay) sendLogin(ctx context.Context, w *backend.Wire) (err error) {
	if check := r.clientLogin.CheckServer; check != nil {
		if refused := check(); refused != nil {
			return refused
		}
	}
	if r.clientLogin.Credential == nil {
		echoFedAuth(&r.login7, w.PreLogin)
		err = w.SendLogin(&r.login7)
	} else {
		r.pendingResponse = new(tds.Message)
		*r.pendingResponse, err = w.LogIn(ctx, r.login7, r.clientLogin.Credential)
	}
	if err != nil {
		return r.relayFailed(err)
	}
	return nil
}

// read returns the server's next message.
func (r *loginRelay) read(conn *backend.Conn, timeout time.Duration) (tds.Message, error) {
	if m := r.pendingResponse; m != nil {
		r.pendingResponse = nil
		return *m, nil
	}
	_ = conn.Net.SetReadDeadline(time.Now().Add(timeout))
	m, err := tds.ReadMessage(conn.Net, nil, tds.MaxLogin7Payload)
	if err == nil { // after an error, keep the deadline: a close may have set it
		_ = conn.Net.SetReadDeadline(time.Time{}) // other data may follow the last login message immediately
	}
	return m, err
}

// takeBackConnection takes ownership of the connection back from the session, so that the login can try another
// server. It returns false if the session has ended.
func (p *Pool) takeBackConnection() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed || p.conn.Closed() {
		return false
	}
	p.backend = nil
	p.opening = true
	p.used = false
	return true
}

// exchange relays the server's messages until the login is accepted, fails or is redirected.
func (r *loginRelay) exchange(conn *backend.Conn) (*tds.Routing, error) {
	timeout := r.clientLogin.Timeout
	for range maxLoginLegs {
		m, err := r.read(conn, timeout)
		if err != nil {
			return nil, r.relayFailed(err)
		}
		o, err := readOutcome(m.Payload, r.conn.Version())
		switch {
		case err != nil:
			return nil, r.conn.Error(refusal.BackendUnavailable, err, "invalid login response")
		case o.routing != nil:
			r.redirectResponse = m
			return o.routing, nil
		case o.accepted:
			r.search.Relayed(r.target, m.Payload, r.conn.Version())
			if m.Payload, err = withoutPartner(m.Payload, r.conn.Version()); err != nil {
				return nil, r.relayFailed(err)
			}
			r.tds71.server = o.server
			r.conn.Pass.SetHome(o.database)
			r.completeLogin(conn, m, o.features)
			return nil, nil
		case o.refused != nil && r.advance(o.refused):
			return nil, errNextServer
		}
		if token := r.savedToken(); o.asksToken && token != nil { // a second server asks for the token after a redirect
			if _, err := conn.Net.Write(token); err != nil {
				return nil, r.relayFailed(err)
			}
			continue
		}
		if err := r.conn.Wire.Forward(tds.AppendMessage(nil, tds.PacketReply, 0, m.SPID, tds.DefaultPacketSize, m.Payload), true); err != nil {
			return nil, client.ClientLost(err)
		}
		switch {
		case o.refused != nil:
			return nil, o.refused
		case o.asksToken:
			timeout = max(timeout, secondFactorTimeout)
		default:
			r.challenged = true
		}
	}
	return nil, r.conn.Error(refusal.Protocol, nil, "too many authentication round trips")
}

func (r *loginRelay) completeLogin(conn *backend.Conn, m tds.Message, features []tds.Feature) {
	p := r.Pool // the Watch callback must not capture r, which holds the credentials
	if hello := r.clientLogin.Login7; hello.NewPassword != "" {
		// If this message is lost, the old password keeps working until reverify_after.
		_ = p.conn.Bucket().Governor.Tell(bucket.Forget{User: hello.UserName})
	}
	p.mu.Lock()
	if !p.closed {
		conn.Watch(p.conn.Host().Poller, func() { p.conn.Owner().BackendDied(p.lease) })
	}
	p.mu.Unlock()
	p.accept(r.clientLogin, features, client.Acceptance{Tokens: m.Payload, SPID: m.SPID, Movable: r.clientLogin.Recovery})
}

func (r *loginRelay) savedToken() []byte {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.clientLogin.token
}

// forwardLoginMessage forwards a client's SSPI or token message to the server. It saves a token, because the
// next server asks for it after a redirect.
func (p *Pool) forwardLoginMessage(typ tds.PacketType) bool {
	var message []byte
	for in, eom := p.conn.Wire.Input(), false; !eom; {
		h, packet, err := in.Next()
		switch {
		case err != nil:
		case h.Type != typ:
			err = tds.ErrMixedMessage
		case len(message)+h.Length > tds.MaxLogin7Payload:
			err = tds.ErrMessageTooLong
		}
		if err != nil {
			p.conn.Close(bucket.Broken, err)
			return false
		}
		p.conn.Wire.CountPacket(typ)
		message, eom = append(message, packet[:h.Length]...), h.EOM()
		in.Take(h.Length)
	}
	p.mu.Lock()
	c := p.backend
	if typ == tds.PacketFedAuthToken && p.login != nil {
		p.login.token = message
	}
	p.mu.Unlock()
	if c == nil { // no server has asked for this message
		p.conn.Close(bucket.Broken, tds.ErrProtocol)
		return false
	}
	if _, err := c.Net.Write(message); err != nil {
		c.Abort() // the reader of the server's messages notices the close
	}
	return true
}

// openingDone is called when relayLogin no longer holds a socket of its own. It completes a Finish
// call that was deferred until then.
func (p *Pool) openingDone() {
	p.mu.Lock()
	var finish func()
	if p.opening {
		finish, p.login.finish = p.login.finish, nil
	}
	p.opening, p.used = false, true
	p.mu.Unlock()
	if finish != nil {
		p.Finish(finish)
	}
}

// relayFailed returns the client's error for a failure on the server's side of a relayed login.
func (p *Pool) relayFailed(err error) error {
	if own := backend.CredentialRefusal(err); own != nil {
		return own
	}
	cause := refusal.BackendUnavailable
	if p.lease.Lost() {
		cause = refusal.SlotLost
	}
	return p.conn.Error(cause, err, "")
}

// endRelay closes the session after a relayed login has failed. If the server has sent the client
// no error, the node sends its own. That error goes out before the backend is closed. Otherwise
// forwarding the client's next login message could fail first, and end the session without the
// error.
func (p *Pool) endRelay(err error) {
	var refused *backend.LoginError
	var gone *client.LostError
	var own *refusal.Error
	if errors.As(err, &refused) {
		p.conn.Wire.CountRefusedLogin(refused)
	} else if !errors.As(err, &gone) && errors.As(err, &own) && !p.conn.Closed() {
		p.conn.SetCause(err)
		tokens, _ := p.conn.Wire.ReportError(own)
		_ = p.conn.Wire.ReplyFatal(tokens, tds.TokenDone)
	}
	p.conn.Close(bucket.Gone, err)
}
