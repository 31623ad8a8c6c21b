package session

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"regexp"
	"testing"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/actors/session/txpool/clientstate"
	"sluice.internal/sluice.git/internal/passed"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// expectSaved checks how many clients have saved tables, and that memory is reserved only if there are any.
func (n *node) expectSaved(t *testing.T, clients int64) {
	t.Helper()
	memory := &n.srv.TableMemory
	defer memory.SetLimit(1 << 30)
	memory.SetLimit(1)
	eventually(t, fmt.Sprint(clients, " clients are saved"), func() bool { return n.tableStats().Clients.Load() == clients && memory.HasRoom() == (clients == 0) })
}

// In a pool with room, only the upgrade makes the node save these tables at once.
func TestSavedTablesPassWithTheirClient(t *testing.T) {
	t.Parallel()
	for _, v := range []tds.Version{tds.V71, tds.V74} {
		p := startProcesses(t)
		c := p.from.connect(credentialsFor(v))
		query(t, c, createCart+" CREATE TABLE #empty (a varchar(3) DEFAULT 'x') CREATE INDEX x ON #cart (item)")
		for range 2 {
			p.pass()
			p.to.expectSaved(t, 0)
			p.from.expectSaved(t, 1)
		}
		p.pass()
		checks := p.server.SetRequestFault(sandbox.RequestFault{Match: regexp.MustCompile(`#sluice_[0-9a-f]{16}_`).MatchString})
		expectTrue(t, c, cartIsIntact)
		checks.Release()
		if checks.Requests() > 0 {
			t.Error("the request has waited for a self-check")
		}
		query(t, c, "INSERT #cart VALUES ('new') INSERT #empty DEFAULT VALUES")
		p.pass()
		expectTrue(t, c, "(SELECT id FROM #cart WHERE item = 'new') = 25 AND (SELECT a FROM #empty) = 'x'")
		query(t, c, "DROP TABLE #cart, #empty")
		if state := p.pass(); bytes.Contains(state, []byte("Tables")) {
			t.Error("an older release would decline a client without tables")
		}
	}
}

func TestTablesStayIfPassingFails(t *testing.T) {
	t.Parallel()
	p := startProcesses(t)
	c := p.from.connect(credentialsFor(tds.V71))
	query(t, c, createCart)
	for name, fail := range map[string]func(*Departure){
		"no answer": (*Departure).Resume,
		"withdrawn": func(d *Departure) {
			mustSucceed(t, p.to.tryArrival(d.State))
			d.Resume()
		},
		"no memory": func(d *Departure) {
			p.to.srv.TableMemory.SetLimit(100)
			if err := p.to.tryArrival(d.State); !errors.Is(err, clientstate.ErrNoRoomForTables) {
				t.Errorf("got %v", err)
			}
			d.Decline("no memory")
		},
	} {
		t.Log(name)
		fail(p.stop())
		p.to.expectSaved(t, 0)
		expectTrue(t, c, cartIsIntact)
	}
	p.pass()
	expectTrue(t, c, cartIsIntact)
}

func TestFewLargeCopiesAreOfferedAtATime(t *testing.T) {
	t.Parallel()
	p := startProcesses(t)
	c := p.from.connect(credentials())
	query(t, c, createCart)
	p.stop().Resume()
	plain := p.from.connect(credentials())
	d := p.from.srv.BeginDepartures(4)
	defer d.Close()
	for range 2 {
		p.deliver(nextDeparture(t, d))
	}
	if left := d.tableBytes.Load(); left != 0 {
		t.Errorf("%d bytes are still counted", left)
	}
	p.from, p.to = p.to, p.from
	full := &Departures{srv: p.from.srv, stopSemaphore: make(chan struct{}, 2), ready: make(chan *Departure, 2), failures: map[actor.ID]departureFailure{}}
	full.tableBytes.Store(maxTableBytes)
	eventually(t, "the client without tables is offered", func() bool {
		p.from.srv.sessions.each(full.requestStop)
		return len(full.ready) > 0
	})
	offered := nextDeparture(t, full)
	if offered.tableBytes != 0 || len(full.stopSemaphore) != 1 {
		t.Error("the client with tables was stopped")
	}
	offered.Resume()
	query(t, plain, "SELECT 1")
	expectTrue(t, c, cartIsIntact)
}

// stateWithTables returns a TDS 7.1 client with createCart, as 0.21.0 exports it. Never regenerate that file.
func stateWithTables(t *testing.T) []byte {
	t.Helper()
	state, err := os.ReadFile("testdata/0.21.0/passed-with-tables.json")
	mustSucceed(t, err)
	return state
}

func TestReleasedClientKeepsItsTables(t *testing.T) {
	t.Parallel()
	c := startProcesses(t).from.receive(t, stateWithTables(t), tds.V71)
	expectTrue(t, c, cartIsIntact)
	query(t, c, "INSERT #cart VALUES ('new')")
	expectTrue(t, c, "(SELECT id FROM #cart WHERE item = 'new') = 25")
}

func TestUnknownTablesAreDeclined(t *testing.T) {
	t.Parallel()
	n := startProcesses(t).from
	for i, change := range []func(*passed.TableCopy){
		func(c *passed.TableCopy) { c.TDSVersion = uint32(tds.V74) },
		func(c *passed.TableCopy) { c.Tables = nil },
		func(c *passed.TableCopy) { c.Tables[0].Name = "cart" },
		func(c *passed.TableCopy) { c.Tables[0].Features |= 128 },
		func(c *passed.TableCopy) { c.Tables[0].Inserts = 9 },
		func(c *passed.TableCopy) { c.Tables[0].Load = "" },
		func(c *passed.TableCopy) { c.Tables[0].Digest = nil },
		func(c *passed.TableCopy) { c.Tables[0].Chunks[0].Size = 1 << 30 },
		func(c *passed.TableCopy) { c.Tables[0].Chunks[0].Count = 0 },
		func(c *passed.TableCopy) { c.Tables[0].Chunks[0].Digest = nil },
	} {
		p, err := passed.Decode(stateWithTables(t))
		mustSucceed(t, err)
		change(&p.Session.Tables.Copy)
		state, _ := p.Encode()
		if err := n.tryArrival(state); !errors.Is(err, passed.ErrNotUnderstood) {
			t.Errorf("state %d: %v", i, err)
		}
	}
	n.expectSaved(t, 0)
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
