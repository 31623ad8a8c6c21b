package session

import (
	"testing"

	"sluice.internal/sluice.git/tds"
)

// JDBC prepares {call sp_getapplock(?, ?, ?, ?)} once, and runs it with other values each time.
func TestPreparedLockPinsOnlyItsHolder(t *testing.T) {
	inVirtualTime(t, testPreparedLockPinsOnlyItsHolder)
}

func testPreparedLockPinsOnlyItsHolder(t *testing.T) {
	n, srv, pins := startPrepared(t, 1)
	leader, c, other := connectDirectly(t, srv), n.connect(credentials()), n.connect(credentials())
	const declared = "@P0 nvarchar(4000),@P1 nvarchar(4000)"
	take := rpc(t, c, tds.ProcPrepare, prepareParams(declared, "EXEC sp_getapplock @P0, 'Exclusive', @P1, 0"))
	give := rpc(t, c, tds.ProcPrepare, prepareParams(declared, "EXEC sp_releaseapplock @P0, @P1"))
	run := func(handle int32, name, owner string) {
		t.Helper()
		rpc(t, c, tds.ProcExecute, textParam(textParam(intParam(nil, handle), "", name), "", owner))
	}
	expectPins := func(when, want string) {
		t.Helper()
		query(t, c, "SELECT 1") // the previous request's pins are published by now
		if got := pins.get(); got != want {
			t.Fatalf("%s: pinned for %q, want %q", when, got, want)
		}
	}

	query(t, c, "BEGIN TRAN")
	run(take, "order", "Transaction")
	query(t, c, "COMMIT")
	expectPins("after a transaction's lock", "")

	query(t, leader, "EXEC sp_getapplock 'job', 'Exclusive', 'Session'")
	run(take, "job", "Session")
	expectPins("after a refusal", "")
	query(t, other, "SELECT 1")

	query(t, leader, "EXEC sp_releaseapplock 'job', 'Session'")
	run(take, "job", "Session")
	expectPins("with the lock", "app_lock")
	query(t, leader, "IF APPLOCK_TEST('public', 'job', 'Exclusive', 'Session') = 1 THROW 50000, 'the lock is free', 1")

	run(give, "job", "Session")
	query(t, other, "SELECT 1") // needs the only connection
}
