package kerberos

import (
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"sluice.internal/sluice.git/internal/testing/testwait"
)

// clientsPerAccount is the number of clients of each of two accounts, which share 10 connections.
const clientsPerAccount = 100

// clientGroup holds the clients of one account. In transaction pooling, the clients stay connected.
// In session pooling, they disconnect after each round, because only a disconnect frees a server
// connection for the next client.
type clientGroup struct {
	user
	site          *site
	stayConnected bool
	clients       [clientsPerAccount]client
}

// request sends three requests from one client, which logs in first if necessary.
func (c *clientGroup) request(i int, server string) (err error) {
	if c.clients[i].Client == nil {
		if c.clients[i], err = c.site.connect(c.user); err != nil {
			return fmt.Errorf("login of %s: %w", c.account, err)
		}
	}
	for n := 0; n < 3 && err == nil; n++ {
		err = c.clients[i].checkIdentity(c.loginName(), server)
	}
	if !c.stayConnected {
		c.disconnect(i)
	}
	return err
}

func (c *clientGroup) disconnect(i int) {
	c.clients[i].close()
	c.clients[i] = client{}
}

func (c *clientGroup) disconnectAll() {
	for i := range c.clients {
		c.disconnect(i)
	}
}

// runRound lets all clients send requests concurrently, and returns the distinct errors.
func runRound(server string, crowds ...*clientGroup) error {
	var wg sync.WaitGroup
	var distinct sync.Map
	for i := range clientsPerAccount {
		for _, c := range crowds {
			wg.Go(func() {
				if err := c.request(i, server); err != nil {
					distinct.Store(err.Error(), err)
				}
			})
		}
	}
	wg.Wait()
	var all error
	for _, err := range distinct.Range {
		all = errors.Join(all, err.(error))
	}
	return all
}

// logInWithShortTickets lets all clients of each group log in to an account and send requests, and returns when
// their tickets will have expired. It takes one client of each group at a time, and replaces a ticket that is
// getting old, so the total time does not matter.
func logInWithShortTickets(t *testing.T, accounts map[*clientGroup]string) (expiredBy time.Time) {
	t.Helper()
	validUntil := map[*clientGroup]time.Time{}
	for i := range clientsPerAccount {
		for g, account := range accounts {
			if time.Until(validUntil[g]) < shortLifetime*3/4 {
				short := g.site.withShortTicket(t, account)
				g.user, validUntil[g], expiredBy = short.user, short.validUntil, short.expiredBy
			}
			check(t, g.request(i, "primary"))
		}
	}
	return expiredBy
}

// 200 clients of two accounts share 10 connections, and each request runs as its own account.
func testManyClients(t *testing.T, d *domain, mode string) {
	s := d.poolingSite(t, mode)
	s.start(t)
	renewing, lapsing := &clientGroup{site: s, stayConnected: mode == transaction}, &clientGroup{site: s, stayConnected: mode == transaction}
	defer renewing.disconnectAll()
	defer lapsing.disconnectAll()

	// All clients log in with short-lived tickets. Then one more client of the first
	// account logs in with a new ticket.
	renewed := s.newUser(t)
	expired := logInWithShortTickets(t, map[*clientGroup]string{renewing: renewed.account, lapsing: s.newUser(t).account})
	renewing.user = renewed
	check(t, s.checkLogin(renewed, renewed.loginName()))
	testwait.Pause(t.Context(), time.Until(expired))

	if lapsing.stayConnected {
		// The expired account's clients stay connected until the account has no server connection left.
		s.primary.KillAll()
		for _, c := range lapsing.clients {
			_ = c.Conn().SetDeadline(time.Now().Add(hangTimeout))
			r, err := c.Read()
			check(t, err)
			wantRefusal(t, "an idle client without a valid ticket", r.Err(), "expired")
		}
		lapsing.disconnectAll()
	}
	lapsing.user = s.withNewTickets(t, lapsing.account)
	before := s.primary.TotalLogins()
	check(t, runRound("primary", renewing, lapsing))

	s.failOver(t)
	check(t, runRound("replica", renewing, lapsing))

	logins := s.primary.TotalLogins() - before + s.replica.TotalLogins()
	t.Logf("%d server logins in the last two rounds", logins)
	if logins >= 2*clientsPerAccount {
		t.Errorf("%d server logins in two rounds: the clients did not share connections", logins)
	}
	if peak := max(s.primary.PeakSessions(), s.replica.PeakSessions()); peak > 10 {
		t.Errorf("a server had %d sessions, but max_connections is 10", peak)
	}
}

// Connected clients are served while the KDC is down, also after auth.reverify_after.
func testKDCOutage(t *testing.T, d *domain, mode string) {
	s := d.poolingSite(t, mode)
	s.Settings["auth.reverify_after"] = reverifyAfter.String()
	s.Buckets[0]["max_connections"] = 20 // no login has to close another account's idle connection
	s.start(t)
	connected, newcomer := s.newUser(t), s.newUser(t)
	// Log in one client at a time, so that transaction pooling opens fewer server connections than
	// there are clients. Once the KDC is down, the node cannot open more, although it is below its
	// limit.
	clients := make([]client, 8)
	for i := range clients {
		var err error
		clients[i], err = s.connect(connected)
		check(t, err)
		defer clients[i].close()
		check(t, clients[i].checkIdentity(connected.loginName(), "primary"))
	}
	allAreServed := func() {
		t.Helper()
		errs := make([]error, len(clients))
		var wg sync.WaitGroup
		for i, c := range clients {
			wg.Go(func() {
				errs[i] = c.checkIdentityAfter("WAITFOR DELAY '00:00:00.010'", connected.loginName(), "primary")
			})
		}
		wg.Wait()
		check(t, errors.Join(errs...))
	}

	d.StopKDC()
	defer d.StartKDC(t) // restarts the KDC for the next scenario, even if this one fails
	testwait.Pause(t.Context(), reverifyAfter)
	const cause = "no KDC of SLUICE.TEST is reachable"
	for range 10 { // more failures than it takes to open a circuit breaker
		wantRefusal(t, "a login while the KDC is down", s.checkLogin(newcomer, newcomer.loginName()), cause)
		allAreServed()
	}
	// Another login of the same account cannot be verified, and must not close the account's connections.
	wantRefusal(t, "a second login while the KDC is down", s.checkLogin(connected, connected.loginName()), cause)
	allAreServed()

	d.StartKDC(t)
	testwait.Within(t, hangTimeout, "logins work again", func() bool {
		testwait.Pause(t.Context(), 100*time.Millisecond) // paces the attempts
		return s.checkLogin(newcomer, newcomer.loginName()) == nil
	})
}
