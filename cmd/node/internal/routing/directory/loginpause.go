package directory

import (
	"errors"
	"time"

	mssql "github.com/microsoft/go-mssqldb"

	"sluice.internal/sluice.git/actors/backend"
	"sluice.internal/sluice.git/internal/retry"
)

// refusedLogin is the server's refusal of the login for directory.query.
type refusedLogin struct {
	error
	number int32 // the first error, because 18456 also follows others
}

func (e refusedLogin) Unwrap() error { return e.error }

// markRefusal wraps the error of a login in refusedLogin, if the server has sent it.
func markRefusal(err error) error {
	if e, ok := errors.AsType[mssql.Error](err); ok && len(e.All) > 0 {
		return refusedLogin{err, e.All[0].Number}
	}
	if e, ok := errors.AsType[*backend.LoginError](err); ok && len(e.Errors) > 0 {
		return refusedLogin{err, e.Errors[0].Number}
	}
	return err
}

// loginPause keeps background reads from locking the account of directory.query, or filling the server's error log.
type loginPause struct {
	lockout  retry.Lockout
	refusals retry.Gate
}

// record notes the result of a read.
func (p *loginPause) record(err error, now time.Time) {
	refused, ok := errors.AsType[refusedLogin](err)
	p.lockout.EndPause() // only an operator's command reads during a pause
	p.refusals.EndPause()
	switch {
	case err == nil:
		*p = loginPause{}
	case ok && retry.IsRejection(refused.number):
		p.lockout.Reject(retry.FirstLockout, now)
	case ok:
		p.refusals.Failed(err, now, retry.MaxRefusalPause)
	}
}

// Paused reports whether background reads must wait, because the server has refused the source's login.
func (s *State) Paused(now time.Time) bool {
	return s != nil && (s.pause.lockout.Active(now) || s.pause.refusals.Err(now) != nil)
}
