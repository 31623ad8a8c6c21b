package session

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"sluice.internal/sluice.git/actors/session/internal/tablestore"
	"sluice.internal/sluice.git/actors/session/txpool/idlepolicy"
	"sluice.internal/sluice.git/backend/savedtables"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/sandbox/tsql"
	"sluice.internal/sluice.git/tds"
)

// clientMark is in every batch of the tests' clients during a fault, so that only the node's requests are disturbed.
const clientMark = " /* client */"

// ofNode selects the node's requests. It omits those that read or set @@ROWCOUNT, whose failure loses that value for
// any client.
func ofNode(text string) bool {
	return !strings.Contains(text, clientMark) && !strings.HasPrefix(text, "DECLARE @rows int") && !strings.HasPrefix(text, "DECLARE @n int SELECT")
}

const (
	threeRows     = "SELECT 1 UNION ALL SELECT 2 UNION ALL SELECT 3" // names no table, whose lookup would need a connection
	oddOptions    = "SET NOCOUNT ON SET ROWCOUNT 7 SET TEXTSIZE 100 SET XACT_ABORT ON"
	sessionIntact = "@@ROWCOUNT = 3 AND SCOPE_IDENTITY() = 20 AND @@IDENTITY = 20 AND @@OPTIONS & 512 = 512 AND @@TEXTSIZE = 100 AND @@TRANCOUNT = 0 AND " + cartIsIntact + clientMark
)

// fillSession gives the client the state that sessionIntact expects.
func (r *tableRig) fillSession() {
	query(r.t, r.c, oddOptions)
	query(r.t, r.c, createCart)
	query(r.t, r.c, threeRows)
	synctest.Wait()
}

// passSelfCheck saves another client's table, so that later saves begin with their own steps.
func (r *tableRig) passSelfCheck() {
	query(r.t, r.other, "CREATE TABLE #first (n int)")
	query(r.t, r.c, "SELECT 1")
	query(r.t, r.other, "DROP TABLE #first")
	pause(tablestore.PressureLasts)
}

func TestFailedSaveLosesNothing(t *testing.T) {
	inBothVersions(t, func(t *testing.T, v tds.Version) {
		r := startTables(t, v, 1)
		r.passSelfCheck()
		for step, affected := 0, true; affected; step++ {
			for _, times := range []int{1, 3} { // with 3, the cleanup fails too
				r.fillSession()
				fault := r.server.SetRequestFault(sandbox.RequestFault{Match: ofNode, Skip: step, Times: times, Error: 701})
				pause(idlepolicy.QuietHold + idlepolicy.MinIdle)
				affected = fault.Requests() > 0
				expectTrue(t, r.c, sessionIntact)
				fault.Release()
				r.displace()
				expectTrue(t, r.c, cartIsIntact)
				query(t, r.c, "DROP TABLE #cart")
			}
		}
		if r.tableStats().Failures()["server_error"] < 10 {
			t.Errorf("too few saves have failed: %v", r.tableStats().Failures())
		}
	})
}

func TestRequestDoesNotWaitForASave(t *testing.T) {
	inBothVersions(t, func(t *testing.T, v tds.Version) {
		// The probes before a save and the cleanup after it are never canceled.
		cancelable := func(text string) bool {
			return ofNode(text) && strings.Contains(text, "#") && !strings.HasPrefix(text, savedtables.Settings+"IF OBJECT_ID")
		}
		r := startTables(t, v, 1)
		interrupts := func(step int) (blocked bool) {
			r.fillSession()
			fault := r.server.SetRequestFault(sandbox.RequestFault{Match: cancelable, Skip: step, Times: 1, Block: true})
			pause(idlepolicy.QuietHold + idlepolicy.MinIdle)
			blocked = fault.Waiting() > 0
			begun := time.Now()
			expectTrue(t, r.c, sessionIntact)
			if waited := time.Since(begun); waited > 0 {
				t.Errorf("step %d: the request has waited for %v", step, waited)
			}
			fault.Release()
			query(t, r.c, "DROP TABLE #cart")
			return blocked
		}
		for step := range 8 { // the first steps of the self-check
			interrupts(step)
		}
		r.passSelfCheck()
		steps := 0
		for interrupts(steps) {
			steps++
		}
		if got := r.tableStats().Failures(); steps < 6 || got["interrupted"] != int64(8+steps) {
			t.Errorf("a save has %d steps, and the failures are %v", steps, got)
		}
	})
}

// Each pause of the client is long enough for a save, but not for the whole self-check.
func TestSelfCheckContinuesInLaterPauses(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		const requestsPerPause = 16
		r := startTables(t, tds.V71, 1)
		query(t, r.c, createCart)
		if err := r.other.Batch("SELECT 1"+clientMark, 0); err != nil {
			t.Fatal(err)
		}
		for pauses := 0; ; pauses++ {
			fault := r.server.SetRequestFault(sandbox.RequestFault{Match: ofNode, Skip: requestsPerPause, Times: 1, Block: true})
			pause(3 * idlepolicy.MinIdle)
			if r.tableStats().Saves.Load() > 0 {
				fault.Release()
				break
			}
			if pauses == 20 {
				t.Fatalf("nothing is saved: %v", r.tableStats().Failures())
			}
			if err := r.c.Batch("SELECT 1"+clientMark, 0); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
			fault.Release()
			if _, err := r.c.Read(); err != nil {
				t.Fatal(err)
			}
			r.expectPinnedFor("interrupted")
		}
		if n := r.tableStats().Failures()["interrupted"]; n < 2 {
			t.Errorf("only %d attempts were interrupted", n)
		}
		expectTrue(t, r.c, cartIsIntact)
	})
}

