package backend

import (
	"context"
	"crypto/tls"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/backend/census"
	"sluice.internal/sluice.git/tds"
)

// ErrNoPrimary marks the error of a login whose database is probably failing over. Other databases
// may be available, and the login is worth repeating.
var ErrNoPrimary = errors.New("no server is primary for the database")

// During a failover a database may appear absent or read-only on every server.
// For a database that was in use, such a result is trusted only after these
// grace periods, so that clients wait instead of getting an error.
const (
	refusedGrace  = 30 * time.Second
	readOnlyGrace = 10 * time.Second
)

// Search tries one login at the servers that may be primary for its database. They are tried one at
// a time, because all attempts share one slot.
type Search struct {
	target    *Target
	login     *tds.Login7
	plan      loginPlan
	attempts  int
	mayBeOpen *atomic.Bool // the connection of an earlier attempt may still be open at its server
	// requiresWritable means that a login counts as successful only if its database is writable.
	requiresWritable bool

	failures []failure
}

type failure struct {
	address    string
	err        error
	redirected bool // err comes from a server to which address has redirected the login
}

// Search begins the search for the server of a login.
func (t *Target) Search(l *tds.Login7) *Search {
	return &Search{target: t, login: l, plan: t.Servers.plan(t, l, time.Now()), mayBeOpen: new(atomic.Bool)}
}

// Next returns the target of the next attempt, or nil if the search has failed.
func (s *Search) Next() *Target {
	if s.attempts == len(s.plan.addresses) || !s.mayContinue() {
		return nil
	}
	s.attempts++
	return s.targetAt(s.plan.addresses[s.attempts-1])
}

// mayContinue reports whether the search may try another server. It may not in these cases:
//   - An earlier attempt's connection may still be open, and so still needs the slot.
//   - The expected primary rejected the credentials. A secondary could still accept an old
//     password.
//   - The expected primary is at its connection limit, and this login cannot prove that another
//     server is primary.
func (s *Search) mayContinue() bool {
	return s.slotIsFree() && !slices.ContainsFunc(s.failures, func(f failure) bool {
		return f.address == s.plan.expectedAddress && (rejectsCredentials(f.err) || !s.requiresWritable && isFull(f))
	})
}

// slotIsFree reports whether the server has closed the connections of all earlier attempts.
func (s *Search) slotIsFree() bool {
	if spare := s.target.Spare; spare != nil && s.attempts > 0 && spare.mayBeOpen.Load() {
		return false
	}
	return !s.mayBeOpen.Load()
}

func isFull(f failure) bool { return errors.Is(f.err, census.ErrFull) }

// isWithheld reports whether the node itself did not send the login, in order to keep the connection limit.
func isWithheld(f failure) bool { return isFull(f) || errors.Is(f.err, errNotClosed) }

// mayBeWritable reports whether the database may be writable at a server that the search skipped.
func (s *Search) mayBeWritable() bool {
	return slices.ContainsFunc(s.failures, func(f failure) bool { return isFull(f) || s.plan.wasWritable && errors.Is(f.err, census.ErrSilent) })
}

// targetAt returns a copy of the search's target that dials the given address.
func (s *Search) targetAt(address string) *Target {
	t := *s.target
	if address != t.Address {
		t.Address = address
		t.ServerName = ""
		t.alternate = true
		if !slices.Contains(t.FailoverAddresses, address) {
			t.origin = s.target.Address
		}
	}
	t.untriedServers = len(s.plan.addresses) - s.attempts
	t.searching = len(s.plan.addresses) > 1
	if mayBeOpen, unanswered := s.mayBeOpen, t.Unanswered; unanswered != nil { // copied so that the closure does not keep s.login alive
		t.Unanswered = func(e *Ending) {
			mayBeOpen.Store(true)
			unanswered(e)
		}
	}
	return &t
}

// Failed records the error of an attempt.
func (s *Search) Failed(at *Target, err error) {
	s.failures = append(s.failures, failure{at.Address, err, at.redirected})
	if hasRoleError(err) {
		s.target.Servers.recordDemotion(hostOf(at.Address), time.Now())
	}
	if !errors.Is(err, census.ErrFull) {
		s.target.Servers.recordAttempt(at.Address, !isUnreachable(err, at.Address), time.Now())
	}
}

