package session

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/actors/refusal"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// sendUnfinished sends the first packets of a request, and no last one.
func sendUnfinished(t *testing.T, c *tdstest.Client, typ tds.PacketType, packets int) {
	t.Helper()
	const size = 4096
	body := tds.SQLBatch{Text: "DELETE t -- " + strings.Repeat("x", packets*size)}.Append(nil, tds.V74)
	message := tds.AppendMessage(nil, typ, 0, 0, size, body)
	for i := range packets {
		if _, err := c.Conn().Write(message[i*size : (i+1)*size]); err != nil {
			t.Fatal(err)
		}
	}
}

// A stalled client loses its server connection, and its request does not run.
func TestStalledClientIsDisconnected(t *testing.T) {
	t.Parallel()
	const limit, insertBulk = 50 * time.Millisecond, "INSERT BULK t (a int)"
	for name, tt := range map[string]struct {
		limits     Timeouts
		cause      refusal.Cause
		before     string
		typ        tds.PacketType
		packets    int
		onlyPooled bool
	}{
		"a long batch":     {Timeouts{Query: limit}, refusal.QueryTimeout, "SELECT 1", tds.PacketSQLBatch, 30, false},
		"a short batch":    {Timeouts{Query: limit}, refusal.QueryTimeout, "CREATE TABLE #t (a int)", tds.PacketSQLBatch, 1, false},
		"bulk rows":        {Timeouts{IdleTransaction: limit}, refusal.IdleTransactionTimeout, insertBulk, tds.PacketBulkLoad, 30, false},
		"before the rows":  {Timeouts{Query: limit}, refusal.QueryTimeout, insertBulk, tds.PacketBulkLoad, 0, true},
		"in a transaction": {Timeouts{Query: limit}, refusal.QueryTimeout, "BEGIN TRAN", tds.PacketSQLBatch, 20, false},
	} {
		for _, pooled := range []bool{false, true} {
			for _, mars := range []bool{false, true} {
				if tt.onlyPooled && !pooled {
					continue
				}
				t.Run(fmt.Sprint(name, ", shared ", pooled, ", MARS ", mars), func(t *testing.T) {
					t.Parallel()
					n, tx, log := lateRig(t, pooled, tt.limits, nil, func(o *setup) { o.limit = 1 })
					var c *tdstest.Client
					if mars {
						c = openStream(t, n.multiplexed())
					} else {
						c = n.connect(credentials())
					}
					query(t, c, tt.before)
					sendUnfinished(t, c, tt.typ, tt.packets)
					n.expireOne(tt.cause)
					if r, err := c.Read(); err == nil {
						t.Errorf("the client is still connected, and got %v", numbers(r))
					}
					query(t, n.connect(credentials()), "SELECT 2")
					if ran := strings.Join(tx.texts(), "\n"); strings.Contains(ran, "DELETE") {
						t.Error("the unfinished request has run")
					}
					if said := log.String(); !strings.Contains(said, "stalled=") || strings.Contains(said, "stalled=0s") {
						t.Errorf("the log says %s", said)
					}
				})
			}
		}
	}
}
