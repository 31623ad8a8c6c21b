package node_test

import (
	"fmt"
	"testing"

	"sluice.internal/sluice.git/cmd/node/internal/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
)

// TestApplicationNamesShareWhereThereIsNoRoom: three names take turns on two
// connections. Each has its own while there is room, and none costs a login for
// nearly every request, unless names are to be matched strictly.
func TestApplicationNamesShareWhereThereIsNoRoom(t *testing.T) {
	t.Parallel()
	const rounds, names = 20, 3
	yes, no := true, false
	for _, pooling := range []configs.PoolingMode{configs.PoolingSession, configs.PoolingTransaction} {
		for _, tc := range []struct {
			match       *bool
			limit       int
			most, least int  // logins at the server
			own         bool // every request sees its own name
		}{
			{nil, 2, 2 * names, 2, false},
			{nil, 4 * names, 4 * names, names, true},
			{&yes, 2, 2 * rounds * names, rounds, true},
			{&no, 2, 2, 1, false},
		} {
			t.Run(fmt.Sprint(pooling, tc.limit), func(t *testing.T) {
				s := nodetest.Server(t, sandbox.Options{})
				c := nodetest.Config(nodetest.Bucket("bucket-001", s, tc.limit, "app1"))
				c.Proxy.Pooling, c.Pool.MatchAppName = pooling, tc.match
				n := nodetest.Start(t, c)
				own := 0
				for range rounds {
					for i := range names {
						app := fmt.Sprint("app", i)
						db := n.Open(t, "app1", "app name", app)
						var got string
						if err := db.QueryRowContext(t.Context(), "SELECT APP_NAME()").Scan(&got); err != nil {
							t.Fatal(err)
						}
						if got == app {
							own++
						}
						nodetest.Closing(t, db)
					}
				}
				st := s.Stats()
				if st.TotalLogins < tc.least || st.TotalLogins > tc.most || tc.own != (own == rounds*names) {
					t.Errorf("%d logins for %d requests, %d of which saw their own name; want %d to %d", st.TotalLogins, rounds*names, own, tc.least, tc.most)
				}
				t.Logf("%d logins for %d requests, %d with their own name", st.TotalLogins, rounds*names, own)
			})
		}
	}
}
