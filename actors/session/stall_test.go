package session

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/internal/refusal"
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
		"in a transaction": {Timeouts{Query: limit}, refusal.QueryTimeout, beginOnServer, tds.PacketSQLBatch, 20, false},
	} {
		for _, pooled := range []bool{false, true} {
			for _, mars := range []bool{false, true} {
				if tt.onlyPooled && !pooled {
					continue
				}
				t.Run(fmt.Sprint(name, ", shared ", pooled, ", MARS ", mars), func(t *testing.T) {
					t.Parallel()
					n, tx, log := timeoutRig(t, pooled, tt.limits, nil, func(o *setup) { o.limit = 1 })
					var c *tdstest.Client
					if mars {
						c = openStream(t, n.connectMux())
					} else {
						c = n.connect(credentials())
					}
					query(t, c, tt.before)
					sendUnfinished(t, c, tt.typ, tt.packets)
					n.expireOne(tt.cause)
					if r, err := c.Read(); err == nil {
						t.Errorf("the client is still connected, and got %v", errorNumbers(r))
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

// exportRig starts a node whose server answers a request for "everything" with 16 MB.
func exportRig(t *testing.T, pooled bool, limits Timeouts) *node {
	t.Helper()
	s := newServer(t, sqlServer(func(c *tdstest.ServerConn, m tds.Message, text string) error {
		if m.Type == tds.PacketAttention {
			return c.Reply(tds.Done{Kind: tds.TokenDone, Status: tds.DoneAttention}.Append(nil, tds.V74))
		}
		var body []byte
		if m.Status&tds.StatusReset != 0 {
			body = tds.EnvChange{Type: tds.EnvResetConnection}.Append(body)
		}
		if !strings.Contains(text, "everything") {
			return c.Reply(append(body, tdstest.IntRows(1)(c, m)...))
		}
		info := tds.ServerError{Text: strings.Repeat("x", 2000)}
		_ = c.Reply(slices.Concat(body, bytes.Repeat(info.Append(nil, tds.V74), 4000), tdstest.IntRows(1)(c, m))) // the client does not read it
		return nil
	}))
	return startNode(t, s.Addr(), func(o *setup) {
		if pooled {
			transactionPooled(2)(o)
		}
		o.timeouts = limits
	})
}

func TestClientThatStopsReadingIsDisconnected(t *testing.T) {
	t.Parallel()
	bothPoolings(t, func(t *testing.T, pooled bool) {
		n := exportRig(t, pooled, Timeouts{IdleTransaction: 50 * time.Millisecond})
		if err := n.connect(credentials()).Batch("SELECT everything FROM t", 0); err != nil {
			t.Fatal(err)
		}
		n.expireOne(refusal.IdleTransactionTimeout)
		eventually(t, "its connection is released", func() bool { return n.governor.Gauges.InUse() == 0 })
	})
}