// Skip makes the next search for the database begin at another server. Call it when a server
// refuses a login that cannot be sent twice. Skip does nothing if the user seems merely to lack
// access, so that one user cannot divert the logins of others.
func (s *Search) Skip(at *Target, err error) {
	if !rejectsCredentials(err) && (s.plan.succeededBefore || !s.plan.wasWritable || hasRoleError(err)) {
		s.target.Servers.skip(s.login, at.Address)
	}
}

// Relayed records the server's successful response to a login that a session relays itself.
func (s *Search) Relayed(at *Target, payload []byte, v tds.Version) {
	if a, err := parseLoginResponse(payload, v, 0); err == nil {
		s.recordSuccess(at, "", a, accessUnknown)
	}
}

func (s *Search) recordSuccess(at *Target, ip string, a *Answer, can databaseAccess) origin {
	now := time.Now()
	s.target.Servers.recordAttempt(at.Address, true, now)
	return s.target.Servers.recordPrimary(s.target, s.login, at.Address, ip, a, can, now)
}

// errReadOnly is the failure of an attempt that has reached a readable secondary.
var errReadOnly = errors.New("the database is read-only")

// dial logs in at the primary of the login's database.
func dial(ctx context.Context, t *Target, l *tds.Login7, key Key) (*Conn, error) {
	if key.Server != "" {
		return dialNeutral(ctx, t, l, key)
	}
	s := t.Search(l)
	c, err := s.runDetectingDenial(ctx, key)
	if err != nil {
		return nil, err
	}
	others := s.serversToIdentify(c)
	if len(others) == 0 {
		return c, nil
	}
	if err := c.closeForRetry(ctx, c.origin.instance.address); err != nil {
		return nil, err
	}
	lookUpServerNames(ctx, t, l, others)
	return t.Search(l).run(ctx, key)
}

// run tries the servers until one is primary.
func (s *Search) run(ctx context.Context, key Key) (*Conn, error) {
	// A mirror refuses logins, but a listed host may be a readable secondary.
	probe := len(s.target.FailoverAddresses) > 0 && !s.login.ReadOnly()
	s.requiresWritable = probe && !s.plan.onEveryServer
	for at := s.Next(); at != nil; at = s.Next() {
		can := accessUnknown
		if probe && (!s.plan.readOnly || at.Address != s.plan.expectedAddress) {
			can = accessWritable
		}
		c, err := s.attempt(ctx, at, key, can)
		if err == nil {
			return c, nil
		}
		if wasCanceled(ctx) || isCredentialError(err) {
			return nil, err
		}
		s.Failed(at, err)
		if ctx.Err() != nil {
			return nil, s.Err()
		}
	}
	if f := s.firstFailure(func(f failure) bool { return errors.Is(f.err, errReadOnly) }); f != nil && s.mayUseSecondary() {
		return s.attempt(ctx, s.targetAt(f.address), key, s.readOnlyAccess())
	}
	return nil, s.Err()
}

// mayUseSecondary reports whether a search that has found no writable database may settle for a read-only one.
func (s *Search) mayUseSecondary() bool {
	if !s.mayContinue() || s.mayBeWritable() {
		return false
	}
	return !s.plan.wasWritable || s.explicitDenial() == nil && !s.noPrimaryWithinGrace(readOnlyGrace)
}

// readOnlyAccess classifies a database that the search found only read-only. It returns
// accessReadOnlyPrimaryDown if the login failed at the last known primary, and accessReadOnly
// otherwise.
func (s *Search) readOnlyAccess() databaseAccess {
	if slices.ContainsFunc(s.failures, func(f failure) bool { return f.address == s.plan.primary && !errors.Is(f.err, errReadOnly) }) {
		return accessReadOnlyPrimaryDown
	}
	return accessReadOnly
}

// wasCanceled reports whether a dial was canceled, which shows nothing about
// the server.
func wasCanceled(ctx context.Context) bool {
	return ctx.Err() != nil && !errors.Is(context.Cause(ctx), ErrConnectTimeout)
}

// attempt logs in at one server. With accessWritable it fails if the database is read-only there.
func (s *Search) attempt(ctx context.Context, at *Target, key Key, can databaseAccess) (*Conn, error) {
	c, ip, err := dialServer(ctx, at, s.login, key)
	if err != nil {
		return nil, err
	}
	if c.needsEnclaveField() {
		return c, nil
	}
	if can == accessWritable {
		readOnly, err := c.isReadOnly(ctx)
		if err == nil && readOnly {
			err = errReadOnly
		}
		if err != nil {
			_ = c.closeForRetry(ctx, at.Address) // a failure to close is recorded in s.mayBeOpen
			return nil, &DialError{StageLogin, at.Address, err}
		}
	}
	if len(s.target.FailoverAddresses) > 0 {
		c.Answer.neutralServerAddress = at.Address
	}
	c.origin = s.recordSuccess(at, ip, c.Answer, can)
	return c, nil
}

