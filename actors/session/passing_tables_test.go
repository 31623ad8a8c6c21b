package session

import (
	"errors"
	"testing"

	"sluice.internal/sluice.git/actors/session/txpool"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// No other process gets a client without its tables, whatever its version.
func TestClientWithSavedTablesStaysInItsProcess(t *testing.T) {
	t.Parallel()
	p := startProcesses(t, func(o *setup) { o.limit = 1 })
	c, other := p.from.connect(credentials()), p.from.connect(credentials())
	query(t, c, createCart)
	query(t, other, "SELECT 1")
	_ = other.Close()
	eventually(t, "the other client has left", func() bool { return p.from.srv.Connections() == 1 })
	d := p.from.srv.BeginDepartures(4)
	for range 3 {
		query(t, c, "SELECT 1")
		eventually(t, "the client stays", func() bool {
			_, reasons := p.from.srv.Staying(1)
			return reasons[staySavedTables] == 1
		})
		if _, err := p.from.srv.sessions.conns()[0].Service().(*txpool.Client).Export(); !errors.Is(err, txpool.ErrNeedsBackend) {
			t.Fatalf("the client was exported: %v", err)
		}
	}
	d.Close()
	expectTrue(t, c, cartIsIntact)
	query(t, c, "DROP TABLE #cart")
	p.pass()
	expectTrue(t, c, "OBJECT_ID('tempdb..#cart') IS NULL")
}

func TestSessionWithSavedTablesIsNotRecoverable(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		r := startTables(t, tds.V74, 1, offersRecovery)
		state := new(tdstest.Recovery)
		c := r.connectRecovering(state)
		query(t, c, createCart)
		for range 2 {
			r.displace()
			query(t, c, "SET NOCOUNT ON")
			if c.Recovery.Recoverable() {
				t.Error("the driver may resume the session without its tables")
			}
			for _, conn := range r.srv.sessions.conns() {
				if conn.Pins.HasState() && conn.Status(conn.Now()).Movable {
					t.Error("a drain may close the connection as if it had no state")
				}
			}
		}
		r.expectCounts(1, 1, 0)
		query(t, c, "DROP TABLE #cart")
		if !c.Recovery.Recoverable() {
			t.Error("the session is not recoverable again")
		}
	})
}
