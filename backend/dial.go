package backend

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"time"

	"sluice.internal/sluice.git/auth/credential"
	"sluice.internal/sluice.git/internal/netio/rawio"
	"sluice.internal/sluice.git/tds"
)

// Stage is the step at which an attempt to open a connection failed.
type Stage string

// Stages of opening a connection.
const (
	StageConnect  Stage = "connect"
	StagePreLogin Stage = "prelogin"
	StageTLS      Stage = "tls"
	StageLogin    Stage = "login"
)

// Causes of a DialError that involve a setting.
var (
	ErrConnectTimeout = errors.New("connection_timeout reached")
	ErrNoEncryption   = Mismatch("the server does not support the encryption that backend_tls requires")
	ErrMustEncrypt    = Mismatch("the server requires encryption and backend_tls is off")
)

// DialError is a failure to connect to a server or to complete the handshake.
// A server's refusal of a login is a *LoginError.
type DialError struct {
	Stage   Stage
	Address string
	Err     error
}

func (e *DialError) Error() string { return fmt.Sprintf("%s to %s: %v", e.Stage, e.Address, e.Err) }
func (e *DialError) Unwrap() error { return e.Err }

// Wire is a connection on which a login can be sent.
type Wire struct {
	Address  string
	PreLogin tds.PreLogin // the server's PRELOGIN response
	server   tds.Greeted
	target   *Target
	tcp      socket
	closer   *closer
	forcing  *forcingRecord // may be nil
}

// maxLoginResponse bounds a login response in bytes.
const maxLoginResponse = 64 << 10

// maxRedirects bounds how many routing redirects one login follows.
const maxRedirects = 5

// maxLoginRetries bounds how often a login is repeated because a check left the connection unusable.
const maxLoginRetries = 4

// Open connects to address and completes the handshake up to LOGIN7. fedAuth
// tells the server that the client supports federated authentication.
func Open(ctx context.Context, t *Target, address string, fedAuth bool) (*Wire, error) {
	if by, ok := ctx.Deadline(); ok && t.untriedServers > 0 { // leave time for other servers if this one hangs
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, time.Until(by)/2, errSlowHandshake)
		defer cancel()
	}
	if t.Census == nil || len(t.FailoverAddresses) == 0 {
		return open(ctx, t, address, fedAuth)
	}
	end, err := t.Census.AwaitTurn(ctx, address)
	if err != nil {
		return nil, &DialError{StageConnect, address, err}
	}
	defer func() { end(errors.Is(err, errSlowHandshake) || errors.Is(err, ErrConnectTimeout) || timedOut(err)) }()
	w, err := open(ctx, t, address, fedAuth)
	return w, err
}

// greet connects to address, and runs a handshake. It closes the connection if that fails.
func greet(ctx context.Context, t *Target, address string, handshake func(*Wire) (Stage, error)) (*Wire, error) {
	entry, err := t.admit(address)
	if err != nil {
		return nil, &DialError{StageConnect, address, err}
	}
	defer entry.Release() // each socket holds its own reference to the entry
	entry.Via(cmp.Or(t.origin, t.Address))
	c, err := t.connect(ctx, address, entry)
	if err != nil {
		if t.Learnt != nil && !errors.Is(ctx.Err(), context.Canceled) {
			t.Learnt.resets.forget()
		}
		return nil, &DialError{StageConnect, address, contextCauseOr(ctx, err)}
	}
	t.reportProgress()
	w := &Wire{Address: address, target: t, tcp: c.(socket)}
	entry.Connected(hostOf(c.RemoteAddr().String()))
	w.closer = t.closer(w.tcp, entry)
	t.socket.record(w.closer)
	w.closer.startWatchdog(t)
	stop := context.AfterFunc(ctx, func() { _ = w.closer.lent.SetDeadline(time.Unix(1, 0)) })
	stage, err := handshake(w)
	if !stop() && err == nil {
		err = context.Cause(ctx)
	}
	if err != nil {
		w.closeFailedAttempt(ctx)
		return nil, &DialError{stage, address, contextCauseOr(ctx, err)}
	}
	entry.Greeted(time.Now())
	t.Places.recordHandshake(cmp.Or(t.origin, t.Address))
	return w, nil
}

