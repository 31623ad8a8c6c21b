package inspect

import (
	"errors"
	"fmt"
	"time"

	"sluice.internal/sluice.git/analysis/storedcode"
)

// ErrNoLogin is what Options.Connect returns if the bucket has no login of its own.
var ErrNoLogin = errors.New("the bucket has no login of its own")

var (
	errOneSlot = errors.New("this node has only one of the bucket's connections")
	errSlow    = errors.New("the inspection query is slow")
)

// Mode says whether an Inspector answers questions.
type Mode string

// The modes.
const (
	Off      Mode = "off"
	Active   Mode = "active" // no problem is known; the first question tests the login and the server
	Inactive Mode = "inactive"
)

// Reason is why an Inspector is Inactive.
type Reason string

// The reasons.
const (
	NoLogin        Reason = "no_login"
	OneSlot        Reason = "one_slot"
	NoPermission   Reason = "no_permission"
	SelfTestFailed Reason = "self_test_failed"
	BackingOff     Reason = "backing_off"
)

// Status describes an Inspector to an operator.
type Status struct {
	Mode   Mode
	Reason Reason // empty unless Mode is Inactive
	Detail string // the Reason in words, with the remedy
	// Limiting is the query's duration while that keeps clients waiting for connections, and otherwise 0.
	Limiting time.Duration

	Queries  uint64 // sent, including those of self-tests
	Empty    uint64 // transactions found empty
	NotEmpty uint64
}

// PermissionAdvice explains NoPermission for the bucket's login of the given name.
func PermissionAdvice(login string) string {
	return fmt.Sprintf("the bucket's login %q lacks a permission; in master, GRANT VIEW SERVER STATE to it. "+
		"It must not be an application's login, because that permission shows every session's SQL", login)
}

// Login describes the bucket's login.
type Login struct {
	Name    string
	Missing bool // the configuration has none
}

// SetLogin lets Status name the login, or report its absence before any transaction needs it.
func (in *Inspector) SetLogin(l Login) {
	if in != nil {
		in.login.Store(&l)
	}
}

// Status returns the current status. A problem that a round has found is reported until the next round.
// BackingOff also ends once the pause is over and no question is pending.
func (in *Inspector) Status() Status {
	if in == nil {
		return Status{Mode: Off}
	}
	problem := in.checkPreconditions()
	in.mu.Lock()
	defer in.mu.Unlock()
	s := Status{Mode: Active, Queries: in.queries.Load(), Empty: in.emptyCount, NotEmpty: in.notEmptyCount}
	if in.Enabled() {
		s.Limiting = in.pace.bottleneck.duration(time.Now())
	}
	if problem == nil {
		problem = in.problem
	}
	reason, detail := in.reasonFor(problem)
	idle := !in.running && !time.Now().Before(in.pace.nextUrgent) && len(in.pending) == 0
	switch {
	case !in.Enabled():
		s.Mode = Off
	case reason != "" && (reason != BackingOff || !idle):
		s.Mode = Inactive
		s.Reason = reason
		s.Detail = detail
	}
	return s
}

// Answers returns how many transactions have been found empty or not empty.
func (in *Inspector) Answers() int64 {
	if in == nil {
		return 0
	}
	in.mu.Lock()
	defer in.mu.Unlock()
	return int64(in.emptyCount + in.notEmptyCount)
}

// Awaited reports whether a question is pending that a round could answer, given a connection.
func (in *Inspector) Awaited() bool {
	if !in.Enabled() {
		return false
	}
	in.mu.Lock()
	defer in.mu.Unlock()
	if reason, _ := in.reasonFor(in.problem); reason != "" && reason != BackingOff {
		return false
	}
	for q := range in.pending {
		if q.misses < maxMisses {
			return true
		}
	}
	return false
}

// checkPreconditions returns the error that prevents a round from even connecting, or nil.
func (in *Inspector) checkPreconditions() error {
	switch {
	case in.options.Connect == nil, in.login.Load().Missing:
		return ErrNoLogin
	case in.options.Pool != nil && in.options.Pool() == 1:
		return errOneSlot
	}
	return nil
}

// reasonFor returns the reason for an error, which may be nil.
func (in *Inspector) reasonFor(err error) (r Reason, detail string) {
	switch {
	case err == nil:
		return "", ""
	case errors.Is(err, ErrNoLogin):
		return NoLogin, ErrNoLogin.Error() + "; set buckets[].username"
	case errors.Is(err, errOneSlot):
		return OneSlot, errOneSlot.Error() + ", and inspection needs a second one; raise max_connections"
	case errors.Is(err, ErrPermission):
		return NoPermission, PermissionAdvice(in.login.Load().Name)
	case errors.Is(err, errSelfTest), errors.Is(err, ErrUnsupported):
		return SelfTestFailed, err.Error() + "; run sluice verify"
	case errors.Is(err, storedcode.ErrCredentials):
		return BackingOff, "backing off: " + err.Error() + "; correct the bucket's login, then reload"
	case errors.Is(err, storedcode.ErrDatabase):
		return BackingOff, "backing off: " + err.Error() + "; make master the default database of the bucket's login"
	}
	return BackingOff, "backing off: " + err.Error()
}
