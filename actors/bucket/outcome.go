package bucket

import (
	"crypto/tls"
	"errors"
	"slices"

	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/tds"
)

// outcome classifies the result of a backend login.
type outcome int

const (
	loginUntried           outcome = iota // no information: the login was canceled, or failed in the node
	loginDecided                          // the server definitely accepted or refused the login
	destinationUnavailable                // the server responds, but this database is unavailable
	keyRefused                            // the server refuses a connected client's login for an unknown reason; see refusedkeys.go
	serverUnreachable                     // the server does not respond, or the handshake fails
)

// transientErrors are the login errors that may go away on a retry. The server
// is starting, paused, stopping, upgrading or full, or the database is
// recovering, being restored, failing over or moving.
var transientErrors = []int32{
	921, 922, 927, 952, 954, 976, 978, 983, 988, 4221, 6005, 17142, 17187, 17189, 17300, 17803, 17809, 18401,
	10928, 10929, 10936, 40143, 40197, 40501, 40540, 40613, 42108, 42109, 49918, 49919, 49920,
}

// serverFullErrors are the errors of a server that accepts no logins at
// present, because it is at its connection limit or out of memory or threads.
var serverFullErrors = []int32{17189, 17300, 17803, 17809, 10928, 10929, 10936}

// isServerFull reports whether err has one of serverFullErrors.
func isServerFull(err error) bool {
	var refused *backend.LoginError
	return errors.As(err, &refused) && slices.ContainsFunc(refused.Errors, func(e *tds.ServerError) bool { return slices.Contains(serverFullErrors, e.Number) })
}

// underlyingError unwraps a client-facing refusal to the cause that operators
// need.
func underlyingError(err error) error {
	if e := (*refusal.Error)(nil); errors.As(err, &e) && e.Err != nil {
		return e.Err
	}
	return err
}

func isRefusal(err error) bool {
	var refused *backend.LoginError
	return errors.As(err, &refused)
}

// outcomeOf classifies the error of a login to address.
func outcomeOf(err error, address string) outcome {
	var (
		refused *backend.LoginError
		failed  *backend.DialError
	)
	switch {
	case err == nil, errors.Is(err, backend.ErrSameServer):
		return loginDecided
	case errors.Is(err, backend.ErrRecovering):
		return destinationUnavailable
	case errors.As(err, &refused):
		if slices.ContainsFunc(refused.Errors, func(e *tds.ServerError) bool { return slices.Contains(transientErrors, e.Number) }) || errors.Is(err, backend.ErrNoPrimary) {
			return destinationUnavailable
		}
		return loginDecided
	case errors.Is(err, errNoLoginResponse):
		return destinationUnavailable
	case errors.Is(err, errSlotLost), errors.Is(err, errLoginUnknown):
		return loginUntried
	case !errors.As(err, &failed):
		return loginUntried
	// A failure at a different address means that the server responded with a redirect.
	case errors.Is(err, backend.ErrNoPrimary), failed.Stage == backend.StageLogin, failed.Address != address:
		return destinationUnavailable
	}
	return serverUnreachable
}

// isMismatch reports whether a handshake failed because the bucket's settings do not fit the server.
func isMismatch(err error) bool {
	_, rejected := errors.AsType[*tls.CertificateVerificationError](err)
	_, unfit := errors.AsType[backend.Mismatch](err)
	return rejected || unfit
}

// inconclusive reports whether the node itself ended or withheld a login, or the database is
// recovering. Such a failure does not suggest that the server is misconfigured.
func inconclusive(err error) bool {
	var attempt interface{ Incomplete() bool }
	return errors.Is(err, errNoLoginResponse) || errors.Is(err, backend.ErrRecovering) || errors.As(err, &attempt) && attempt.Incomplete()
}