// negotiate runs PRELOGIN and the TLS handshake.
func (w *Wire) negotiate(fedAuth bool) (Stage, error) {
	t := w.target
	h := tds.ClientHandshake{
		Encryption: tds.EncryptNotSupported, Strict: t.Encryption == EncryptStrict, Budget: serverHandshakeBudget,
		Product: tds.ProductVersion{Major: 16}, FedAuth: fedAuth, LoopMark: t.LoopMark,
	}
	var limiting *x509.Certificate
	if t.Encryption != EncryptOff {
		h.TLS = t.tlsConfig(hostOf(w.Address), w.Address != t.Address || t.alternate, &limiting)
	}
	switch t.Encryption {
	case EncryptFull:
		h.Encryption = tds.EncryptOn
	case EncryptLogin:
		h.Encryption = tds.EncryptOff
	}
	var err error
	w.server, err = h.Greet(w.closer.lent)
	w.PreLogin = w.server.Server
	if failed := (*tds.TLSError)(nil); errors.As(err, &failed) {
		return StageTLS, t.explainTLS(hostOf(w.Address), failed.Err)
	}
	if errors.Is(err, tds.ErrLoop) {
		return StagePreLogin, errLoop
	}
	if errors.Is(err, tds.ErrNoAgreement) {
		if t.Encryption == EncryptOff {
			return StagePreLogin, ErrMustEncrypt
		}
		return StagePreLogin, ErrNoEncryption
	}
	if err == nil {
		t.Expiries.record(cmp.Or(t.origin, t.Address), w.Address != t.Address, limiting)
	}
	return StagePreLogin, err
}

// serverHandshakeBudget bounds the bytes of a server's TLS handshake, most of
// which are its certificate chain.
const serverHandshakeBudget = 256 << 10

// SendLogin sends a LOGIN7.
func (w *Wire) SendLogin(l *tds.Login7) error {
	if w.server.Encrypted() {
		l.PacketSize = min(l.PacketSize, maxEncryptedPacket)
	}
	return w.server.SendLogin(l)
}

// Conn turns w into a Conn after a session has relayed a client's login over it, and records the
// login in the census. The Conn has no Answer, so it must not be pooled.
func (w *Wire) Conn(v tds.Version) *Conn {
	w.recordLoginResponse("")
	return &Conn{Net: rawio.Unwrap(w.server.Conn), tcp: w.tcp, closer: w.closer, forcing: w.forcing, Version: v, Place: w.place(), Born: time.Now()}
}

// RemoteAddr returns the IP address and port of the server.
func (w *Wire) RemoteAddr() net.Addr { return w.tcp.RemoteAddr() }

// Close closes the connection gracefully, like Conn.Close.
func (w *Wire) Close() { w.closer.close() }

// Abort interrupts any use of the socket, like Conn.Abort. It is safe to call
// from any goroutine.
func (w *Wire) Abort() { w.closer.abort() }

// closeFailedAttempt closes the connection of a failed attempt.
func (w *Wire) closeFailedAttempt(ctx context.Context) {
	if wasAborted(ctx) {
		w.Abort()
	}
	w.Close()
}

// ErrCut, as a context's cancellation cause, makes Open and Dial abort their
// connection instead of closing it gracefully.
var ErrCut = errors.New("backend: connection aborted")

func wasAborted(ctx context.Context) bool { return errors.Is(context.Cause(ctx), ErrCut) }

// Dial logs in at the server of t that is primary for l's database, following
// routing redirects. An error is or wraps a *LoginError for the server's
// refusal, ErrEnclaves, or a *DialError for anything else. Dial gives up after
// t.ConnectTimeout. Closing a connection that has sent its login may take one
// more second; see Close.
//
// A credential in ctx or in key replaces the password. The credential's errors are returned
// unchanged, except that a rejection becomes a *LoginError.
func Dial(ctx context.Context, t *Target, l *tds.Login7, key Key) (*Conn, error) {
	with, err := credentialFor(ctx, &key)
	if err != nil {
		return nil, err
	}
	ctx = credential.NewContext(ctx, with)
	t = new(*t)
	t.mayScout = true
	if t.ConnectTimeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, t.ConnectTimeout, ErrConnectTimeout)
		defer cancel()
	}
	logIn := dial
	if MayUseEnclaves(l) {
		logIn = dialWithoutEnclaves
	}
	var c *Conn
	t.socket = new(dialSocket)
	t.socket.closeOnPanic(func() { c, err = logIn(ctx, t, l, key) })
	return c, err
}