func TestFailedSavesBackOff(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		r := startTables(t, tds.V74, 1)
		r.passSelfCheck()
		r.fillSession()
		fault := r.server.SetRequestFault(sandbox.RequestFault{Match: func(text string) bool { return strings.Contains(text, "INSERT BULK") }, Block: true})
		r.timesOutInQueue(r.other, "SELECT 1", 20*time.Second)
		r.expectPinnedFor("too_slow")
		if n := fault.Requests(); n < 3 || n > 4 {
			t.Errorf("%d attempts in 20 seconds", n)
		}
		fault.Release()
		r.displace()
		expectTrue(t, r.c, sessionIntact)
	})
}

func TestFailedSelfCheckPins(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		r := startTables(t, tds.V74, 1)
		fault := r.server.SetRequestFault(sandbox.RequestFault{ChangeRow: func([]tsql.Value) bool { return false }})
		r.fillSession()
		r.timesOutInQueue(r.other, "SELECT 1", 5*time.Second)
		r.expectPinnedFor("self_check_error")
		fault.Release()
		trips := r.trips.get("save_tables")
		pause(tablestore.RecheckAfter - time.Minute)
		if r.trips.get("save_tables") != trips {
			t.Error("the failed self-check was not cached")
		}
		pause(3 * time.Minute)
		r.expectCounts(1, 1, 0)
		expectTrue(t, r.c, sessionIntact)
	})
}

func TestFailedRestoreIsRepeated(t *testing.T) {
	inBothVersions(t, func(t *testing.T, v tds.Version) {
		r := startTables(t, v, 1)
		for step, affected := 0, true; affected; step++ {
			for _, f := range []sandbox.RequestFault{{Error: 701}, {Disconnect: true}} {
				r.fillSession()
				r.displace()
				f.Match, f.Skip, f.Times = ofNode, step, 1
				fault := r.server.SetRequestFault(f)
				expectTrue(t, r.c, sessionIntact)
				affected = fault.Requests() > 0
				fault.Release()
				query(t, r.c, "DROP TABLE #cart")
			}
		}
		if r.tableStats().RestoreFailures.Load() < 6 {
			t.Errorf("only %d restores have failed", r.tableStats().RestoreFailures.Load())
		}
	})
}

func TestCanceledRestoreLosesNothing(t *testing.T) {
	inBothVersions(t, func(t *testing.T, v tds.Version) {
		r := startTables(t, v, 1)
		for step := range 3 { // CREATE TABLE, INSERT BULK and the rows
			for _, keepsBackend := range []bool{false, true} {
				r.fillSession()
				r.displace()
				if keepsBackend { // the client has read a last value, so an identity hold follows
					query(t, r.c, "SELECT @@ROWCOUNT")
				}
				fault := r.server.SetRequestFault(sandbox.RequestFault{Match: func(text string) bool { return strings.Contains(text, "[#cart]") }, Skip: step, Times: 1, Block: true})
				if err := r.c.Batch("DELETE #cart", 0); err != nil {
					t.Fatal(err)
				}
				eventually(t, "the restore is blocked", func() bool { return fault.Waiting() > 0 })
				skipping{t: t}.cancel(r.c)
				fault.Release()
				query(t, r.c, threeRows)
				expectTrue(t, r.c, sessionIntact)
				query(t, r.c, "DROP TABLE #cart")
			}
		}
	})
}

// The server's errors quote a row here, as those for a duplicate key do.
func TestRequestIsSkippedRatherThanRunWithoutItsTables(t *testing.T) {
	inBothVersions(t, func(t *testing.T, v tds.Version) {
		r := startTables(t, v, 1, func(o *setup) { o.queue.Timeout = 5 * time.Second })
		log := r.captureLog(1, 0)
		quoteRow := sandbox.RequestFault{
			Match:   func(text string) bool { return strings.Contains(text, "INSERT BULK") },
			Rewrite: func(string) string { return "RAISERROR('The duplicate key value is (secret-a).', 16, 1)" },
		}
		r.passSelfCheck()
		query(t, r.c, createCart)
		fault := r.server.SetRequestFault(quoteRow)
		pause(idlepolicy.QuietHold + idlepolicy.MinIdle)
		r.expectPinnedFor("server_error")
		shown := r.whyPinned()
		fault.Release()
		r.displace()

		fault = r.server.SetRequestFault(quoteRow)
		response, err := r.c.Query("SELECT 1 WHERE OBJECT_ID('tempdb..#cart') IS NULL")
		if err != nil || response.Rows != 0 || !slices.Equal(errorNumbers(response), []int32{int32(refusal.BackendUnavailable)}) {
			t.Fatalf("got %d rows, %v, %v", response.Rows, errorNumbers(response), err)
		}
		if shown += fmt.Sprint(log.lines(), response.Err()); strings.Contains(shown, "secret") {
			t.Errorf("a row is shown: %s", shown)
		}
		if r.logins.get() > 2 {
			t.Errorf("the failed restores have caused %d logins", r.logins.get())
		}
		fault.Release()
		expectTrue(t, r.c, cartIsIntact)
	})
}

