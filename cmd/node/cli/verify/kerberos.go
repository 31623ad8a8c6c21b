package verify

import (
	"context"
	"errors"
	"fmt"

	"sluice.internal/sluice.git/auth/kerberos"
	"sluice.internal/sluice.git/auth/keytabs"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/tds"
)

// Kerberos is a keytab to test. It is also the login of a Server that has no User.
type Kerberos struct {
	settings configs.Kerberos
	spn      string // the node's SPN; empty if the keytab is used only to log in
	account  *kerberos.Account
}

// NewKerberos reads a keytab. spn is the SPN that clients request for the node, or "".
func NewKerberos(settings configs.Kerberos, spn string) (*Kerberos, error) {
	c := configs.Defaults()
	c.Kerberos = settings
	accounts, err := keytabs.Load(c, nil)
	if err != nil {
		return nil, err
	}
	return &Kerberos{settings, spn, accounts.Node()}, nil
}

// kerberosCheck is a check that mainly tests the Kerberos setup of the domain. Unlike other checks, it
// is not given a connection to SQL Server.
type kerberosCheck struct {
	id, title string
	run       func(context.Context, Options) (detail string, err error)
}

func (s Server) kerberosChecks() []kerberosCheck {
	k := s.Kerberos
	if k == nil {
		return nil
	}
	withSPN := func(check func(context.Context, string) error, spn string) func(context.Context, Options) (string, error) {
		return func(ctx context.Context, _ Options) (string, error) {
			if k.spn == "" {
				return "", skipError("needs --spn")
			}
			return spn, check(ctx, spn)
		}
	}
	return []kerberosCheck{
		{"kerberos-keytab", "The KDC accepts the keytab", func(ctx context.Context, _ Options) (string, error) {
			return k.account.Keytab().Principal(), k.account.CheckKeytab(ctx)
		}},
		{"kerberos-spn", "The keytab decrypts tickets for Sluice's SPN", withSPN(k.account.CheckOwnSPN, k.spn)},
		{"kerberos-delegation", "Sluice may delegate to the server", withSPN(k.account.CheckDelegation, kerberos.SPN(s.Host, s.Port))},
		{"kerberos-login", "The server accepts Sluice's ticket and channel binding, and proves its identity", s.kerberosLogin},
	}
}

func (s Server) kerberosLogin(ctx context.Context, o Options) (string, error) {
	s.User, s.Password = "", ""
	c, err := dial(ctx, s, tds.V74, o.Timeout)
	if err == nil {
		c.close()
		return "", nil
	}
	if refused, ok := errors.AsType[*backend.LoginError](err); ok {
		if n := refused.Errors[0].Number; n == refusal.LoginFailed || n == refusal.CannotOpenDatabase {
			return "", skipError(fmt.Sprintf("the keytab's account has no access, which delegation does not need: %q", refused.Errors[0].Text))
		}
		return "", fmt.Errorf("%w; check that %s is registered on the account that SQL Server runs as", err, kerberos.SPN(s.Host, s.Port))
	}
	return "", err
}

func (c kerberosCheck) execute(ctx context.Context, o Options) (Result, error) {
	r := Result{ID: c.id, Title: c.title, Consequence: "Kerberos logins fail or are not pooled.", remedy: setUpKerberos}
	detail, err := c.run(ctx, o)
	switch {
	case err == nil:
		return r.with(Passed, detail), nil
	case errors.As(err, new(skipError)):
		return r.orSkipped(err)
	case transient(err):
		return r.incomplete("the check", err), nil
	}
	return r.with(Failed, err.Error()), nil
}