// dialServer logs in at t.Address, follows redirects, and runs the checks that a new connection
// needs. If a check leaves the connection unusable, it logs in again. ip is the IP address that the
// host name in t.Address resolved to, or "" if t.Address has no host name.
func dialServer(ctx context.Context, t *Target, l *tds.Login7, key Key) (c *Conn, ip string, err error) {
	address, login, probe := t.Address, *l, t.ShareDatabases
	sharingQuery := ShareableQuery
	login.ServerName = t.LoginName()
	for redirects, retries := 0, 0; ; {
		if c, err = dialOnce(ctx, t, address, &login); err != nil {
			return nil, "", err
		}
		if address == t.Address && net.ParseIP(hostOf(address)) == nil {
			ip = hostOf(c.tcp.RemoteAddr().String())
		}
		r := c.Answer.Routing
		if r == nil {
			c.Key = key
			c.bucket = t.Bucket
			c.cleanTimeout = t.CleanTimeout
			if key.Transaction {
				c.Answer.Negotiated = negotiated(&login, c.Answer)
			}
			if c.needsEnclaveField() {
				return c, ip, nil
			}
			if c.detectTraits(ctx, t) && c.verifyReset(ctx, t) && c.recordLoginState(ctx, t) {
				if !probe || c.probeSharing(ctx, sharingQuery) == nil {
					return c, ip, nil
				}
				probe = false
			}
			if err := c.closeForRetry(ctx, address); err != nil {
				return nil, "", err
			}
			if retries++; retries > maxLoginRetries {
				return nil, "", &DialError{StageLogin, address, fmt.Errorf("the checks of a new connection failed %d times", retries)}
			}
			continue
		}
		if err := c.closeForRetry(ctx, address); err != nil {
			return nil, "", err
		}
		if redirects++; redirects > maxRedirects {
			return nil, "", &DialError{StageLogin, address, fmt.Errorf("more than %d redirects", maxRedirects)}
		}
		address, sharingQuery = Redirect(&login, r), redirectedShareableQuery
		t.redirected = true
		probe = probe && login.Database == l.Database
	}
}

// Redirect changes a login as a routing redirect asks, and returns the address to send it to.
func Redirect(l *tds.Login7, to *tds.Routing) (address string) {
	l.ServerName = to.Server
	if to.Database != "" {
		l.Database = to.Database
	}
	host, _, _ := strings.Cut(to.Server, `\`) // strip the instance name, if any
	return net.JoinHostPort(host, strconv.Itoa(int(to.Port)))
}

// GiveWay closes a redirected connection, so that the next connection can use its slot. It fails if the server may
// still have the closed connection open.
func (w *Wire) GiveWay() error {
	w.Close()
	if w.closer.mayBeOpen {
		return &DialError{StageLogin, w.Address, errNotClosed}
	}
	return nil
}

var errNotClosed error = notClosedError{}

type notClosedError struct{}

func (notClosedError) Error() string { return "the server has not closed the previous connection" }

// Incomplete returns true: the node itself did not send the login, so the request should wait for another attempt.
func (notClosedError) Incomplete() bool { return true }

// closeForRetry closes a connection so that the same dial can reuse its slot.
// It fails if the server may still have the connection.
func (c *Conn) closeForRetry(ctx context.Context, address string) error {
	if wasAborted(ctx) {
		c.Abort()
	}
	c.Close()
	if c.getCloser().mayBeOpen {
		return &DialError{StageLogin, address, errNotClosed}
	}
	return nil
}

// contextCauseOr returns the cause of ctx if it has ended, since that explains
// err. Otherwise it returns err.
func contextCauseOr(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

var errSlowHandshake = errors.New("no response within half of the remaining connection_timeout")

func dialOnce(ctx context.Context, t *Target, address string, l *tds.Login7) (*Conn, error) {
	with := credential.FromContext(ctx)
	if with == nil {
		with = credential.Password{}
	}
	login := func(w *Wire) (*Conn, error) {
		t.socket.record(w.closer) // w may belong to the Spare
		t.reportProgress()
		defer t.reportProgress()
		return w.logInOrClose(ctx, l, with)
	}
	if c, err := t.Spare.logIn(ctx, address, with.Federated(), login); c != nil || err != nil {
		return c, err
	}
	w, err := Open(ctx, t, address, with.Federated())
	if err != nil {
		return nil, err
	}
	return login(w)
}

// logInOrClose logs in, and closes w if that fails.
func (w *Wire) logInOrClose(ctx context.Context, l *tds.Login7, with credential.Credential) (*Conn, error) {
	a, m, err := w.login(ctx, *l, with)
	if err == nil {
		w.recordLoginResponse(a.serverName())
		err = w.closer.entry.Accepted()
	}
	if err == nil {
		c := &Conn{Net: rawio.Unwrap(w.server.Conn), tcp: w.tcp, closer: w.closer, Answer: a, Version: l.Version.Tokens(), SPID: m.SPID, ProcessID: l.ClientPID, Born: time.Now()}
		c.forcing = w.forcing
		c.Place = w.place()
		c.setExpiryFromCredential(with)
		return c, nil
	}
	refused := refusalOf(err)
	if refused != nil {
		w.recordLoginResponse(refused.Errors[0].Server)
	}
	w.closeFailedAttempt(ctx)
	switch {
	case refused != nil:
		return nil, refused
	case isCredentialError(err):
		return nil, asServerRefusal(err)
	}
	return nil, &DialError{StageLogin, w.Address, contextCauseOr(ctx, err)}
}
