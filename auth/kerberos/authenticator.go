package kerberos

import (
	"context"
	"errors"
	"log/slog"
	"strconv"
	"strings"
	"sync"
	"time"

	"sluice.internal/sluice.git/auth/credential"
	"sluice.internal/sluice.git/tds"
)

const (
	hintInterval     = 10 * time.Minute
	diagnoseInterval = time.Minute // bounds the KDC logins that unauthenticated clients can cause
	diagnoseTimeout  = 2 * time.Second
)

// Authenticator is the credential.Authenticator for Windows Authentication. Set its fields before the first use.
type Authenticator struct {
	Acceptor       *Acceptor
	Account        *Account
	RequireBinding bool
	// Mapped means that the node maps identities to other logins. Their tickets need not be
	// delegable, and a login that is not accepted here cannot be relayed.
	Mapped bool
	Log    *slog.Logger

	mu         sync.Mutex
	lastHintAt map[Cause]time.Time
}

// Authenticate implements credential.Authenticator. It does not handle NTLM, or a ticket that was
// issued for another service account. Such logins are left to be relayed to the server; see
// decline.
func (a *Authenticator) Authenticate(ctx context.Context, c *credential.Client) (*credential.Login, error) {
	if _, federated := c.Login.Feature(tds.FeatureFedAuth); federated || !c.Login.Integrated() {
		return nil, nil
	}
	user, reply, err := a.Acceptor.Accept(a.Account.Keytab(), c.Login.SSPI, Channel{c.TLS, a.RequireBinding}, time.Now())
	var p *approvalPeriod
	switch cause := CauseOf(err); {
	case cause == NotKerberos, cause == ForeignTicket:
		return nil, a.decline(ctx, c.Login, err)
	case err == nil && !a.Mapped:
		if p, err = a.Account.currentPeriod(user), user.delegable(); err == nil {
			err = a.Account.refuseDuringOutage(ctx, p)
		}
	}
	if err != nil {
		return nil, toCredentialError(err)
	}
	// go-mssqldb hangs if the token is part of the login response. No driver replies to the token.
	if reply != nil {
		if err := c.Send(tds.AppendSSPI(nil, reply)); err != nil {
			return nil, err
		}
	}
	login := &credential.Login{
		Identity: credential.Identity{
			Name: user.Name, Alias: user.Alias, Key: "kerberos:" + user.Key, Groups: user.Groups,
			Foreign: !strings.EqualFold(user.principal.realm, a.Account.Keytab().account.realm),
		},
		Credential: initiator{a.Account, user},
	}
	if !a.Mapped {
		// The Proof changes with each approvalPeriod, the time for which a user's server tickets are
		// reused. The first client of a new period therefore causes a real server login, for which the
		// KDC must allow the delegation again. With a constant Proof, a user would go unchecked for the
		// lifetime of the cached ticket plus that of the cached login.
		login.Proof = strconv.FormatUint(p.id, 10)
	}
	return login, nil
}

// decline handles a login that was not accepted. It returns nil if the login
// should be relayed to the server.
func (a *Authenticator) decline(ctx context.Context, l *tds.Login7, why error) error {
	if err := a.diagnose(ctx, l, why); err != nil {
		return toCredentialError(err)
	}
	hint := why.Error()
	if CauseOf(why) == NotKerberos {
		hint += "; register MSSQLSvc/HOST:PORT, with the name and port that clients connect to, on the account " + a.Account.Keytab().Principal()
	}
	if a.Mapped {
		return &credential.Error{Kind: credential.Rejected, Text: hint, Err: CauseOf(why)}
	}
	if a.hintDue(CauseOf(why)) {
		a.Log.Warn("Windows login cannot be pooled; relaying it", "hint", hint, "server_name", l.ServerName, "app", l.AppName)
	}
	return nil
}

// diagnose finds out whether a client's ticket could not be decrypted because the keytab is
// outdated. It returns an error only if all of these hold:
//   - The ticket is for the host name that the client dialed.
//   - The ticket's key version is newer than the keytab's.
//   - The KDC rejects a login with the keytab.
func (a *Authenticator) diagnose(ctx context.Context, l *tds.Login7, why error) error {
	s := a.Account.settings.Load()
	e, ok := errors.AsType[*Error](why)
	if !ok || e.ticket == nil || len(e.ticket.SName.NameString) != 2 || int64(e.ticket.EncPart.KVNO) <= int64(s.Keytab.Version()) ||
		!strings.EqualFold(firstLabel(e.ticket.SName.NameString[1]), firstLabel(strings.TrimPrefix(l.ServerName, "tcp:"))) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, diagnoseTimeout)
	defer cancel()
	if _, err := s.logIn(ctx, diagnoseInterval); CauseOf(err) == OutdatedKeytab {
		return err
	}
	return nil
}

func firstLabel(host string) string {
	if i := strings.IndexAny(host, ".,:\\\x00"); i >= 0 { // FreeTDS sends a zero in place of the comma
		return host[:i]
	}
	return host
}

func (a *Authenticator) hintDue(c Cause) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if last, ok := a.lastHintAt[c]; ok && time.Since(last) < hintInterval {
		return false
	}
	if a.lastHintAt == nil {
		a.lastHintAt = map[Cause]time.Time{}
	}
	a.lastHintAt[c] = time.Now()
	return true
}
