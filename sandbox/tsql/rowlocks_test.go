package tsql

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func rowLockEngine(t *testing.T) *Engine {
	t.Helper()
	e := testEngine(t)
	e.opts.RowLocks = true
	expect(t, testSession(t, e, 50), "CREATE TABLE t (id int PRIMARY KEY, n int) INSERT t VALUES (1, 10), (2, 20)", "")
	return e
}

func TestRowLocksConflict(t *testing.T) {
	const (
		timeout   = "error 1222"
		exclusive = "SELECT n FROM t WITH (XLOCK) WHERE id = 1"
		update    = "SELECT n FROM t WITH (UPDLOCK, ROWLOCK) WHERE t.id = 1"
	)
	e := rowLockEngine(t)
	holder, other := testSession(t, e, 51), testSession(t, e, 52)
	expect(t, other, "SET LOCK_TIMEOUT 0", "")
	for _, tc := range []struct{ held, wanted, result string }{
		{exclusive, "SELECT n FROM t WHERE id = 1", timeout},
		{exclusive, "SELECT n FROM t WHERE id = 2 OR id = 1", timeout},
		{exclusive, "DECLARE @id int = 2 SELECT n FROM t WHERE n > 0 AND id = @id", "20"},
		{exclusive, "SELECT n FROM t WITH (NOLOCK)", "10"},
		{exclusive, "UPDATE t SET n = 20 WHERE id = 2", ""},
		{exclusive, "DELETE t WHERE id = 1", timeout},
		{update, "SELECT n FROM t WHERE id = 1", "10"},
		{update, update, timeout},
		{update, "ALTER TABLE t ADD m int", timeout},
		{"UPDATE t SET n = 11 WHERE id = 1", "SELECT SUM(n) FROM t", timeout},
		{"SELECT n FROM t", "UPDATE t SET n = n", ""},
		{"SELECT n FROM t WITH (HOLDLOCK)", "UPDATE t SET n = n", timeout},
		{"ALTER TABLE t ADD m int", "SELECT n FROM t WITH (NOLOCK)", timeout},
		{"ALTER TABLE t ADD m int", "EXEC sp_prepare NULL, N'', N'UPDATE dbo.t SET n = 1'", timeout},
	} {
		expect(t, holder, "BEGIN TRAN "+tc.held, "")
		expect(t, other, tc.wanted, tc.result)
		expect(t, holder, "ROLLBACK", "")
	}
	expect(t, other, exclusive+" UPDATE t SET n = n", "10")
	expect(t, holder, "SET LOCK_TIMEOUT 0 "+exclusive, "10") // autocommit keeps no lock
}

func TestRowLockQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := rowLockEngine(t)
		editor, observer := testSession(t, e, 51), testSession(t, e, 52)
		start := func(spid int, sql string) (cancel func(), result chan error) {
			ctx, cancel := context.WithCancel(t.Context())
			s, result := testSession(t, e, spid), make(chan error, 1)
			go func() { result <- s.Run(ctx, sql, &recorder{}) }()
			<-time.After(time.Second)
			return cancel, result
		}
		waits := func(want ...string) {
			t.Helper()
			synctest.Wait()
			got := valuesOf(t, observer, "SELECT CONCAT_WS(' ', session_id, blocking_session_id, wait_type, wait_duration_ms) FROM sys.dm_os_waiting_tasks")
			if got != strings.Join(want, "; ") {
				t.Errorf("the waits are %q, want %q", got, want)
			}
		}
		expect(t, editor, "BEGIN TRAN SELECT n FROM t WITH (UPDLOCK) WHERE id = 1", "10")
		_, written := start(53, "UPDATE t SET n = n * 2 WHERE id = 1")
		abandon, altered := start(54, "ALTER TABLE t ADD m int")
		_, read := start(55, "SELECT n FROM t WHERE id = 2")
		waits("53 51 LCK_M_X 3000", "54 51 LCK_M_SCH_M 2000", "55 54 LCK_M_SCH_S 1000")
		abandon()
		if err := <-altered; !errors.Is(err, context.Canceled) || <-read != nil {
			t.Errorf("ALTER TABLE ended with %v, or the read failed", err)
		}
		_, read = start(56, "SELECT n FROM t WHERE id = 1")
		waits("53 51 LCK_M_X 4000", "56 53 LCK_M_S 1000")
		expect(t, editor, "UPDATE t SET n = n + 1 WHERE id = 1 COMMIT", "") // the holder passes the queue
		if err := errors.Join(<-written, <-read); err != nil {
			t.Error(err)
		}
		waits()
		expect(t, observer, "SELECT n FROM t WHERE id = 1", "22")
	})
}
