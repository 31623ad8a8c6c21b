package sandbox

import (
	"bytes"
	"crypto/subtle"
	"errors"
	"fmt"
	"strings"
	"sync"

	"sluice.internal/sluice.git/sandbox/tsql"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/smp"
)

// errNoSession means that a login was refused or redirected, so no session follows.
var errNoSession = errors.New("sandbox: login refused or routed elsewhere")

// authenticator is an Engine that authenticates the logins made by CREATE LOGIN.
type authenticator interface {
	Authenticate(user, password string, newPassword *string) (database string, ok bool)
}

// loginStore holds the logins. Passwords change at a client's request in LOGIN7.
type loginStore struct {
	mu     sync.Mutex
	byUser map[string]Login // by lower-case name
}

// check verifies a user's password and returns the login. If newPassword is not nil, it
// also changes the password.
func (ls *loginStore) check(user, password string, newPassword *string) (Login, bool) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	l, ok := ls.byUser[strings.ToLower(user)]
	if !ok || subtle.ConstantTimeCompare([]byte(l.Password), []byte(password)) != 1 {
		return l, false
	}
	if newPassword != nil {
		l.Password = *newPassword
		ls.byUser[strings.ToLower(user)] = l
	}
	return l, true
}

// login handles a LOGIN7, and returns the new session or an error.
func (c *conn) login(l *tds.Login7, r *packetReader) (*session, error) {
	if _, ok := c.fault(StallLogin); ok {
		return nil, c.stall(r)
	}
	if err := c.wait(c.srv.opts.LoginDelay); err != nil {
		return nil, err
	}
	v, err := l.Version.Normalize()
	if err != nil {
		return nil, err
	}
	a := loginResponder{conn: c, login: l, version: v}
	user, account, err := c.authenticate(&a, r)
	if err != nil {
		return nil, err
	}
	if l.Database == "" {
		l.Database = c.srv.opts.defaultDatabase(account)
	}
	if e, ok := c.srv.engine.(interface{ DefaultLanguage(user string) string }); ok && l.Language == "" {
		l.Language = e.DefaultLanguage(user)
	}
	if !c.srv.engine.HasDatabase(l.Database) {
		return nil, a.noDatabase(user)
	}
	if err := a.checkRole(); err != nil {
		return nil, err
	}
	if l.ReadOnly() && c.srv.opts.ReadOnlyRouting != "" {
		return nil, a.route(c.srv.opts.routing)
	}
	if refuses := c.srv.opts.RefusesHost; refuses != nil && refuses(l.HostName) {
		return nil, a.fail(17892, 14, fmt.Sprintf("Logon failed for login '%s' due to trigger execution.", user))
	}
	return c.open(&a, r, user, account)
}

// authenticate identifies the user. If it fails, it has already sent the error to the client.
func (c *conn) authenticate(a *loginResponder, r *packetReader) (user string, account Login, err error) {
	l := a.login
	if feature, ok := l.Feature(tds.FeatureFedAuth); ok {
		user, err = c.authenticateToken(a, r, feature)
		return user, account, err
	}
	if !l.Integrated() {
		var change *string
		if l.OptionFlags3&tds.LoginChangePassword != 0 {
			change = &l.NewPassword
		}
		if u, found, right := c.srv.opts.findContainedUser(l.Database, l.UserName, l.Password); right {
			return l.UserName, u, nil
		} else if found {
			return "", account, a.failUser(l.UserName)
		}
		account, ok := c.srv.logins.check(l.UserName, l.Password, change)
		if e, has := c.srv.engine.(authenticator); has && !ok {
			account = Login{}
			account.Database, ok = e.Authenticate(l.UserName, l.Password, change)
		}
		if !ok {
			return "", account, a.failUser(l.UserName)
		}
		return l.UserName, account, nil
	}
	s := c.srv.opts.SSPI
	if s == nil {
		return "", account, a.fail(18452, 14, "Login failed. The login is from an untrusted domain and cannot be used with Integrated authentication.")
	}
	if s.Verify != nil {
		user, err = c.verifyToken(a, s)
		return user, Login{Database: s.Database}, err
	}
	if err := c.send(0, tds.AppendSSPI(nil, s.Challenge)); err != nil {
		return "", account, err
	}
	m, err := r.readMessage(tds.MaxLogin7)
	if err != nil {
		return "", account, err
	}
	if m.typ != tds.PacketSSPI {
		return "", account, fmt.Errorf("%w: %v where an SSPI message was due", errProtocol, m.typ)
	}
	if len(m.payload) == 0 || len(s.Reply) > 0 && !bytes.Equal(m.payload, s.Reply) {
		return "", account, a.failUser(s.User)
	}
	return s.User, Login{Database: s.Database}, nil
}

