package directory

import (
	"errors"
	"time"

	mssql "github.com/microsoft/go-mssqldb"

	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/internal/retry"
)

// refusedLogin is the server's refusal of the login for directory.query.
type refusedLogin struct{ error }

func (e refusedLogin) Unwrap() error { return e.error }

// markRefusal wraps the error of a login in refusedLogin, if the server has sent it.
func markRefusal(err error) error {
	if errors.As(err, new(mssql.Error)) || errors.As(err, new(*backend.LoginError)) {
		return refusedLogin{err}
	}
	return err
}

// loginPause keeps background reads from filling the server's error log during a refusal that never ends.
//
// A rejected password gets no longer pause than any other refusal, although further attempts can lock the account.
// While the directory cannot be read, a new tenant goes to default_bucket, which may be the wrong server. So a brief
// refusal must end with its cause.
type loginPause struct{ refusals retry.Pacer }

// record notes the result of a read.
func (p *loginPause) record(err error, now time.Time) {
	p.refusals.EndPause() // only an operator's command reads during a pause
	switch {
	case err == nil:
		*p = loginPause{}
	case errors.As(err, new(refusedLogin)):
		p.refusals.Failed(err, now, retry.MaxRefusalPause)
	}
}

// Paused reports whether background reads must wait, because the server keeps refusing the source's login.
func (s *State) Paused(now time.Time) bool { return s != nil && s.pause.refusals.Err(now) != nil }