// startWithStandby returns a rig whose client has saved tables, and a function that fails over to the standby.
func startWithStandby(t *testing.T, v tds.Version, limit int, fill func(*tableRig)) (r *tableRig, standby *sandbox.Server, failOver func()) {
	standby = startSandbox(t, sandbox.Options{Databases: []string{"db"}, Logins: map[string]sandbox.Login{"u": {Password: "p"}}})
	var failedOver atomic.Bool
	r = startTables(t, v, limit, func(o *setup) {
		dial := o.target.DialContext
		o.target.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
			if failedOver.Load() {
				address = standby.Addr().String()
			}
			return dial(ctx, network, address)
		}
	})
	fill(r)
	r.displace()
	return r, standby, func() {
		failedOver.Store(true)
		r.server.KillAll()
		synctest.Wait()
	}
}

func countSelfChecks(server *sandbox.Server) *sandbox.ActiveRequestFault {
	return server.SetRequestFault(sandbox.RequestFault{Match: func(text string) bool { return strings.Contains(text, "hierarchyid") }})
}

func TestSavedTablesSurviveAFailover(t *testing.T) {
	inBothVersions(t, func(t *testing.T, v tds.Version) {
		r, standby, failOver := startWithStandby(t, v, 1, (*tableRig).fillSession)
		checks := countSelfChecks(standby)
		failOver()
		expectTrue(t, r.c, sessionIntact)
		if checks.Requests() != 1 {
			t.Errorf("the new server got %d self-checks", checks.Requests())
		}
		standby.KillAll() // the copy is stale now
		expectClosed(t, r.c)
	})
}

func TestTransactionsDoNotRepeatARunningSelfCheck(t *testing.T) {
	inBothVersions(t, func(t *testing.T, v tds.Version) {
		r, standby, failOver := startWithStandby(t, v, 3, func(r *tableRig) {
			query(t, r.c, "SELECT 1 AS n INTO #spare")
			query(t, r.other, "SELECT 1 AS n INTO #spare")
			pause(idlepolicy.QuietHold + time.Second)
			r.expectCounts(2, 2, 0)
		})
		query(t, connectDirectly(t, standby), createStock)
		failOver()
		reader := r.connect(credentialsFor(v))
		for range 2 { // the node reads the code of the new server
			query(t, reader, "DELETE stock WHERE n = 9")
			pause(time.Second)
		}
		check := standby.SetRequestFault(sandbox.RequestFault{Block: true, Match: func(text string) bool { return strings.Contains(text, "hierarchyid") }})
		defer check.Release()
		if err := r.other.Batch("BEGIN TRAN DELETE stock WHERE n = 8 COMMIT", 0); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		query(t, r.c, "BEGIN TRAN INSERT stock VALUES (9)")
		expectTrue(t, r.c, "(SELECT n FROM #spare) = 1")
		if check.Requests() != 1 {
			t.Errorf("the new server got %d self-checks", check.Requests())
		}
	})
}

func TestRestoreInATransactionFollowsASelfCheck(t *testing.T) {
	inBothVersions(t, func(t *testing.T, v tds.Version) {
		for _, passes := range []bool{true, false} {
			r, standby, failOver := startWithStandby(t, v, 1, func(r *tableRig) { query(t, r.c, "SELECT 1 AS n INTO #spare") })
			query(t, connectDirectly(t, standby), createStock)
			failOver()
			for range 2 { // the node reads the code of the new server
				query(t, r.c, "DELETE stock WHERE n = 9")
				pause(time.Second)
			}
			var checks, restores atomic.Int64
			standby.SetRequestFault(sandbox.RequestFault{Error: 229, Match: func(text string) bool {
				if strings.Contains(text, "CREATE TABLE [#spare]") {
					restores.Add(1)
				}
				if strings.Contains(text, "hierarchyid") {
					checks.Add(1)
				}
				return !passes && strings.Contains(text, "tempdb.sys.")
			}})
			query(t, r.c, "BEGIN TRAN")
			query(t, r.c, "INSERT stock VALUES (9)")
			if err := r.c.Batch("SELECT n FROM #spare", 0); err != nil {
				t.Fatal(err)
			}
			pause(5 * time.Second)
			want := map[bool]int64{true: 1}[passes]
			if checks.Load() != want || restores.Load() != want {
				t.Errorf("passes: %t; %d complete self-checks and %d restores", passes, checks.Load(), restores.Load())
			}
		}
	})
}
