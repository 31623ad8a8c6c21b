package clientstate

import (
	"testing"
	"time"
)

// A failed request always gets an identity hold, and a longer one once any client of the
// application has read @@ERROR.
func TestApplicationIsKnownToReadErrors(t *testing.T) {
	first := newShell()
	check := func(user, app string, failed bool, want time.Duration) {
		t.Helper()
		s := newShell()
		s.login.Policy, s.login.Key.User, s.login.Key.AppName = first.login.Policy, user, app
		s.run("SELECT 1 / a FROM t", failed)
		if got := s.Idle(s.age).Due; got != want {
			t.Errorf("user %q, application %q, failed %t: held for %v, want %v", user, app, failed, got, want)
		}
	}
	check("", "", true, identityHold)
	first.run("SELECT @@ERROR", false)
	check("", "", true, 25*identityHold)
	check("", "", false, 0)
	check("other", "", true, identityHold)
	check("", "other", true, identityHold)
}
