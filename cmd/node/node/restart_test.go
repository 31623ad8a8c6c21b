package node_test

import (
	"database/sql"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
)

// go-mssqldb has no session recovery, but its pool also hides a node restart: a request that cannot
// be written is retried on another connection.
func TestTheGoPoolGoesOnAfterARestart(t *testing.T) {
	t.Parallel()
	for _, mode := range []configs.PoolingMode{configs.PoolingSession, configs.PoolingTransaction} {
		for _, encrypt := range []string{"disable", "true"} {
			t.Run(string(mode)+"/encrypt="+encrypt, func(t *testing.T) {
				t.Parallel()
				s := nodetest.Server(t, sandbox.Options{})
				cert, key := nodetest.CertificateFiles(t)
				port := nodetest.Port(t)
				start := func() *nodetest.Node {
					c := nodetest.Config(nodetest.Bucket("bucket-001", s, 5, "app1"))
					c.Proxy.Pooling, c.Proxy.ListenPort = mode, port
					c.TLS.CertFile, c.TLS.KeyFile = cert, key
					return nodetest.Start(t, c)
				}
				n := start()
				db := n.Open(t, "app1", "encrypt", encrypt, "TrustServerCertificate", "true")
				db.SetMaxIdleConns(5)
				for range 3 {
					fill(t, db, 5)
					n.End(func() { n.Drain() })
					n = start()
					for i := range 10 { // more requests than connections that the node has closed
						var got int
						if err := db.QueryRowContext(t.Context(), "SELECT @p1", i).Scan(&got); err != nil || got != i {
							t.Errorf("%d, %v", got, err)
						}
					}
				}
			})
		}
	}
}

// fill opens the given number of connections in the pool.
func fill(t *testing.T, db *sql.DB, connections int) {
	t.Helper()
	all := make([]*sql.Tx, connections)
	for i := range all {
		tx := nodetest.Begin(t, db)
		all[i] = tx
	}
	for _, tx := range all {
		if err := tx.Rollback(); err != nil {
			t.Error(err)
		}
	}
}
