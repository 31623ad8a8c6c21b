package session

import (
	"testing"
	"time"

	"sluice.internal/sluice.git/internal/stats/tenantstats"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/tds"
)

// A client holds no connection while the rest of its request is still arriving.
func TestSlowRequestHoldsNoConnection(t *testing.T) {
	t.Parallel()
	n, _ := startTransactionPooling(t, &txServer{}, transactionPooled(2))
	n.srv.Metrics.Tenants = tenantstats.NewTable()
	c := n.connect(credentials())
	begin := time.Now()
	if r, err := c.Query("SELECT 1"); err != nil || r.Err() != nil {
		t.Fatal(r, err)
	}
	took := time.Since(begin)
	message := tds.AppendMessage(nil, tds.PacketSQLBatch, 0, 0, tds.MinPacketSize, tds.SQLBatch{Text: "SELECT 1 -- in two packets" + string(make([]byte, tds.MinPacketSize/2))}.Append(nil, tds.V74))
	if _, err := c.Conn().Write(message[:tds.MinPacketSize]); err != nil {
		t.Fatal(err)
	}
	const pause = 200 * time.Millisecond
	testwait.Pause(t.Context(), pause)
	begin = time.Now()
	if _, err := c.Conn().Write(message[tds.MinPacketSize:]); err != nil {
		t.Fatal(err)
	}
	if r, err := c.Read(); err != nil || r.Err() != nil {
		t.Fatal(r, err)
	}
	took += time.Since(begin)
	_ = c.Close()
	n.awaitNoClients()
	top := n.srv.Metrics.Tenants.Top(tenantstats.Use, 1, nil).Tenants
	if len(top) != 1 || top[0].Used > (took+pause/2).Seconds() {
		t.Errorf("the client had a connection for %+v, and requests for %v", top, took)
	}
}
