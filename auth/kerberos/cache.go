package kerberos

import (
	"bytes"
	"context"
	"errors"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/auth/credential"
)

const (
	// retryAfter is how long a failure is cached, so that a burst of logins causes one request.
	retryAfter = time.Second
	// retryKeyAfter replaces retryAfter if the KDC rejected the key, because each attempt counts
	// toward a lockout.
	retryKeyAfter = 5 * time.Minute
	// confirmTimeout is how long a ticket is reused after a login with it that no server has accepted.
	// A server cannot decrypt a ticket that was issued before its service account changed.
	confirmTimeout = 15 * time.Second
)

// cachedTicket is one ticket and the request for it. Concurrent callers share a request, which
// runs on the goroutine of one of them.
type cachedTicket struct {
	isTGT            bool                      // true for a ticket-granting ticket
	unconfirmedSince atomic.Pointer[time.Time] // first use of the ticket since a server last accepted it
	sem              chan struct{}             // semaphore that guards the fields below

	ticket    *ticket
	obtained  time.Time
	err       error
	retryAt   time.Time
	failedFor *Client // the user whose ticket the failed request presented
}

func newCachedTicket(granting bool) *cachedTicket {
	return &cachedTicket{isTGT: granting, sem: make(chan struct{}, 1)}
}

// get returns the cached ticket if it is usable and younger than maxAge. Otherwise it calls the
// request function, and caches the new ticket or the error.
//
// For a delegation, user is the client whose own ticket the request presents to the KDC. A cached
// refusal applies only to callers with that same user ticket. A cached KDCUnreachable error applies
// to all callers.
func (c *cachedTicket) get(ctx context.Context, user *Client, maxAge time.Duration, request func(context.Context) (*ticket, error)) (*ticket, error) {
	select {
	case c.sem <- struct{}{}:
		defer func() { <-c.sem }()
	case <-ctx.Done():
		return nil, newError(KDCUnreachable, "the KDC did not answer in time; check the domain controllers and kerberos.kdcs")
	}
	switch now := time.Now(); {
	case c.usable(now, maxAge):
		return c.ticket, nil
	case now.Before(c.retryAt) && (CauseOf(c.err) == KDCUnreachable || sameTicket(user, c.failedFor)):
		return nil, c.err
	}
	t, err := request(ctx)
	switch now := time.Now(); {
	case err == nil:
		c.ticket, c.obtained = t, now
		c.unconfirmedSince.Store(nil)
	case errors.Is(ctx.Err(), context.Canceled): // the next caller tries again
	case c.isTGT && CauseOf(err) == OutdatedKeytab:
		c.err, c.retryAt = err, now.Add(retryKeyAfter)
	default:
		c.err = err
		c.retryAt = now.Add(retryAfter)
		c.failedFor = user
	}
	return t, err
}

func (c *cachedTicket) usable(now time.Time, maxAge time.Duration) bool {
	if since := c.unconfirmedSince.Load(); c.ticket == nil || since != nil && now.Sub(*since) > confirmTimeout {
		return false
	}
	return now.Sub(c.obtained) < maxAge && now.Before(credential.RetireAt(c.obtained, c.ticket.expires))
}

func sameTicket(a, b *Client) bool {
	return a == b || a != nil && b != nil && bytes.Equal(a.userTicket.EncPart.Cipher, b.userTicket.EncPart.Cipher)
}
