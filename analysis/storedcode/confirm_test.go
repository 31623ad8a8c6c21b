package storedcode

import (
	"sync/atomic"
	"testing"
	"time"

	"sluice.internal/sluice.git/analysis/readonly"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
)

// settle is obstacle, repeated once after a refusal of the server, as in a session.
func (k *readTransaction) settle() readonly.Obstacle {
	if o := k.obstacle(); o != readonly.CodeUnconfirmed {
		return o
	}
	k.reads.Refuted()
	return k.obstacle()
}

func TestChangedViewsAndFunctionsAreConfirmed(t *testing.T) {
	const hint, read = "SELECT a FROM t WITH (UPDLOCK)", "SELECT a FROM plain"
	for name, c := range map[string]struct {
		read string
		ddl  []string
		want readonly.Obstacle
	}{
		"unchanged":     {read, nil, readonly.None},
		"still plain":   {read, []string{"ALTER VIEW plain AS SELECT a FROM t"}, readonly.None},
		"altered":       {read, []string{"ALTER VIEW plain AS " + hint}, readonly.LockHint},
		"created again": {read, []string{"DROP VIEW plain", "CREATE VIEW plain AS " + hint}, readonly.LockHint},
		"swapped":       {read, []string{"EXEC sp_rename 'plain', 'old'", "EXEC sp_rename 'locking', 'plain'"}, readonly.LockHint},
		"new inner":     {read, []string{"CREATE VIEW below AS " + hint, "ALTER VIEW plain AS SELECT a FROM below"}, readonly.LockHint},
		"in a function": {"SELECT a FROM list()", []string{"ALTER VIEW plain AS " + hint}, readonly.LockHint},
		"in a call":     {"EXEC reader", []string{"ALTER VIEW plain AS " + hint}, readonly.LockHint},
		"function":      {"SELECT a FROM list()", []string{"ALTER FUNCTION list() RETURNS @r TABLE (a int) AS BEGIN INSERT INTO @r " + hint + " RETURN END"}, readonly.LockHint},
	} {
		withReadRig(t, func(r *readRig) {
			r.lib.Budget = func() float64 { return 0 } // no routine check may notice the change
			r.read(c.read).expect(name, readonly.None)
			r.change(c.ddl...)
			if got := r.read(c.read).settle(); got != c.want {
				t.Errorf("%s: %q, want %q", name, got, c.want)
			}
		})
	}
}

func TestOnlyUncheckedModulesNeedAConfirmation(t *testing.T) {
	withReadRig(t, func(r *readRig) {
		r.read("SELECT a FROM t, sums, plain EXEC reader").expect("at first", readonly.None)
		for text, want := range map[string][2]bool{"SELECT a FROM t, sums": {}, "SELECT a FROM plain": {true, false}, "EXEC reader": {true, true}} {
			k := r.read(text)
			if _, confirm := k.CheckReads(&k.reads); [2]bool{confirm != "", k.reads.NeedsProof()} != want {
				t.Errorf("%s: confirmation %q, needs proof: %t", text, confirm, k.reads.NeedsProof())
			}
		}
		k := r.read("SELECT a FROM plain")
		advanceTime(100 * time.Millisecond)
		r.lib.Changed("db")
		r.read("SELECT a FROM plain").expect("after a check", readonly.None)
		if o, confirm := k.CheckReads(&k.reads); o != readonly.None || confirm != "" {
			t.Errorf("a read before the last check: %q, %q", o, confirm)
		}
	})
}

func TestHintInANewObjectIsNoticedInTwoSeconds(t *testing.T) {
	for read, ddl := range map[string]string{
		"SELECT * FROM t":     "ALTER TABLE t ADD b AS dbo.locks()",
		"SELECT * FROM sums":  "ALTER TABLE sums ADD c AS dbo.locks()",
		"SELECT a FROM later": "CREATE VIEW later AS SELECT a FROM t WITH (UPDLOCK)",
	} {
		withReadRig(t, func(r *readRig) {
			busy := func(d time.Duration) {
				for range d / (100 * ms) {
					r.read("SELECT a FROM elsewhere").expect("another read", readonly.None)
					advanceTime(100 * ms)
				}
			}
			r.read(read).expect("at first", readonly.None)
			busy(3 * time.Second)
			r.exec(ddl)
			busy(watchedDelay - 100*ms)
			r.read(read).expect(ddl, readonly.LockHint)
		})
	}
}

func TestReadersOfADeployedViewWaitForNoCheck(t *testing.T) {
	for name, tc := range map[string]struct {
		changes []string
		want    readonly.Obstacle
	}{
		"a table":            {[]string{"ALTER VIEW plain AS SELECT a FROM t"}, readonly.None},
		"a new view":         {[]string{"CREATE VIEW inner1 AS SELECT a FROM t", "ALTER VIEW plain AS SELECT a FROM inner1"}, readonly.None},
		"a hint in that one": {[]string{"CREATE VIEW inner1 AS SELECT a FROM t WITH (UPDLOCK)", "ALTER VIEW plain AS SELECT a FROM inner1"}, readonly.LockHint},
		"a hint two levels down": {[]string{
			"CREATE VIEW inner2 AS SELECT a FROM t WITH (UPDLOCK)", "CREATE VIEW inner1 AS SELECT a FROM inner2", "ALTER VIEW plain AS SELECT a FROM inner1",
		}, readonly.LockHint},
	} {
		t.Run(name, func(t *testing.T) {
			withReadRig(t, func(r *readRig) {
				const read = "SELECT a FROM plain"
				var checks atomic.Int32
				r.onQuery = func(q Query) {
					if q.Kind == roundtrip.CatalogStamp {
						checks.Add(1)
					}
				}
				r.lib.Budget = func() float64 { return 0 } // no routine check may notice the change
				r.read(read).expect("at first", readonly.None)
				for _, change := range tc.changes {
					r.change(change)
				}
				advanceTime(time.Second)
				checks.Store(0)
				if got := r.read(read).settle(); got != tc.want || checks.Load() != 0 {
					t.Errorf("after the deployment: %q, with %d queries of a check", got, checks.Load())
				}
			})
		})
	}
}
