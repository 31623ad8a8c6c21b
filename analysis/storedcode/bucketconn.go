package storedcode

import (
	"context"
	"errors"
	"time"
)

// ErrNoBucketLogin is the error of ConnectAsBucket if the bucket has no login of its own.
var ErrNoBucketLogin = errors.New("the bucket has no login")

// ConnectAsBucket returns a connection with the bucket's login, in its default database. It shares the
// library's pauses after refusals, during which it returns an error without another attempt.
func (l *Library) ConnectAsBucket(ctx context.Context) (Conn, error) {
	b := l.login.Load()
	if b == nil {
		return nil, ErrNoBucketLogin
	}
	return b.connect(ctx, "")
}

// TestLogin logs in to a database with the bucket's login; "" is the login's default database. It shares the library's
// pauses after refusals, so a wrong password causes no more failed logins than the library's own work does.
func (l *Library) TestLogin(ctx context.Context, database string) error {
	b := l.login.Load()
	if b == nil {
		return ErrNoBucketLogin
	}
	conn, err := b.connect(ctx, database)
	if err == nil {
		conn.Release()
	}
	return err
}

// LoginCheckDue reports whether the bucket has a login that needs a TestLogin, for Status.RejectedUser to be current.
func (l *Library) LoginCheckDue() bool {
	b := l.login.Load()
	return b != nil && b.checkDue(time.Now())
}

// RetryLogin ends the pauses that follow refusals of the bucket's login, because an operator may have corrected their
// cause. It keeps what the library has read.
func (l *Library) RetryLogin() {
	b := l.login.Load()
	if b == nil {
		return
	}
	b.endPauses()
	defer l.lock()()
	now := time.Now()
	for _, c := range l.catalogs {
		if now.Before(c.readers.refusedUntil) {
			c.readers.refusedUntil = now // the zero time would mean that there was no refusal
		}
	}
}
