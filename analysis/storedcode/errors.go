package storedcode

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"sluice.internal/sluice.git/internal/stats/roundtrip"
	"sluice.internal/sluice.git/tds"
)

// Errors of a Login and its connections.
var (
	ErrCredentials = errors.New("the login was rejected")
	ErrDatabase    = errors.New("the login cannot open the database")
	ErrNoResult    = errors.New("the response is not a result set")
	ErrTooLong     = errors.New("the response is too long")
)

// ErrCredentialsInMaster is an ErrCredentials that a login to master has confirmed; see WasAccepted.
var ErrCredentialsInMaster = fmt.Errorf("%w", ErrCredentials)

// ErrLoginFailed means that the server has refused a login with an error that may pass, as a failing logon trigger
// or a database in transition does. Other logins are tried. No account can be locked that way, so only a lasting failure causes a pause.
var ErrLoginFailed = errors.New("the server failed the login")

// ErrNotReset means that the server refused to reset a connection that a client had used. The query is
// repeated on another connection.
var ErrNotReset = errors.New("the server did not reset the connection")

// ErrLoginGone means that a client's login, which the bucket had stored for lookups, cannot connect any more, usually
// because its clients have disconnected. That is not a problem to report: the next client supplies its own login.
var ErrLoginGone = errors.New("the client's login is no longer stored")

// ErrPermission means that a login can open a database, but cannot read all of its definitions.
var ErrPermission = errors.New("the login lacks the VIEW DEFINITION permission on the database")

var errNoLogin = errors.New("no login is available for catalog queries")

// WaitError means that a context ended while a lookup waited for a connection, usually in a full pool.
type WaitError struct{ Err error }

func (WaitError) Error() string { return "no connection became free in time" }

func (e WaitError) Unwrap() error { return e.Err }

// connectError is the failure to get a connection.
type connectError struct{ error }

func (e connectError) Unwrap() error { return e.error }

func failedToConnect(err error) bool {
	_, ok := errors.AsType[connectError](err)
	return ok
}

// timedOut reports whether a query, or the wait for its connection, has timed out.
func timedOut(err error) bool { return errors.Is(err, context.DeadlineExceeded) }

func queryTimedOut(err error) bool { return timedOut(err) && !failedToConnect(err) }

// isQueryRefused reports whether the server responded to a query, but without a usable result.
func isQueryRefused(err error) bool {
	return !failedToConnect(err) && (isServerError(err) || errors.Is(err, ErrNoResult) || errors.Is(err, ErrTooLong))
}

func isServerError(err error) bool {
	_, ok := errors.AsType[*tds.ServerError](err)
	return ok
}

// Numbers of server errors.
const (
	errorInvalidObject = 208
	errorNoUser        = 916
	errorSingleUser    = 924
	errorLockTimeout   = 1222
	errorOtherDatabase = 40515 // Azure SQL Database refuses names of other databases
)

// transient reports whether an error may be temporary, so that a later read could succeed.
func transient(err error) bool {
	e, byServer := errors.AsType[*tds.ServerError](err)
	return !isQueryRefused(err) || byServer && roundtrip.Transient(e)
}

// unsupportedErrors mean that the server does not know a query's syntax, functions, columns or views.
var unsupportedErrors = []int32{102, 156, 195, 207, 208}

// offlineErrors mean that no login can open a database: it is recovering, in single-user mode,
// suspect, restoring, offline, damaged, in transition, a mirror, or on an unavailable replica.
var offlineErrors = []int32{922, errorSingleUser, 926, 927, 942, 945, 952, 954, 976, 983}

// isDatabaseUnavailable reports whether err means that a database does not exist, is offline, or is
// inaccessible to the login. With three-part names, error 208 also indicates a missing database.
func isDatabaseUnavailable(err error) bool {
	return hasNumber(err, offlineErrors...) || hasNumber(err, errorInvalidObject, 911, 913, errorNoUser, errorOtherDatabase)
}

func hasNumber(err error, numbers ...int32) bool {
	e, ok := errors.AsType[*tds.ServerError](err)
	return ok && slices.Contains(numbers, e.Number)
}
