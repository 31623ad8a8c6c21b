package verify

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"time"

	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/internal/sleep"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
	"sluice.internal/sluice.git/tds"
)

const maxRetries = 2

var (
	errTimeout = errors.New("no response")
	// errCancelIgnored means that the server did not acknowledge a cancel in time. The check is
	// retried, and the server is blamed only if that keeps happening.
	errCancelIgnored = errors.New("the cancel was not acknowledged")
)

// timeoutContext returns a context that ends after --timeout.
func timeoutContext(ctx context.Context, timeout time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeoutCause(ctx, timeout, fmt.Errorf("%w within %v (--timeout)", errTimeout, timeout))
}

// transient reports whether an error is about the current condition of the server or the network,
// and so says nothing about how the server behaves.
func transient(err error) bool {
	if e, ok := errors.AsType[*backend.LoginError](err); ok {
		// A failed login counts against a lockout policy, so it is never retried.
		rejected := slices.ContainsFunc(e.Errors, func(e *tds.ServerError) bool { return e.Number == refusal.LoginFailed })
		return !rejected && slices.ContainsFunc(e.Errors, transientMessage)
	}
	if e, ok := errors.AsType[*tds.ServerError](err); ok {
		return transientMessage(e)
	}
	if e, ok := errors.AsType[*backend.DialError](err); ok && e.Stage != backend.StageTLS {
		return !errors.As(err, new(backend.Mismatch))
	}
	if e, ok := errors.AsType[*net.OpError](err); ok {
		return e.Op != "remote error" // "remote error" is a TLS alert, which is not transient
	}
	return slices.ContainsFunc([]error{errTimeout, io.EOF, io.ErrUnexpectedEOF, os.ErrDeadlineExceeded, net.ErrClosed},
		func(target error) bool { return errors.Is(err, target) })
}

func transientMessage(e *tds.ServerError) bool {
	// A Sluice error from the temporary node.
	if cause := refusal.Cause(e.Number); slices.Contains(refusal.All(), cause) {
		return cause == refusal.BackendUnavailable || cause == refusal.BackendLost
	}
	return roundtrip.Transient(e)
}

// retry calls attempt until it returns false, at most 1+maxRetries times, with growing pauses.
func (o Options) retry(ctx context.Context, attempt func() (again bool)) (retries int) {
	for ; attempt() && retries < maxRetries && ctx.Err() == nil; retries++ {
		if !sleep.For(ctx, o.RetryPause<<(2*retries)) {
			return retries
		}
	}
	return retries
}

// runWithRetries runs a check, and repeats it after a transient error or a result that needs a retry.
// When the retries run out, it returns the last result. r.Retries is the number of retries.
func (o Options) runWithRetries(ctx context.Context, execute func() (Result, error)) (r Result, err error) {
	retries := o.retry(ctx, func() bool {
		if r, err = execute(); transient(err) {
			r, err = r.incomplete("the check", err), nil
		}
		return err == nil && r.needsRetry
	})
	r.Retries = retries
	return r, err
}
