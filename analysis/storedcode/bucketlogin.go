package storedcode

import (
	"context"
	"errors"
	"sync"
	"time"

	"sluice.internal/sluice.git/internal/retry"
)

const (
	// firstDefaultLockout replaces retry.FirstLockout for logins that name no database. Their rejections also count
	// toward the lockout of the account, and a contained user gets nothing else.
	firstDefaultLockout = 15 * time.Minute
	// maxRefusedDatabases bounds bucketLogin.refusals.
	maxRefusedDatabases = 4096
)

// bucketLogin is the bucket's own login, with protection for its account and for the server's error log.
type bucketLogin struct {
	Login
	attemptSem chan struct{} // serializes login attempts until the server has accepted one

	mu             sync.Mutex
	accepted       bool                    // the server accepted the last attempt
	isServerLogin  bool                    // the server has accepted a login that named no database, which a contained user must
	lockout        retry.Lockout           // of all logins, because the credentials were rejected in a named database
	defaultLockout retry.Lockout           // of logins that name no database, as for a contained user
	refusals       map[string]*retry.Pacer // the pauses after other refusals, by database; "" is the default

	// See retry.SecondAttemptDelay.
	doubtful       bool      // lockout has only a first rejection, and its pause is brief
	defaultRetryAt time.Time // from then on, a login to a named database ends the first pause of defaultLockout
	answeredAt     time.Time // when the server last accepted or refused the login; see checkDue
}

func newBucketLogin(l Login) *bucketLogin {
	return &bucketLogin{Login: l, attemptSem: make(chan struct{}, 1), refusals: map[string]*retry.Pacer{}}
}

// allows reports whether the credentials may be tried in a database.
func (b *bucketLogin) allows(database string, now time.Time) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return !b.lockout.Active(now) && (database != "" || !b.defaultLockout.Active(now))
}

// rejected reports whether the server has rejected the credentials, and has not accepted them since.
func (b *bucketLogin) rejected() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.lockout.Rejected()
}

// recentRefusal returns the server's last refusal for a database while the pause after it lasts, or nil.
func (b *bucketLogin) recentRefusal(database string, now time.Time) error {
	if !b.allows(database, now) {
		return ErrCredentials
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if gate := b.refusals[database]; gate != nil {
		return gate.Err(now)
	}
	return nil
}

type wasAcceptedKey struct{}

// WasAccepted reports whether the server accepted the last attempt of a Login.Connect, as a login of the server. If it is
// rejected now, Connect should try master, because the database may only be in transition.
func WasAccepted(ctx context.Context) bool { return ctx.Value(wasAcceptedKey{}) == true }

func (b *bucketLogin) connect(ctx context.Context, database string) (Conn, error) {
	b.mu.Lock()
	accepted, isServerLogin := b.accepted, b.isServerLogin
	b.mu.Unlock()
	if accepted && isServerLogin {
		ctx = context.WithValue(ctx, wasAcceptedKey{}, true)
	}
	if !accepted {
		select {
		case b.attemptSem <- struct{}{}:
			defer func() { <-b.attemptSem }()
		case <-ctx.Done():
			return nil, WaitError{ctx.Err()}
		}
	}
	if err := b.recentRefusal(database, time.Now()); err != nil {
		return nil, err
	}
	conn, err := b.Connect(ctx, database)
	b.record(database, err, time.Now())
	return conn, err
}

// record notes the result of an attempt.
func (b *bucketLogin) record(database string, err error, now time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case err == nil:
		b.recordSuccess(database, now)
	case errors.Is(err, ErrCredentials):
		b.recordRejection(database, errors.Is(err, ErrCredentialsInMaster), now)
	case isLoginRefused(err):
		b.gateFor(database).Failed(err, now, retry.MaxRefusalPause)
	default:
		return
	}
	b.answeredAt = now
}

// recordRejection starts a pause. It is long once a second login has failed: in master, in another database, or after
// the brief pause. mu is held.
func (b *bucketLogin) recordRejection(database string, inMaster bool, now time.Time) {
	switch isFirst := b.accepted || !b.lockout.Rejected() && !b.defaultLockout.Rejected(); {
	case database == "" && !inMaster:
		if !b.defaultLockout.Rejected() {
			b.defaultRetryAt = now.Add(retry.SecondAttemptDelay)
		}
		b.defaultLockout.Reject(firstDefaultLockout, now)
	case isFirst && !inMaster:
		b.doubtful = true
		b.lockout.Reject(retry.SecondAttemptDelay, now)
	case b.doubtful && b.lockout.Active(now) && !inMaster: // this attempt began before the first rejection
	default:
		b.doubtful = false
		b.lockout.Reject(retry.FirstLockout, now)
	}
	b.accepted = false
}

// checkDue reports whether the login should be tested. An hour is longer than a server counts failed logins.
func (b *bucketLogin) checkDue(now time.Time) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.doubtful || now.Sub(b.answeredAt) >= retry.MaxLockout
}

// recordSuccess forgets the refusals that a login to the database has refuted. mu is held.
func (b *bucketLogin) recordSuccess(database string, now time.Time) {
	b.accepted, b.doubtful = true, false
	if !b.defaultRetryAt.IsZero() && !now.Before(b.defaultRetryAt) {
		b.defaultRetryAt = time.Time{}
		b.defaultLockout.EndPause()
	}
	b.lockout.Accept()
	delete(b.refusals, database)
	if database == "" {
		b.isServerLogin = true
		b.defaultLockout.Accept()
	}
}

// gateFor returns the entry of refusals for a database, and adds it if necessary. mu is held.
func (b *bucketLogin) gateFor(database string) *retry.Pacer {
	if b.refusals[database] == nil {
		if len(b.refusals) >= maxRefusedDatabases {
			clear(b.refusals)
		}
		b.refusals[database] = new(retry.Pacer)
	}
	return b.refusals[database]
}

// databaseIsOnline ends the pause after the login could not open a database, because another login has opened it.
func (b *bucketLogin) databaseIsOnline(database string, now time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if gate := b.refusals[database]; gate != nil && errors.Is(gate.Err(now), ErrDatabase) {
		gate.EndPause()
	}
}

// endPauses allows the next attempt for every database.
func (b *bucketLogin) endPauses() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.lockout.Rejected() {
		b.answeredAt = time.Time{}
	}
	b.lockout.EndPause()
	b.defaultLockout.EndPause()
	for _, gate := range b.refusals {
		gate.EndPause()
	}
}
