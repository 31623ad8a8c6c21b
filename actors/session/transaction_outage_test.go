package session

import (
	"encoding/binary"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// failsInOutage lets a request's wait expire, and checks whether its error ends the session.
func (n *node) failsInOutage(c *tdstest.Client, text string, number int32, fatal bool) {
	n.t.Helper()
	n.withQueueTimeout(time.Millisecond, func() {
		eventually(n.t, "the wait expires in the outage", func() bool {
			r, err := c.Query(text)
			if err != nil || len(r.Errors()) != 1 && !slices.Equal(errorNumbers(r), []int32{4060, 18456}) {
				n.t.Fatalf("got %v, %v", errorNumbers(r), err)
			}
			e := r.Errors()[0]
			if e.Number == int32(refusal.QueueTimeout) { // no login has failed yet
				return false
			}
			if e.Number != number || fatal != (e.Class >= 20) {
				n.t.Fatalf("got error %d of class %d", e.Number, e.Class)
			}
			return true
		})
	})
	if fatal {
		expectClosed(n.t, c)
	}
}

func startForOutage(t *testing.T, change ...func(*setup)) (*node, *sandbox.Server, *tdstest.Client) {
	t.Helper()
	n, srv, _ := startPrepared(t, 2, append(change, func(o *setup) { o.transaction.StoredCode = nil })...)
	return n, srv, n.connect(credentials())
}

func (n *node) crash(srv *sandbox.Server) {
	n.t.Helper()
	if err := srv.Crash(); err != nil {
		n.t.Fatal(err)
	}
	n.awaitGauges(0, 0, 0)
}

func TestWaitThatExpiresInAnOutage(t *testing.T) {
	t.Parallel()
	const read, write, abort = "SELECT a FROM t", "INSERT t VALUES (1)", "SET XACT_ABORT ON"
	for name, tc := range map[string]struct {
		before, request string
		begins, fatal   bool
		marks           int
	}{
		"read":                       {request: read, marks: 1},
		"write":                      {request: write, marks: 1},
		"write in a transaction":     {begins: true, request: write, marks: 1},
		"implicit rollback":          {before: "SET IMPLICIT_TRANSACTIONS ON", request: "IF @@TRANCOUNT > 0 ROLLBACK"},
		"XACT_ABORT, autocommit":     {before: abort, request: write, marks: 1},
		"XACT_ABORT, read":           {before: abort, begins: true, request: read, marks: 1},
		"XACT_ABORT, write":          {before: abort, begins: true, request: write, marks: 1},
		"XACT_ABORT, implicit write": {before: abort + " SET IMPLICIT_TRANSACTIONS ON", request: write, marks: 1},
		"check of @@ERROR":           {request: "IF @@ERROR <> 0 SELECT 1", fatal: true},
		"begin":                      {request: "BEGIN TRAN " + write, fatal: true},
		"savepoint":                  {begins: true, request: "SAVE TRAN s", marks: 1},
		"commit":                     {begins: true, request: write + " COMMIT", marks: 1},
		"option":                     {request: abort + " " + read, fatal: true},
		"database":                   {request: "USE master", fatal: true},
		"context":                    {request: "EXEC sp_set_session_context N'k', 1", fatal: true},
		"temporary table":            {request: "CREATE TABLE #t (a int)", fatal: true},
		"long write":                 {request: strings.Repeat(" ", 40_000) + write, marks: 1},
		"whole transaction":          {request: "BEGIN TRAN " + write + " COMMIT", fatal: true},
		"long":                       {request: strings.Repeat(" ", 40_000) + "BEGIN TRAN", fatal: true},
	} {
		t.Run(name, virtual(func(t *testing.T) {
			n, srv, c := startForOutage(t, func(o *setup) { o.transaction.ExtensionLimit = time.Nanosecond })
			other := n.connect(credentials())
			query(t, c, "SET DATEFIRST 3 "+tc.before)
			if tc.begins {
				runTransMgr(t, c, tds.TransMgr{Type: tds.TMBegin})
			}
			n.crash(srv)
			n.failsInOutage(other, read, int32(refusal.BackendUnavailable), false) // the bucket now knows of the outage
			n.failsInOutage(c, tc.request, int32(refusal.BackendUnavailable), tc.fatal)
			if !tc.fatal {
				n.expectMarks(1 + tc.marks) // the other client has one too
				n.failsInOutage(c, read, int32(refusal.BackendUnavailable), false)
				n.expectMarks(2)
			}
		}))
	}
}

func TestCallOfAnUnreadProcedureSurvivesAnOutage(t *testing.T) {
	t.Parallel()
	for body, want := range map[string][]int32{"PRINT 1": nil, "SET CONTEXT_INFO 0x01": {int32(refusal.IncompleteTransaction)}} {
		t.Run(body, virtual(func(t *testing.T) {
			const resolving = 983
			n, srv, _ := startPrepared(t, 2)
			direct := connectDirectly(t, srv)
			query(t, direct, "CREATE TABLE t (a int)")
			query(t, direct, "CREATE PROCEDURE unread AS "+body)
			c := n.connect(credentials())
			pause(time.Second)
			srv.SetRole(sandbox.RoleResolving)
			srv.KillAll()
			n.awaitGauges(0, 0, 0)
			n.failsInOutage(c, "EXEC unread", resolving, false)
			srv.SetRole(sandbox.RolePrimary)
			pause(5 * time.Second)
			query(t, c, "SELECT a FROM t")
			expectErrors(t, c, "INSERT t VALUES (1)", want...)
		}))
	}
}

func TestClientIsServedAfterALongOutage(t *testing.T) {
	inVirtualTime(t, testClientIsServedAfterALongOutage)
}

func testClientIsServedAfterALongOutage(t *testing.T) {
	const resolving = 983
	n, srv, c := startForOutage(t)
	query(t, c, "SET DATEFIRST 3")
	srv.SetRole(sandbox.RoleResolving)
	srv.KillAll()
	n.awaitGauges(0, 0, 0)
	n.failsInOutage(c, "SELECT 1", resolving, false)
	srv.SetRole(sandbox.RolePrimary)
	if got := mustValueOrLost(t, c, "SELECT @@DATEFIRST AS v"); got != "3" {
		t.Errorf("@@DATEFIRST is %s", got)
	}
}

func TestLongCallInAnOutage(t *testing.T) { bufferedAndStreamed(t, testLongCallInAnOutage) }

func testLongCallInAnOutage(t *testing.T, memory func(*setup)) {
	n, srv, c := startForOutage(t, memory)
	n.crash(srv)
	n.failsInOutage(c, "SELECT 1", int32(refusal.BackendUnavailable), false)
	n.withQueueTimeout(time.Millisecond, func() {
		for _, end := range []string{"INSERT t VALUES (1)", "BEGIN TRAN"} {
			text := tds.AppendUTF16(nil, strings.Repeat(" ", 40_000)+end)
			param := tds.ParamHeader{Type: tds.TypeInfo{ID: tds.TypeNVarChar, Size: 0xFFFF}}.Append(nil)
			param = binary.LittleEndian.AppendUint64(param, uint64(len(text)))
			param = binary.LittleEndian.AppendUint32(param, uint32(len(text)))
			if err := c.RPC(tds.RPCHeader{ProcID: tds.ProcExecuteSQL}, slices.Concat(param, text, make([]byte, 4)), 0); err != nil {
				t.Fatal(err)
			}
			if r, err := c.Read(); err != nil || len(r.Errors()) != 1 || (r.Errors()[0].Class >= 20) != (end == "BEGIN TRAN") {
				t.Fatalf("%s: got %v, %v", end, r.Errors(), err)
			}
			if end != "BEGIN TRAN" { // end the mark, without a server
				mustBegin(t, c)
				runTransMgr(t, c, tds.TransMgr{Type: tds.TMRollback})
			}
		}
	})
}

func TestClientWaitsForADatabaseUnlessItIsDropped(t *testing.T) {
	inVirtualTime(t, testClientWaitsForADatabaseUnlessItIsDropped)
}

func testClientWaitsForADatabaseUnlessItIsDropped(t *testing.T) {
	const cannotOpen = 4060
	n, srv, c := startForOutage(t)
	query(t, c, "SET DATEFIRST 3")
	administer := func(text string) {
		srv.KillAll()
		eventually(t, "all sessions have ended", func() bool { return srv.Sessions() == 0 })
		admin := dial(t, srv.Addr().String())
		defer func() { _ = admin.Close() }()
		login := credentials()
		login.Login.Database = "master"
		if err := admin.Connect(login); err != nil {
			t.Fatal(err)
		}
		query(t, admin, text)
	}
	administer("BACKUP DATABASE db TO DISK = 'b' RESTORE DATABASE db FROM DISK = 'b' WITH REPLACE, NORECOVERY")
	n.awaitGauges(0, 0, 0)
	n.failsInOutage(c, "SELECT 1", cannotOpen, false)
	n.awaitGauges(0, 0, 0)
	administer("RESTORE DATABASE db WITH RECOVERY")
	if got := mustValueOrLost(t, c, "SELECT @@DATEFIRST AS v"); got != "3" {
		t.Errorf("@@DATEFIRST is %s", got)
	}
	administer("DROP DATABASE db")
	n.awaitGauges(0, 0, 0)
	if r, _ := c.Query("SELECT 1"); len(r.Errors()) == 0 || r.Errors()[0].Number != cannotOpen {
		t.Fatalf("got %v", errorNumbers(r))
	}
	expectClosed(t, c)
}

func TestReleasingNodeDisconnectsInAnOutage(t *testing.T) {
	inVirtualTime(t, testReleasingNodeDisconnectsInAnOutage)
}

func testReleasingNodeDisconnectsInAnOutage(t *testing.T) {
	var why atomic.Pointer[refusal.Error]
	n, srv, c := startForOutage(t, func(o *setup) { o.releasing = why.Load })
	n.crash(srv)
	n.failsInOutage(c, "SELECT 1", int32(refusal.BackendUnavailable), false)
	why.Store(&refusal.Error{Cause: refusal.NodeUnavailable})
	n.failsInOutage(c, "SELECT 1", int32(refusal.BackendUnavailable), true)
}
