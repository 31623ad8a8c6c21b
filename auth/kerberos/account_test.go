package kerberos

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/oiweiwei/gokrb5.fork/v9/messages"

	"sluice.internal/sluice.git/auth/credential"
	"sluice.internal/sluice.git/auth/kerberos/kerberostest"
	"sluice.internal/sluice.git/tds"
)

const reverify = 5 * time.Minute

// rig is a node's account in a simulated realm.
type rig struct {
	*kerberostest.Realm
	t       *testing.T
	options Options
	auth    *Authenticator
	log     bytes.Buffer
}

// inRealm runs a test in virtual time.
func inRealm(t *testing.T, test func(t *testing.T, r *rig)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		realm, k := newRealm(t)
		r := &rig{Realm: realm, t: t, options: Options{Keytab: k, KDCs: []string{"dc"}, ReverifyAfter: reverify, Network: realm}}
		r.auth = &Authenticator{Acceptor: NewAcceptor(), Account: NewAccount(r.options), Log: slog.New(slog.NewTextHandler(&r.log, nil))}
		test(t, r)
	})
}

func advance(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

type recorder struct {
	net.Conn
	sent []byte
}

func (r *recorder) Write(b []byte) (int, error) {
	r.sent = append(r.sent, b...)
	return len(b), nil
}

func (r *rig) authenticate(token []byte) (l *credential.Login, sent []byte, err error) {
	conn := &recorder{}
	l, err = r.auth.Authenticate(r.t.Context(), &credential.Client{
		Login: &tds.Login7{OptionFlags2: tds.LoginIntegratedSecurity, SSPI: token, ServerName: "tcp:Sluice,1433"}, Conn: conn, TLS: encrypted.TLS,
	})
	return l, conn.sent, err
}

func (r *rig) token(user, spn string) []byte {
	token, _ := r.Token(login{User: user, SPN: spn})
	return token
}

func (r *rig) logIn(user string) *credential.Login {
	r.t.Helper()
	l, _, err := r.authenticate(r.token(user, nodeSPN))
	wantCause(r.t, err, "")
	return l
}

func begin(ctx context.Context, c credential.Credential, host string) (credential.Exchange, *tds.Login7, error) {
	l := &tds.Login7{UserName: "display name"}
	x, err := c.Begin(ctx, credential.Server{Host: host, Port: 1433, TLS: encrypted.TLS, Encrypted: true}, l)
	return x, l, err
}

// connect returns the user that the server at host sees.
func (r *rig) connect(c credential.Credential, host string) (string, error) {
	x, l, err := begin(r.t.Context(), c, host)
	if err != nil {
		return "", err
	}
	if !l.Integrated() || l.UserName != "" {
		return "", errors.New("not an integrated login")
	}
	user, reply, err := r.Verify(host, l.SSPI, bound)
	if err != nil {
		return "", err
	}
	if _, err := x.Challenge(tds.TokenSSPI, reply); err != nil {
		return "", err
	}
	return user, x.Accepted(nil)
}

func (r *rig) wantUser(c credential.Credential, host, want string) {
	r.t.Helper()
	if got, err := r.connect(c, host); got != want+"@SLUICE.TEST" || err != nil {
		r.t.Errorf("%s sees %q (%v), want %s", host, got, err, want)
	}
}

func (r *rig) wantFailure(c credential.Credential, host string, cause Cause, kind credential.Kind, texts ...string) {
	r.t.Helper()
	_, err := r.connect(c, host)
	wantCause(r.t, err, cause, texts...)
	if e, ok := errors.AsType[*credential.Error](err); !ok || e.Kind != kind {
		r.t.Errorf("%#v is not of kind %d", err, kind)
	}
}

func (r *rig) wantRequests(want int) {
	r.t.Helper()
	if got := r.Requests(); got != want {
		r.t.Errorf("the KDC got %d requests, want %d", got, want)
	}
}

func TestTicketsAreSharedByIdentityAndSPN(t *testing.T) {
	inRealm(t, func(_ *testing.T, r *rig) {
		var wg sync.WaitGroup
		for range 3 {
			for user, c := range map[string]credential.Credential{
				"alice": r.logIn("alice").Credential, "bob": r.logIn("bob").Credential, "node": r.auth.Account.Credential(),
			} {
				wg.Go(func() { r.wantUser(c, "sql1", user) })
				wg.Go(func() { r.wantUser(c, "sql2", user) })
			}
		}
		wg.Wait()
		r.wantRequests(1 + 3*2)
	})
}

func TestDisabledAccountStopsWithinReverifyAfter(t *testing.T) {
	inRealm(t, func(t *testing.T, r *rig) {
		first := r.logIn("alice")
		r.wantUser(first.Credential, "sql1", "alice")
		r.Change("alice", func(a *account) { a.Disabled = true })
		advance(reverify - time.Second)
		if r.logIn("alice").Proof != first.Proof {
			t.Error("the login is verified again too early")
		}
		r.wantUser(first.Credential, "sql1", "alice")
		advance(time.Second)
		next := r.logIn("alice")
		if next.Proof == first.Proof || next.Identity.Key != first.Identity.Key {
			t.Error("a cached login outlasts the delegation, or the identity has changed")
		}
		r.wantFailure(next.Credential, "sql1", Disabled, credential.Rejected, "alice@SLUICE.TEST")
		r.Change("alice", func(a *account) { a.Disabled = false })
		advance(retryAfter)
		r.wantUser(next.Credential, "sql1", "alice")
	})
}

func TestDelegationEndsWithTheEvidence(t *testing.T) {
	inRealm(t, func(t *testing.T, r *rig) {
		token, _ := r.Token(login{User: "alice", SPN: nodeSPN, Ticket: func(p *messages.EncTicketPart) { p.EndTime = p.StartTime.Add(time.Minute) }})
		l, _, err := r.authenticate(token)
		wantCause(t, err, "")
		r.wantUser(l.Credential, "sql1", "alice")
		advance(time.Minute)
		if !credential.Expired(l.Credential, time.Now()) {
			t.Error("the credential has not expired")
		}
		r.wantFailure(l.Credential, "sql1", Expired, credential.Outdated)
	})
}

func TestFailuresNameCauseAndRemedy(t *testing.T) {
	t.Parallel()
	reply := func(f func(*messages.KDCRepFields)) func(*rig) {
		return func(r *rig) { r.SetFaults(kerberostest.Faults{Reply: f}) }
	}
	for name, c := range map[string]struct {
		fault func(*rig)
		host  string
		cause Cause
		text  string
	}{
		"KDC down":        {func(r *rig) { r.SetFaults(kerberostest.Faults{Down: true}) }, "sql1", KDCUnreachable, "kerberos.kdcs"},
		"clock skew":      {func(r *rig) { r.SetFaults(kerberostest.Faults{Clock: time.Hour}) }, "sql1", ClockSkew, "1h0m0s"},
		"wrong SPN":       {func(*rig) {}, "unknown", WrongSPN, "setspn -S MSSQLSvc/unknown:1433"},
		"no delegation":   {func(*rig) {}, "other", NoDelegation, "msDS-AllowedToDelegateTo"},
		"outdated keytab": {func(r *rig) { r.Change("node", (*account).ChangePassword) }, "sql1", OutdatedKeytab, "reload"},
		"node disabled":   {func(r *rig) { r.Change("node", func(a *account) { a.Disabled = true }) }, "sql1", ServiceDisabled, "node@SLUICE.TEST"},
		"node disabled after its login": {func(r *rig) {
			r.wantUser(r.logIn("bob").Credential, "sql1", "bob")
			r.Change("node", func(a *account) { a.Disabled = true })
		}, "sql1", ServiceDisabled, "node@SLUICE.TEST"},
		"replayed reply":     {reply(func(k *messages.KDCRepFields) { k.DecryptedEncPart.Nonce++ }), "sql1", KDCFailure, "another request"},
		"delegation ignored": {reply(func(k *messages.KDCRepFields) { k.CName.NameString = []string{"node"} }), "sql1", KDCFailure, "another user"},
		"referral":           {reply(func(k *messages.KDCRepFields) { k.DecryptedEncPart.SName.NameString = []string{"krbtgt", "B"} }), "sql1", KDCFailure, "another domain"},
	} {
		t.Run(name, func(t *testing.T) {
			inRealm(t, func(_ *testing.T, r *rig) {
				l := r.logIn("alice")
				c.fault(r)
				r.wantFailure(l.Credential, c.host, c.cause, credential.Unavailable, c.text)
				if p := r.auth.Account.Problem(); !strings.Contains(p, "MSSQLSvc/"+c.host) || strings.Contains(p, "alice") {
					t.Errorf("the problem is %q", p)
				}
				advance(problemRetention)
				if r.auth.Account.Problem() != "" {
					t.Error("the problem is reported for too long")
				}
			})
		})
	}
}

func TestCachedTicketsServeWhileTheKDCIsDown(t *testing.T) {
	inRealm(t, func(_ *testing.T, r *rig) {
		r.wantUser(r.logIn("alice").Credential, "sql1", "alice")
		r.SetFaults(kerberostest.Faults{Down: true})
		r.auth.Account.Update(r.options)
		advance(time.Minute)
		r.wantUser(r.logIn("alice").Credential, "sql1", "alice")
		r.wantFailure(r.logIn("bob").Credential, "sql1", KDCUnreachable, credential.Unavailable)
		_, _, err := r.authenticate(r.token("bob", nodeSPN)) // later logins fail before they take a slot
		wantCause(r.t, err, KDCUnreachable)
		r.wantUser(r.logIn("alice").Credential, "sql1", "alice")
		r.SetFaults(kerberostest.Faults{})
		advance(retryAfter)
		r.wantUser(r.logIn("bob").Credential, "sql1", "bob")
		if p := r.auth.Account.Problem(); p != "" {
			t.Errorf("after the outage: %s", p)
		}
	})
}

func TestSilentKDC(t *testing.T) {
	inRealm(t, func(t *testing.T, r *rig) {
		r.options.KDCs = nil // the SRV records list a silent KDC first
		r.auth.Account.Update(r.options)
		start := time.Now()
		r.wantUser(r.logIn("alice").Credential, "sql1", "alice")
		if d := time.Since(start); d != nextKDCAfter {
			t.Errorf("two requests took %v, want one delay of %v", d, nextKDCAfter)
		}

		r.options.KDCs = []string{"silent1", "silent2:88"}
		r.auth.Account.Update(r.options)
		var wg sync.WaitGroup
		for _, timeout := range []time.Duration{time.Second, 15 * time.Second, time.Hour} {
			c := r.logIn("bob").Credential
			wg.Go(func() {
				ctx, cancel := context.WithTimeout(t.Context(), timeout)
				defer cancel()
				if _, _, err := begin(ctx, c, "sql1"); CauseOf(err) != KDCUnreachable || ctx.Err() != nil {
					t.Errorf("with a timeout of %v: %v, and the context has the error %v", timeout, err, ctx.Err())
				}
			})
		}
		wg.Wait()
	})
}

func TestKeytabRotation(t *testing.T) {
	inRealm(t, func(t *testing.T, r *rig) {
		before, old := r.logIn("alice"), r.Keytab("node")
		cachedByClient := r.token("bob", nodeSPN)
		r.Change("node", (*account).ChangePassword)
		for range 3 {
			_, _, err := r.authenticate(r.token("alice", nodeSPN))
			wantCause(t, err, OutdatedKeytab)
			advance(time.Minute)
		}
		r.wantRequests(1) // more requests would lock the account
		r.Change("sql1", (*account).ChangePassword)
		if l, _, err := r.authenticate(r.token("admin", sql1SPN)); l != nil || err != nil {
			t.Errorf("a ticket for the server is not relayed: %v", err)
		}

		var err error
		r.options.Keytab, err = parseKeytab(append(old, r.Keytab("node")[2:]...), "")
		wantCause(t, err, "")
		r.auth.Account.Update(r.options)
		r.wantUser(r.logIn("alice").Credential, "sql1", "alice")
		r.wantUser(before.Credential, "sql1", "alice")
		_, _, err = r.authenticate(cachedByClient)
		wantCause(t, err, "")
	})
}

func TestServerMustProveItself(t *testing.T) {
	inRealm(t, func(t *testing.T, r *rig) {
		c := r.logIn("alice").Credential
		_, first, _ := begin(t.Context(), c, "sql1")
		_, replyToFirst, _ := r.Verify("sql1", first.SSPI, bound)
		x, _, _ := begin(t.Context(), c, "sql1")
		refusal := messages.NewKRBError(r.options.Keytab.account.name, kerberostest.Name, 41, "")
		raw, _ := refusal.Marshal()
		for token, want := range map[string]Cause{"": ServerUnproven, string(replyToFirst): ServerUnproven, string(kerberosToken(idKRBError, raw)): WrongSPN} {
			_, err := x.Challenge(tds.TokenSSPI, []byte(token))
			wantCause(t, err, want, sql1SPN)
		}
		wantCause(t, x.Accepted(nil), ServerUnproven)

		r.Change("sql1", (*account).ChangePassword) // invalidates the cached ticket
		advance(confirmTimeout + time.Second)
		r.wantUser(c, "sql1", "alice")

		_, err := c.Begin(t.Context(), credential.Server{Host: "sql1", Port: 1433, TLS: encrypted.TLS}, &tds.Login7{})
		wantCause(t, err, Unencrypted)
	})
}

func TestAuthenticator(t *testing.T) {
	inRealm(t, func(t *testing.T, r *rig) {
		token, confirms := r.Token(login{User: "alice", SPN: nodeSPN, Mutual: true})
		if l, sent, err := r.authenticate(token); err != nil || l.Identity.Name != "alice@SLUICE.TEST" || !confirms(sent) {
			t.Errorf("got %v, %v and the reply %x", l, err, sent)
		}
		_, _, err := r.authenticate(r.token("admin", nodeSPN))
		wantCause(t, err, Sensitive, "Protected Users")

		ntlm := []byte("NTLMSSP\x00\x01\x00\x00\x00")
		for _, token := range [][]byte{ntlm, ntlm, r.token("alice", sql1SPN), r.token("bob", sql1SPN)} {
			if l, sent, err := r.authenticate(token); l != nil || sent != nil || err != nil {
				t.Errorf("got %v, %v and the reply %x, want a relay", l, err, sent)
			}
		}
		if log := r.log.String(); strings.Count(log, "\n") != 2 || !strings.Contains(log, "MSSQLSvc/HOST:PORT") || !strings.Contains(log, sql1SPN) {
			t.Errorf("want one hint for each cause, got:\n%s", log)
		}

		r.auth.Mapped = true
		if l := r.logIn("admin"); l.Proof != "" {
			t.Error("a mapped identity needs the server's verification")
		}
		_, _, err = r.authenticate(ntlm)
		wantCause(t, err, NotKerberos, "MSSQLSvc/HOST:PORT")
		r.wantRequests(0)
	})
}

func TestChecks(t *testing.T) {
	inRealm(t, func(t *testing.T, r *rig) {
		a, ctx := r.auth.Account, t.Context()
		wantCause(t, errors.Join(a.CheckKeytab(ctx), a.CheckOwnSPN(ctx, ""), a.CheckOwnSPN(ctx, nodeSPN), a.CheckDelegation(ctx, sql1SPN)), "")
		wantCause(t, a.CheckOwnSPN(ctx, "MSSQLSvc/new:1433"), WrongSPN, "setspn -S MSSQLSvc/new:1433 with the account node@")
		wantCause(t, a.CheckOwnSPN(ctx, sql1SPN), ForeignTicket)
		wantCause(t, a.CheckDelegation(ctx, otherSPN), NoDelegation)
		wantCause(t, a.CheckDelegation(ctx, nodeSPN), WrongSPN, "move it")
		r.Change("node", func(a *account) { a.Sensitive = true })
		wantCause(t, a.CheckDelegation(ctx, sql1SPN), NoDelegation, "Protected Users")
		r.Change("node", func(a *account) { a.SPNs = nil })
		wantCause(t, a.CheckOwnSPN(ctx, ""), WrongSPN, "MSSQLSvc/HOST:PORT")
	})
}

func TestExpiredTicketDoesNotRefuseANewOne(t *testing.T) {
	inRealm(t, func(t *testing.T, r *rig) {
		token, _ := r.Token(login{User: "alice", SPN: nodeSPN, Ticket: func(p *messages.EncTicketPart) { p.EndTime = time.Now().Add(time.Minute).UTC() }})
		old, _, err := r.authenticate(token)
		wantCause(t, err, "")
		advance(time.Minute)
		r.wantFailure(old.Credential, "sql1", Expired, credential.Outdated)
		r.wantUser(r.logIn("alice").Credential, "sql1", "alice")
	})
}
