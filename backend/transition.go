package backend

import (
	"context"
	"crypto/sha256"
	"strings"
	"time"

	"sluice.internal/sluice.git/internal/retry"
)

// While ALTER DATABASE keeps a database in transition, a login to it can get error 18456 alone, exactly as for a wrong
// password. A login to master, in the same slot, distinguishes these cases. If the password is wrong, that login fails
// too and counts toward the account's lockout, so it is not repeated.

// MasterResult is what a login to master has shown about a password that a database has rejected.
type MasterResult uint8

// The values of MasterResult.
const (
	MasterUnknown MasterResult = iota // there was no such login, or it failed for another reason
	MasterAccepts                     // the password is right, so the database is at fault
	MasterRejects                     // the password is wrong, or is that of a contained user
)

// IsFinal reports whether the login is not worth repeating.
func (e *LoginError) IsFinal() bool {
	return e.Master != MasterAccepts && retry.IsFinal(e.Errors[0].Number)
}

// MasterResultOf returns the field Master of the LoginError in err, if it has one.
func MasterResultOf(err error) MasterResult {
	if refused := refusalOf(err); refused != nil {
		return refused.Master
	}
	return MasterUnknown
}

const (
	// masterRejectionTTL is how long a rejection in master is remembered: the longest common period in which Windows
	// counts failed logins.
	masterRejectionTTL = 30 * time.Minute
	// maxMasterRejections bounds MasterLogins.rejectedAt.
	maxMasterRejections = 1024
)

// MasterLogins tries a bucket's rejected passwords in master, one at a time. It is safe for concurrent use.
type MasterLogins struct {
	turn       chan struct{}          // held during a login, and guards rejectedAt
	rejectedAt map[[32]byte]time.Time // by the hash of user and password
}

// NewMasterLogins returns a MasterLogins that remembers nothing.
func NewMasterLogins() *MasterLogins {
	return &MasterLogins{turn: make(chan struct{}, 1), rejectedAt: map[[32]byte]time.Time{}}
}

func (s *Search) passwordHash() [32]byte {
	return sha256.Sum256([]byte(strings.ToLower(s.login.UserName) + "\x00" + s.login.Password))
}

// examineRejection sets the field Master in err, the result of Search.run, if Target.MasterLogins is set.
func (s *Search) examineRejection(ctx context.Context, err error) {
	const loginFailed = 18456
	m := s.target.MasterLogins
	switch {
	case m == nil, strings.EqualFold(s.login.Database, NeutralDatabase):
	case err == nil:
		m.forget(s)
	case refusedWith(err, loginFailed) && s.slotIsFree():
		if f := s.firstFailure(func(f failure) bool { return refusalOf(f.err) == refusalOf(err) }); f != nil {
			refusalOf(err).Master = m.try(ctx, s, f.address)
		}
	}
}

// forget allows another login to master with a password that works again. A successful login does not wait for that.
func (m *MasterLogins) forget(s *Search) {
	select {
	case m.turn <- struct{}{}:
		if len(m.rejectedAt) > 0 {
			delete(m.rejectedAt, s.passwordHash())
		}
		<-m.turn
	default:
	}
}

func (m *MasterLogins) try(ctx context.Context, s *Search, address string) MasterResult {
	select {
	case m.turn <- struct{}{}:
		defer func() { <-m.turn }()
	case <-ctx.Done():
		return MasterUnknown
	}
	hash := s.passwordHash()
	if at, known := m.rejectedAt[hash]; known && time.Since(at) < masterRejectionTTL {
		return MasterRejects
	}
	c, err := s.logInToMaster(ctx, address)
	switch {
	case err == nil:
		_ = c.closeForRetry(ctx, address) // the dial ends here, so nothing else needs the slot
		return MasterAccepts
	case !rejectsCredentials(err):
		return MasterUnknown
	case len(m.rejectedAt) >= maxMasterRejections:
		clear(m.rejectedAt)
	}
	m.rejectedAt[hash] = time.Now()
	return MasterRejects
}
