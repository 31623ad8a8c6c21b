package node_test

import (
	"strings"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
)

// SESSION_CONTEXT can be wrong after a reset, so session pooling causes none for a program that never does.
func TestSessionPoolingClosesABackendWithSessionContext(t *testing.T) {
	const set, clients = "EXEC sp_set_session_context N'user', 7", 3
	for name, tt := range map[string]struct {
		text   string
		resets bool
		logins int
	}{
		"sets it":            {text: set, logins: clients},
		"in a later packet":  {text: strings.Repeat(" ", 9000) + set, logins: clients},
		"sets it and resets": {text: set, resets: true, logins: 1},
		"only reads it":      {text: "SELECT SESSION_CONTEXT(N'user')", logins: 1},
		"sets CONTEXT_INFO":  {text: "SET CONTEXT_INFO 0x07", logins: 1},
	} {
		t.Run(name, nodetest.Virtual(func(t *testing.T) {
			s := nodetest.Server(t, sandbox.Options{})
			c := nodetest.Config(nodetest.Bucket("bucket-001", s, 1, "app1"))
			c.Proxy.Pooling = configs.PoolingSession
			n := nodetest.Start(t, c)
			for range clients {
				client := loginTo(t, n, login("app1"))
				if tt.resets {
					expectIn(t, client, "app1", tds.StatusReset)
				}
				run(t, client, tt.text)
				nodetest.MustClose(t, client)
			}
			if got := int(s.Stats().TotalLogins); got != tt.logins {
				t.Errorf("%d clients needed %d logins, want %d", clients, got, tt.logins)
			}
		}))
	}
}
