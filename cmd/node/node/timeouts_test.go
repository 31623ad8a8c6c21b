package node_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	mssql "github.com/microsoft/go-mssqldb"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/sandbox"
)

// After an idle transaction is rolled back, the driver gets the reason, and its pool discards the
// connection.
func TestTimeoutsThroughDriver(t *testing.T) {
	t.Parallel()
	short, never := 200*time.Millisecond, time.Duration(0)
	for _, pooling := range []configs.PoolingMode{configs.PoolingSession, configs.PoolingTransaction} {
		s := nodetest.Server(t, sandbox.Options{})
		config := func(queryTimeout time.Duration) *configs.Config {
			c := nodetest.Config(nodetest.Bucket("bucket-001", s, 5, "app1"))
			c.Proxy.Pooling, c.Proxy.IdleTransactionTimeout = pooling, time.Hour
			c.Buckets[0].QueryTimeout = &queryTimeout
			c.Routes = []configs.Route{
				{AppName: "patient", Bucket: "bucket-001", Timeouts: configs.Timeouts{QueryTimeout: &never}},
				{Bucket: "bucket-001"},
			}
			c.Users = []configs.UserRule{{User: "S*", Timeouts: configs.Timeouts{IdleTransactionTimeout: &short}}}
			return c
		}
		n := nodetest.Start(t, config(short))

		db := n.Open(t, "app1", "app name", "patient") // this route keeps the setup statements from timing out
		db.SetMaxOpenConns(1)
		if _, err := db.ExecContext(t.Context(), "CREATE TABLE late (n int)"); err != nil {
			t.Fatal(err)
		}
		tx := nodetest.Begin(t, db)
		if _, err := tx.ExecContext(t.Context(), "INSERT INTO late VALUES (471147114)"); err != nil {
			t.Fatal(err)
		}
		nodetest.Eventually(t, "it is rolled back", func() bool { return strings.Contains(n.Log.String(), "reason=idle_transaction_timeout") })
		_, err := tx.ExecContext(t.Context(), "INSERT INTO late VALUES (4712)")
		wantCause(t, err, refusal.IdleTransactionTimeout)
		_ = tx.Rollback() // already rolled back
		if rows := nodetest.One[int](t, db, "SELECT COUNT(*) FROM late"); rows != 0 {
			t.Errorf("%s: %d rows of the transaction are left", pooling, rows)
		}
		said := n.Log.String()
		if !strings.Contains(said, `statement="INSERT INTO late VALUES (?)"`) || strings.Contains(said, "471147114") {
			t.Errorf("%s: the statement is not in the log, or a value is", pooling)
		}

		hasty := n.Open(t, "app1")
		_, err = hasty.ExecContext(t.Context(), "WAITFOR DELAY '00:00:20'")
		wantCause(t, err, refusal.QueryTimeout)
		if _, err = db.ExecContext(t.Context(), "WAITFOR DELAY '00:00:00.500'"); err != nil {
			t.Errorf("%s: the route's time-out does not count: %v", pooling, err)
		}
		n.ReloadWith(t, config(never)) // so that a busy machine cannot fail the next query
		if _, err := hasty.ExecContext(t.Context(), "SELECT 1"); err != nil {
			t.Errorf("%s: the driver has not replaced its connection: %v", pooling, err)
		}
	}
}

func wantCause(t *testing.T, err error, want refusal.Cause) {
	t.Helper()
	if e := (mssql.Error{}); !errors.As(err, &e) || e.Number != int32(want) {
		if p := (*mssql.Error)(nil); !errors.As(err, &p) || p.Number != int32(want) {
			t.Errorf("got %v, want %d", err, want)
		}
	}
}
