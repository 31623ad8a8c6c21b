package storedcode

import (
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
)

var undoObjects = []string{
	"CREATE TABLE numbered (id int IDENTITY PRIMARY KEY, a int)",
	"CREATE SEQUENCE numbers",
	"CREATE TABLE sequenced (id int DEFAULT NEXT VALUE FOR numbers, a int)",
	"CREATE TABLE stamped (a int, at datetime DEFAULT GETDATE(), CHECK (a > 0))",
	"CREATE TRIGGER stamp ON stamped AFTER UPDATE AS IF UPDATE(a) BEGIN INSERT t SELECT @@SPID FROM inserted DELETE t END",
	"CREATE TABLE audited (id int PRIMARY KEY, parent int)",
	"CREATE TRIGGER audit ON audited AFTER DELETE AS INSERT numbered (a) SELECT id FROM deleted",
	"CREATE TABLE guarded (a int)",
	"CREATE TRIGGER guard ON guarded AFTER UPDATE AS IF 1 = 0 ROLLBACK",
	"CREATE TABLE sealed (a int)",
	"CREATE TRIGGER seal ON sealed WITH ENCRYPTION AFTER UPDATE AS RETURN",
	"CREATE TABLE parent (id int PRIMARY KEY)",
	"CREATE TABLE child (id int REFERENCES parent (id) ON DELETE CASCADE)",
	"CREATE TRIGGER orphan ON child AFTER DELETE AS EXEC adder",
	"CREATE TABLE head (id int PRIMARY KEY)",
	"CREATE TABLE line (id int IDENTITY, head int REFERENCES head (id) ON DELETE CASCADE)",
	"CREATE FUNCTION calls() RETURNS int AS BEGIN EXEC xp_logevent 50001, 'x' RETURN 1 END",
	"CREATE TABLE checked (a int CHECK (dbo.calls() = 1))",
	"CREATE VIEW over_numbered AS SELECT a FROM numbered",
	"CREATE SYNONYM for_numbered FOR dbo.numbered",
	"CREATE PROC adder AS INSERT numbered (a) VALUES (1)",
	"CREATE PROC committer AS COMMIT",
	"CREATE PROC worker AS CREATE TABLE #w (a int IDENTITY, b int) INSERT #w SELECT a FROM locking SELECT b FROM #w",
	"CREATE PROC poster AS CREATE TABLE #w (a int) INSERT #w SELECT a FROM t UPDATE numbered SET a = 1",
	"CREATE PROC aborter AS SET XACT_ABORT ON DELETE t",
	"CREATE SCHEMA s",
	"CREATE TABLE s.elsewhere (id int IDENTITY, a int)",
}

// undo returns the answer for a request that is sent now, and has then run for the given steps.
func (r *readRig) undo(text string, meanwhile ...func()) Undo {
	k := &readTransaction{rig: r}
	k.analyze(text)
	defer k.Close()
	sent := time.Now()
	advanceTime(100 * time.Millisecond)
	for _, step := range meanwhile {
		step()
	}
	v := statement.Judge{}.ForUndo().Batch(utf16Of(text), true, statement.Settings{})
	return k.Undo(&v, sent, time.Now().Add(time.Second))
}

var (
	onlyReads     = Undo{Proven: true}
	writesOnce    = Undo{Proven: true, Writes: true}
	writesPartway = Undo{Proven: true, Writes: true, Partway: true}
)

func TestUndo(t *testing.T) {
	withReadRig(t, func(r *readRig) {
		r.change(undoObjects...)
		for want, texts := range map[Undo][]string{
			onlyReads: {
				"SELECT a FROM t", "SELECT a FROM outer_view, computed, far", "SELECT a FROM audited, guarded, sealed WITH (UPDLOCK)",
				"EXEC caller", "EXEC alias EXEC locker", "EXEC worker", "EXEC other.dbo.p",
			},
			writesOnce: {
				"INSERT t VALUES (1)", "UPDATE numbered SET a = 1", "UPDATE n SET a = 1 FROM numbered n", "UPDATE sequenced SET a = 1",
				"UPDATE stamped SET a = 1", "INSERT stamped (a) VALUES (1)", "DELETE head", "UPDATE over_numbered SET a = 1", "DELETE for_numbered",
				"EXEC writer", "EXEC reader DELETE t", "DELETE other.dbo.t",
			},
			writesPartway: {"DELETE t DELETE t", "EXEC writer SELECT a FROM t", "EXEC writer EXEC writer", "EXEC aborter"},
			{Proven: true, Writes: true, TempWrites: true}: {"EXEC poster"},
			{}: {
				"INSERT numbered (a) VALUES (1)", "INSERT over_numbered VALUES (1)", "INSERT for_numbered (a) VALUES (1)", "INSERT elsewhere (a) VALUES (1)",
				"INSERT sequenced (a) VALUES (1)", "UPDATE sequenced SET id = DEFAULT", "DELETE audited", "UPDATE guarded SET a = 1", "UPDATE sealed SET a = 1",
				"DELETE parent", "UPDATE checked SET a = 1", "SELECT dbo.calls()", "SELECT a FROM linked", "DELETE linked",
				"EXEC adder", "DELETE t EXEC committer", "EXEC secret", "EXEC absent", "EXEC serial", "DELETE t COMMIT",
			},
		} {
			for _, text := range texts {
				if got := r.undo(text); got != want {
					t.Errorf("%s: %+v, want %+v", text, got, want)
				}
			}
		}
	})
}

