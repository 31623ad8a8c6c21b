package logins

import (
	"testing"
	"time"

	"sluice.internal/sluice.git/backend"
)

func TestADatabaseGetsOneMoreAttemptWithAPasswordThatWorksElsewhere(t *testing.T) {
	l, now := NewLockout(), time.Now()
	in := func(database string) ID {
		return ID{Key: backend.Key{User: "app", Database: database}, Digest: Digest{1}}
	}
	allowedLater := func() bool {
		now = now.Add(secondAttemptDelay)
		l.Expire(now)
		return l.ForNode(in("a"), now) != Never
	}
	l.Revoke(Digest{1}, "a", false, now)
	if allowedLater() {
		t.Error("a password that may have changed is tried again")
	}
	l.Accepted(in("b"), now)
	if !allowedLater() {
		t.Error("a valid password gets no second attempt")
	}
	l.Accepted(in("b"), now)
	l.Revoke(Digest{1}, "a", false, now)
	l.Accepted(in("b"), now)
	if allowedLater() {
		t.Error("the database gets a third attempt")
	}
	l.Accepted(in("a"), now)
	if l.Restricts() {
		t.Error("the revocation outlasts a login to the database")
	}
}
