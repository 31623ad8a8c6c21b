package logins

import (
	"testing"
	"time"

	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/internal/retry"
)

func TestADatabaseGetsOneMoreAttempt(t *testing.T) {
	l, now := NewLockout(), time.Now()
	in := func(database string) ID {
		return ID{Key: backend.Key{User: "app", Database: database}, Digest: Digest{1}}
	}
	expect := func(after time.Duration, want Permission, when string) {
		t.Helper()
		now = now.Add(after)
		l.Expire(now)
		if got := l.ForNode(in("a"), now); got != want || l.AwaitsSecondAttempt(Digest{1}, "a") == (want == Never) {
			t.Errorf("%s: permission %d, want %d", when, got, want)
		}
	}
	l.Revoke(Digest{1}, "a", false, now)
	expect(time.Second, Later, "after one refusal")
	l.Revoke(Digest{1}, "A", false, now)
	expect(time.Second, Later, "after another refusal in the same transition")
	expect(retry.SecondAttemptDelay, Alone, "after the pause")
	l.Testing(Digest{1}, "a")
	if !l.Revoke(Digest{1}, "a", l.Tested(Digest{1}, "a"), now) {
		t.Error("the other nodes are not told of the second refusal")
	}
	expect(0, Never, "after the second refusal")
	if l.ForNode(in("b"), now) == Never {
		t.Error("one database has refuted the password for another")
	}
	l.Accepted(in("b"), now)
	expect(retry.SecondAttemptDelay, Never, "a third attempt")
	l.Accepted(in("a"), now)
	if l.Restricts() {
		t.Error("the revocation outlasts a login to the database")
	}

	l.Revoke(Digest{1}, "a", false, now)
	l.Revoke(Digest{1}, "b", true, now)
	expect(retry.SecondAttemptDelay, Never, "after a failed test in another database")
}
