package census

import (
	"slices"
	"testing"
)

func addVia(c *Census, address, origin string) *Entry {
	e := c.Add(address, epoch)
	e.Via(origin)
	return e
}

func TestOnlyAbandonedAttemptsAtAFormerAddressAreObsolete(t *testing.T) {
	t.Parallel()
	c, right := new(Census), []string{"right"}
	running, attempt, greeted := addVia(c, "wrong", "wrong"), addVia(c, "wrong", "wrong"), addVia(c, "wrong", "wrong")
	redirected := addVia(c, "worker", "right")
	greeted.Greeted(epoch)
	for _, e := range []*Entry{attempt, greeted, redirected} {
		e.Unanswered(epoch)
	}
	if !attempt.Obsolete(right) || running.Obsolete(right) || greeted.Obsolete(right) {
		t.Error("only the attempt that can never become a session is obsolete")
	}
	if attempt.Obsolete([]string{"right", "WRONG"}) || redirected.Obsolete(right) {
		t.Error("an attempt at a server that is still in use is obsolete")
	}
	c.Add("wrong", epoch).LoggedIn("A", nil, epoch)
	c.Add("right", epoch).LoggedIn("A", nil, epoch)
	if attempt.Obsolete(right) {
		t.Error("the attempt is obsolete at another address of its server")
	}
}

func TestFormerAddresses(t *testing.T) {
	t.Parallel()
	c := new(Census)
	addVia(c, "silent", "silent")
	closed := addVia(c, "hung", "hung")
	closed.LoggedIn("", nil, epoch)
	closed.Unanswered(epoch)
	for address, origin := range map[string]string{"old": "old", "old worker": "old", "new": "new", "new worker": "new", "partner": "older"} {
		addVia(c, address, origin).LoggedIn("", nil, epoch)
	}
	if got := c.FormerAddresses([]string{"NEW", "partner"}); !slices.Equal(got, []string{"old"}) {
		t.Errorf("the former addresses are %q", got)
	}
}