// noPrimaryWithinGrace records that no primary was found, and reports whether that has
// lasted less than the grace period.
func (s *Search) noPrimaryWithinGrace(grace time.Duration) bool {
	return s.target.Servers.recordNoPrimary(s.login, time.Now()) < grace
}

// firstFailure returns a matching failure, preferably that of the expected server.
func (s *Search) firstFailure(matches func(failure) bool) (found *failure) {
	for i, f := range s.failures {
		if matches(f) && (found == nil || f.address == s.plan.expectedAddress) {
			found = &s.failures[i]
		}
	}
	return found
}

// Err returns the error of a search that has failed.
func (s *Search) Err() error {
	var (
		credentials = s.firstFailure(func(f failure) bool { return rejectsCredentials(f.err) })
		refused     = s.firstFailure(func(f failure) bool { return refusalOf(f.err) != nil })
		failed      = s.firstFailure(func(f failure) bool { return refusalOf(f.err) == nil })
		answered    = s.firstFailure(func(f failure) bool { return !isUnreachable(f.err, f.address) })
		demoted     = s.firstFailure(func(f failure) bool { return hasRoleError(f.err) })
		full        = s.firstFailure(isFull)
		denial      = s.explicitDenial()
	)
	switch {
	case denial != nil:
		return denial
	case credentials != nil:
		return credentials.err
	case full != nil:
		return &searchError{full.err, s.failures, true}
	case answered == nil && !s.target.Servers.anyReachable(time.Now()) && s.attempts == len(s.plan.addresses):
		if len(s.failures) == 1 {
			return failed.err
		}
		return &DialError{StageConnect, s.target.Address, &searchError{failed.err, s.failures, false}}
	case answered != nil && len(s.plan.addresses) == 1:
		return answered.err
	case refused != nil && !s.plan.succeededBefore:
		return refused.err
	case failed != nil:
		return &searchError{failed.err, s.failures, true}
	case demoted != nil || s.noPrimaryWithinGrace(refusedGrace):
		return &searchError{refused.err, s.failures, true}
	}
	return refused.err
}

// searchError wraps one cause, and lists the error of each server.
type searchError struct {
	cause     error
	failures  []failure
	noPrimary bool
}

func (e *searchError) Unwrap() error        { return e.cause }
func (e *searchError) Is(target error) bool { return e.noPrimary && target == ErrNoPrimary }

// As finds a rejected certificate of any server, also if another server's failure is the cause.
func (e *searchError) As(target any) bool {
	rejected, ok := target.(**tls.CertificateVerificationError)
	return ok && slices.ContainsFunc(e.failures, func(f failure) bool { return errors.As(f.err, rejected) })
}

// Incomplete reports whether a server was not tried because it was at its connection limit, or had not
// closed the previous connection.
func (e *searchError) Incomplete() bool {
	return slices.ContainsFunc(e.failures, isWithheld)
}

func (e *searchError) Error() string {
	var texts []string
	for _, f := range e.failures {
		if refusalOf(f.err) != nil {
			texts = append(texts, f.address+": "+f.err.Error())
		} else {
			texts = append(texts, f.err.Error())
		}
	}
	return strings.Join(texts, "; ")
}

func refusalOf(err error) (refused *LoginError) {
	errors.As(err, &refused)
	return refused
}

// rejectsCredentials reports whether the server refused the credentials. Only
// the first error counts, because 18456 also follows errors with other causes.
func rejectsCredentials(err error) bool {
	refused := refusalOf(err)
	return refused != nil && refused.Errors[0].Number >= 18450 && refused.Errors[0].Number < 18490
}

func hasRoleError(err error) bool {
	refused := refusalOf(err)
	return refused != nil && slices.ContainsFunc(refused.Errors, (*tds.ServerError).NotPrimary)
}

// isUnreachable reports whether the attempt at address failed before the login.
func isUnreachable(err error, address string) bool {
	var failed *DialError
	return errors.As(err, &failed) && failed.Stage != StageLogin && failed.Address == address
}
