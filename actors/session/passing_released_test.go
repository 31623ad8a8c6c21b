package session

import (
	"net"
	"os"
	"testing"

	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// receiveReleased continues a client that 0.20.0 has passed. Never regenerate those files.
func (n *node) receiveReleased(t *testing.T, name string, v tds.Version) *tdstest.Client {
	t.Helper()
	state, err := os.ReadFile("testdata/0.20.0/passed-with-" + name + ".json")
	if err != nil {
		t.Fatal(err)
	}
	return n.receive(t, state, v)
}

// receive continues a client that has the given state.
func (n *node) receive(t *testing.T, state []byte, v tds.Version) *tdstest.Client {
	t.Helper()
	port, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer port.Close()
	c := dial(t, port.Addr().String())
	socket, err := port.Accept()
	if err != nil {
		t.Fatal(err)
	}
	a, err := n.srv.Arrive(state, socket)
	if err != nil {
		t.Fatal(err)
	}
	a.Commit()
	c.Version = v
	return c
}

// The client uses ODBC. It has inserted a row, and then fetched from an empty cursor.
func TestReleasedClientKeepsItsCursorValues(t *testing.T) {
	t.Parallel()
	c := startProcesses(t).from.receiveReleased(t, "cursor-values", tds.V74)
	if got := mustValueOrLost(t, c, "SELECT CONCAT(@@FETCH_STATUS, '/', @@CURSOR_ROWS, '/', @@IDENTITY) AS v"); got != "-1/0/1" {
		t.Errorf("@@FETCH_STATUS, @@CURSOR_ROWS and @@IDENTITY are %q", got)
	}
	mustSucceed(t, c.Send(tds.PacketBulkLoad, 0, []byte{0})) // a protocol error, which ODBC gets without DONE_SRVERROR
	r, err := c.Read()
	if d, _ := r.Done(); err != nil || len(r.Errors()) == 0 || d.Status != tds.DoneError {
		t.Errorf("got %v, %+v, %v", r.Errors(), d, err)
	}
}

// Each client has begun a transaction, whose first request has timed out in the queue.
func TestReleasedClientKeepsItsMark(t *testing.T) {
	t.Parallel()
	for name, lastsAfterRollback := range map[string]bool{"skipped-write": false, "skipped-use": true} {
		n := startProcesses(t).from
		c := n.receiveReleased(t, name, tds.V71)
		const insert = "INSERT items VALUES (2)"
		expectRefused(t, c, insert, "error 50004")
		query(t, c, "IF @@TRANCOUNT > 0 ROLLBACK")
		if lastsAfterRollback {
			n.expectMarks(1)
			continue
		}
		query(t, c, insert)
		n.expectMarks(0)
	}
}
