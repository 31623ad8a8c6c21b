package kerberos

import (
	"context"
	"strings"
	"time"
)

// CheckKeytab logs in to the KDC.
func (a *Account) CheckKeytab(ctx context.Context) error {
	ctx, cancel := withKDCTimeout(ctx)
	defer cancel()
	_, err := a.settings.Load().logIn(ctx, maxTGTAge)
	return err
}

// CheckOwnSPN checks that the keytab decrypts the tickets that clients get for spn. If spn is empty,
// it checks the account's own name, for which Active Directory issues tickets if the account has any SPN.
func (a *Account) CheckOwnSPN(ctx context.Context, spn string) error {
	ctx, cancel := withKDCTimeout(ctx)
	defer cancel()
	_, err := a.ownClient(ctx, spn)
	return err
}

// CheckDelegation checks that a server's SPN is registered, and that the account may delegate to it.
// The account stands in for a user, so the check needs no other account and no login at the server.
func (a *Account) CheckDelegation(ctx context.Context, spn string) error {
	ctx, cancel := withKDCTimeout(ctx)
	defer cancel()
	t, err := a.request(ctx, spn, nil)
	if err != nil {
		return err
	}
	if _, _, err := openTicket(a.Keytab(), t.encrypted, time.Now()); err == nil {
		return newError(WrongSPN, "the server's SPN %s is registered on Sluice's account %s; move it to SQL Server's service account", spn, a.Keytab())
	}
	return a.delegateSelf(ctx, spn)
}

// explainDelegation sends further KDC requests to find out why a delegation was refused, and
// returns err or a more precise error. Samba gives the same error for a disabled user as for a
// delegation that is not configured. If the account can delegate its own ticket to spn, the cause
// must be the user.
func (a *Account) explainDelegation(ctx context.Context, spn string, user *Client, err error) error {
	if user != nil && CauseOf(err) == Disabled { // the KDC does not say whether the user or the service is disabled
		if _, own := a.request(ctx, spn, nil); CauseOf(own) == ServiceDisabled {
			return own
		}
	}
	if CauseOf(err) != NoDelegation || a.delegateSelf(ctx, spn) != nil {
		return err
	}
	return newError(Disabled, "the KDC refused to delegate %s to %s; check that the account is not disabled, locked, expired or sensitive", user.Name, spn)
}

func (a *Account) delegateSelf(ctx context.Context, spn string) error {
	self, err := a.ownClient(ctx, "")
	if err != nil {
		return err
	}
	if !self.forwardable {
		return newError(NoDelegation, "the account %s gets no forwardable tickets; it must not be sensitive or in Protected Users", a.Keytab())
	}
	_, err = a.request(ctx, spn, self)
	return err
}

// ownClient obtains a ticket from the account to itself, and accepts it.
func (a *Account) ownClient(ctx context.Context, spn string) (*Client, error) {
	k, name := a.Keytab(), spn
	if spn == "" {
		name, spn = strings.Join(k.account.name.NameString, "/"), "MSSQLSvc/HOST:PORT"
	}
	t, err := a.request(ctx, name, nil)
	if CauseOf(err) == WrongSPN {
		return nil, newError(WrongSPN, "clients cannot get tickets for Sluice; run setspn -S %s with the account %s", spn, k)
	} else if err != nil {
		return nil, err
	}
	c, _, err := openTicket(k, t.encrypted, time.Now())
	return c, err
}