// verifyToken authenticates a client with SSPI.Verify.
func (c *conn) verifyToken(a *loginResponder, s *SSPI) (user string, err error) {
	user, reply, err := s.Verify(a.login.SSPI, c.tlsState)
	if err != nil {
		return "", a.fail(18452, 14, fmt.Sprintf("Login failed. The SSPI handshake failed: %v.", err))
	}
	if len(reply) > 0 {
		err = c.send(0, tds.AppendSSPI(nil, reply))
	}
	return user, err
}

// open creates the session and sends the login response.
func (c *conn) open(a *loginResponder, r *packetReader, user string, account Login) (*session, error) {
	l := a.login
	ses := newSession(c, r, a.version)
	ses.packetSize = c.grantPacketSize(l.PacketSize)
	ses.spid = c.srv.addSession(ses)
	if !c.srv.counter.recordLogin(c.record, ses.spid, user, l.Database) {
		ses.cancel(nil)
		c.srv.removeSession(ses.spid)
		return nil, a.refuse()
	}
	_, contained, _ := c.srv.opts.findContainedUser(l.Database, l.UserName, l.Password)
	engine, err := c.srv.engine.NewSession(ses.spid, tsql.LoginOptions{
		User: user, Database: l.Database, Language: l.Language, AppName: l.AppName, HostName: l.HostName, ProcessID: l.ClientPID,
		ANSIDefaults: l.OptionFlags2&tds.LoginODBC != 0 || l.TypeFlags&tds.LoginOLEDB != 0,
		ExecuteOnly:  account.ExecuteOnly, HideTables: account.HideTables, Master: account.Master,
		Contained: contained, Replica: &c.srv.replica,
	})
	if err != nil {
		ses.cancel(nil)
		c.srv.removeSession(ses.spid)
		return nil, errors.Join(a.fail(4060, 11, fmt.Sprintf("Cannot open database \"%s\" requested by the login. The login failed.", l.Database)), err)
	}
	ses.engine = engine
	if a.recoveryEnabled() {
		ses.recovery.reporter, _ = engine.(stateReporter)
		carried, _ := l.Feature(tds.FeatureSessionRecovery)
		ok := false
		a.initial, ok = ses.recovery.begin(carried)
		if a.resumed = ses.recovery; !ok {
			ses.cancel(nil)
			engine.Close()
			c.srv.removeSession(ses.spid)
			return nil, a.fail(17897, 20, "The connection could not be recovered.")
		}
	}
	ses.encryption = a.encryption()
	if err := c.send(ses.spid, a.successResponse(ses.packetSize)); err != nil {
		ses.close()
		return nil, err
	}
	r.applyNegotiated(ses.packetSize, a.version.AtLeast(tds.V73A))
	ses.out = newResponseWriter(c, ses.spid, ses.packetSize)
	ses.sink.ses, ses.sink.out = ses, ses.out
	return ses, nil
}

// grantPacketSize returns the negotiated packet size. Inside TLS a packet must fit one record.
func (c *conn) grantPacketSize(asked int) int {
	const largestRecord = 16383
	limit := c.srv.opts.PacketSizeMax
	if c.encrypted {
		limit = min(limit, largestRecord)
		if c.mars {
			limit = min(limit, largestRecord-smp.HeaderSize)
		}
	}
	if asked == 0 {
		asked = tds.DefaultPacketSize
	}
	return min(max(asked, tds.MinPacketSize), limit)
}

// stall reads and discards the client's input until the connection ends.
func (c *conn) stall(r *packetReader) error {
	for {
		if _, _, err := r.next(); err != nil {
			return err
		}
	}
}
