package configs

import (
	"strings"
	"testing"
)

func TestTimeoutMistakes(t *testing.T) {
	_, err := parse(t, `
proxy: {query_timeout: -1s}
buckets: [{id: b1, host: db, max_connections: 5, transaction_timeout: soon}]
users: [{query_timeout: 1s}, {user: a, client_idle_timeout: -3}]
`)
	for _, want := range []string{
		"proxy.query_timeout = \"-1s\": must be 0 (no timeout) or more", "buckets[0].transaction_timeout = \"soon\": must be a duration",
		"users[0].user", "users[1].client_idle_timeout = \"-3\"",
	} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
	c := mustParse(t, oneBucket+"proxy: {transaction_timeout: 1m, idle_transaction_timeout: 2m}")
	if !hasWarning(c, "idle_transaction_timeout has no effect") {
		t.Errorf("warnings: %q", c.Warnings)
	}
}
