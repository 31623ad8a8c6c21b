package configs

import "testing"

func TestOwnPasswordsAreThrottledUnlessTurnedOff(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]int{"{}": 10, "{failed_logins: 0}": 0, "{failed_logins: 3}": 3} {
		c := mustParse(t, "buckets: [{id: b1, host: 127.0.0.1, max_connections: 1}]\nclients: "+text)
		if got := c.OwnFailedLogins(); got != want {
			t.Errorf("%s: the limit is %d, want %d", text, got, want)
		}
	}
}