func TestUndoSeesChangesThatBypassSluice(t *testing.T) {
	withReadRig(t, func(r *readRig) {
		expect := func(what, text string, want Undo, meanwhile ...func()) {
			t.Helper()
			if got := r.undo(text, meanwhile...); got != want {
				t.Errorf("%s: %+v, want %+v", what, got, want)
			}
		}
		expect("a procedure", "EXEC reader", onlyReads)
		r.change("ALTER PROC reader AS DELETE t COMMIT")
		expect("its new version", "EXEC reader", Undo{})
		expect("replaced while it runs", "EXEC reader", Undo{}, func() { r.change("ALTER PROC reader AS SELECT 1") })
		expect("the next call", "EXEC reader", onlyReads)

		expect("a table", "INSERT t (a) VALUES (1)", writesOnce)
		r.change("CREATE TRIGGER logs ON t AFTER INSERT AS RAISERROR('x', 10, 1) WITH LOG")
		expect("its new trigger", "INSERT t (a) VALUES (1)", Undo{})
		r.change("ALTER TRIGGER logs ON t AFTER INSERT AS RETURN")
		expect("the trigger's new version", "INSERT t (a) VALUES (1)", writesOnce)
		r.change("CREATE TABLE late (a int)")
		expect("another table", "INSERT late (a) VALUES (1)", writesOnce)
		r.change("DROP TABLE late", "CREATE TABLE late (id int IDENTITY, a int)")
		advanceTime(uncheckedLifetime)
		expect("its new identity column", "INSERT late (a) VALUES (1)", Undo{})
	})
}

func TestBlockedWritesShareACheck(t *testing.T) {
	withReadRig(t, func(r *readRig) {
		r.undo("DELETE t")
		var checks atomic.Int32
		var all sync.WaitGroup
		sent, v := time.Now(), statement.Judge{}.ForUndo().Batch(utf16Of("DELETE t"), true, statement.Settings{})
		advanceTime(100 * time.Millisecond)
		r.onQuery = func(q Query) {
			if q.Kind == roundtrip.CatalogStamp {
				checks.Add(1)
				<-time.After(20 * time.Millisecond)
			}
		}
		for i := range 10 {
			all.Go(func() {
				k := &readTransaction{rig: r}
				k.analyze("DELETE t")
				defer k.Close()
				<-time.After(time.Duration(i) * time.Millisecond)
				if got := k.Undo(&v, sent, time.Now().Add(time.Second)); got != writesOnce {
					t.Errorf("request %d: %+v", i, got)
				}
			})
		}
		all.Wait()
		if n := checks.Load(); n != 1 {
			t.Errorf("%d checks", n)
		}
	})
}

func TestUndoWithoutLookups(t *testing.T) {
	withReadRig(t, func(r *readRig) {
		r.full.Store(true)
		for _, text := range []string{"SELECT a FROM t", "DELETE t", "EXEC reader"} {
			if got := r.undo(text); got != (Undo{Pending: true}) {
				t.Errorf("%s without a connection: %+v", text, got)
			}
		}
	})
	withReadRig(t, func(r *readRig) {
		r.executeOnly = true
		for _, text := range []string{"DELETE t", "EXEC reader"} {
			if got := r.undo(text); got.Proven {
				t.Errorf("%s without VIEW DEFINITION: %+v", text, got)
			}
		}
	})
}

func TestConfirmCalls(t *testing.T) {
	const writes, reads = "ALTER PROC reader AS DELETE t", "ALTER PROC reader AS SELECT 2"
	for name, test := range map[string]struct {
		call          string
		before, after []string // changes that the node does not see
		want          bool
	}{
		"unchanged":             {call: "EXEC caller EXEC dbo.reader EXEC other.dbo.p", want: true},
		"another is altered":    {call: "EXEC reader", after: []string{"ALTER PROC writer AS SELECT 1"}, want: true},
		"writes":                {call: "EXEC writer"},
		"writes now":            {call: "EXEC reader", before: []string{writes}},
		"its callee writes now": {call: "EXEC caller", before: []string{writes}},
		"has written":           {call: "EXEC reader", before: []string{writes}, after: []string{reads}},
		"was dropped":           {call: "EXEC reader", before: []string{writes}, after: []string{"DROP PROC reader"}},
		"unknown schema":        {call: "EXEC other..p"},
	} {
		withReadRig(t, func(r *readRig) {
			r.lib.Budget = func() float64 { return 0 } // no routine check may notice the change
			r.call(test.call).obstacle()
			r.change(test.before...)
			k := r.read(test.call)
			advanceTime(100 * time.Millisecond)
			r.change(test.after...)
			if confirmed, pending := k.reads.ConfirmCalls(time.Now().Add(time.Second)); confirmed != test.want || pending {
				t.Errorf("%s: confirmed: %t; pending: %t", name, confirmed, pending)
			}
		})
	}
}
