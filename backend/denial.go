package backend

import (
	"context"
	"errors"
	"slices"
	"time"

	"sluice.internal/sluice.git/tds"
)

// If the primary denies one client access, no server accepts that login, just as in a failover. This file
// distinguishes the two, because ErrNoPrimary holds back all logins to the database. In doubt, it assumes a failover.

// denialCheckTimeout limits the query of master, which delays the next search if the database is failing over.
const denialCheckTimeout = 5 * time.Second

// deniesClient reports whether a refusal is about the client, and not about the state of its database.
func deniesClient(err error) bool {
	const noAccess, logonTrigger, azureFirewall = 916, 17892, 40615
	return refusedWith(err, noAccess, logonTrigger, azureFirewall)
}

// expectedFailure returns the failure at the expected primary. It returns the zero value if the node itself has kept
// the login from a server, because that server may have become primary.
func (s *Search) expectedFailure() failure {
	i := slices.IndexFunc(s.failures, func(f failure) bool { return f.address == s.plan.expectedAddress })
	if i < 0 || s.attempts < len(s.plan.addresses) || slices.ContainsFunc(s.failures, isWithheld) {
		return failure{}
	}
	return s.failures[i]
}

// explicitDenial returns the expected primary's refusal if it is about the client, and otherwise nil.
func (s *Search) explicitDenial() error {
	if err := s.expectedFailure().err; deniesClient(err) && !hasRoleError(err) {
		return err
	}
	return nil
}

// possibleDenial returns the expected primary's refusal if that server itself could not open the database and gave no
// reason, and no server is between roles. Otherwise it returns nil.
func (s *Search) possibleDenial() error {
	f := s.expectedFailure()
	if !cannotOpenDatabase(f.err) || f.redirected || givesReason(refusalOf(f.err)) || slices.ContainsFunc(s.failures, isResolving) {
		return nil
	}
	return f.err
}

// givesReason reports whether anything but "login failed" follows a refusal's first error.
func givesReason(refused *LoginError) bool {
	const loginFailed = 18456
	return slices.ContainsFunc(refused.Errors[1:], func(e *tds.ServerError) bool { return e.Number != loginFailed })
}

func isResolving(f failure) bool {
	const resolving = 983
	refused := refusalOf(f.err)
	return refused != nil && slices.ContainsFunc(refused.Errors, func(e *tds.ServerError) bool { return e.Number == resolving })
}

// runDetectingDenial is Search.run, but it examines a failure to open the database. It returns the expected
// primary's refusal instead of ErrNoPrimary if the database is online there, and a second search fails alike.
func (s *Search) runDetectingDenial(ctx context.Context, key Key) (*Conn, error) {
	c, err := s.run(ctx, key)
	if errors.Is(err, ErrNoPrimary) && s.possibleDenial() != nil && s.isOnlineAtExpectedPrimary(ctx) {
		first := s
		s = s.target.Search(s.login) // a recovery or a failover may have ended since the refusal
		if c, err = s.run(ctx, key); errors.Is(err, ErrNoPrimary) && s.repeatsDenialOf(first) {
			s.target.Servers.clearNoPrimary(s.login)
			return nil, s.possibleDenial()
		}
	}
	s.examineRejection(ctx, err)
	if err != nil {
		return s.detectRecovery(ctx, key, err)
	}
	return c, nil
}

func (s *Search) isOnlineAtExpectedPrimary(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, denialCheckTimeout)
	defer cancel()
	return s.queryDatabaseState(ctx, s.plan.expectedAddress) == stateOnline && s.mayContinue()
}

// repeatsDenialOf reports whether s has got the possible denial of an earlier search, from the same server.
func (s *Search) repeatsDenialOf(first *Search) bool {
	before, now := refusalOf(first.possibleDenial()), refusalOf(s.possibleDenial())
	return now != nil && s.plan.expectedAddress == first.plan.expectedAddress &&
		now.Errors[0].Number == before.Errors[0].Number && now.Errors[0].Server == before.Errors[0].Server
}
