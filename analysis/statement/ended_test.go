package statement

import (
	"strings"
	"testing"

	"sluice.internal/sluice.git/tds"
)

func play(t *testing.T, st *State, steps []step) {
	t.Helper()
	for _, s := range steps {
		v := Judge{}.Batch(u16(s.text), true, st.Settings)
		st.Apply(&v, s.o)
		if got := pinsOf(st); got != s.want {
			t.Fatalf("after %q: %q, want %q", s.text, got, s.want)
		}
	}
}

// State that a transaction or a matching release has ended does not pin.
func TestWhatEndedBindsNobody(t *testing.T) {
	began, open := Outcome{IsOpen: true}, Outcome{WasOpen: true, IsOpen: true}
	rolledBack := Outcome{WasOpen: true, RolledBack: true}
	for name, steps := range map[string][]step{
		"made and rolled back in one text": {{"BEGIN TRAN CREATE TABLE #t (a int) INSERT #t VALUES (1) ROLLBACK", Outcome{RolledBack: true}, ""}},
		"made by INTO":                     {{"BEGIN TRANSACTION x; SELECT 1 a INTO #t; ROLLBACK TRANSACTION", Outcome{RolledBack: true}, ""}},
		"over several requests": {
			{"BEGIN TRAN", began, ""},
			{"CREATE TABLE #t (a int)", open, "temp_table #t"},
			{"IF @@TRANCOUNT > 0 ROLLBACK TRAN", rolledBack, ""},
		},
		"by an error that aborts": {
			{"BEGIN TRAN", began, ""},
			{"CREATE TABLE #t (a int)", open, "temp_table #t"},
			{"INSERT t VALUES (1)", Outcome{WasOpen: true, RolledBack: true, Errors: true}, ""},
		},
		"committed first": {
			{"BEGIN TRAN CREATE TABLE #t (a int) COMMIT BEGIN TRAN ROLLBACK", Outcome{RolledBack: true}, "temp_table #t"},
		},
		"committed by code that is not seen": {
			{"BEGIN TRAN", began, ""},
			{"CREATE TABLE #t (a int)", open, "temp_table #t"},
			{"EXEC p", open, "temp_table #t"},
			{"ROLLBACK", rolledBack, "temp_table #t"},
		},
		"made before": {
			{"CREATE TABLE #t (a int)", Outcome{}, "temp_table #t"},
			{"BEGIN TRAN INSERT #t VALUES (1) ROLLBACK", Outcome{RolledBack: true}, "temp_table #t"},
		},
		"made in an earlier transaction": {
			{"BEGIN TRAN CREATE TABLE #t (a int)", began, "temp_table #t"},
			{"COMMIT BEGIN TRAN", open, "temp_table #t"},
			{"ROLLBACK", rolledBack, "temp_table #t"},
		},
		"back to a savepoint": {
			{"BEGIN TRAN SAVE TRAN s CREATE TABLE #t (a int) ROLLBACK TRAN s", began, "temp_table #t"},
		},
		"locks by parameters": {
			{"EXEC sp_getapplock @r, 'Exclusive', 'Session'", Outcome{}, "app_lock"},
			{"EXEC sp_getapplock 'b', 'Exclusive', 'Session'", Outcome{}, "app_lock, app_lock b"},
			{"EXEC sp_releaseapplock @LockOwner = 'Session', @Resource = @r", Outcome{}, "app_lock b"},
			{"EXEC sp_releaseapplock @r, 'Session'", Outcome{}, ""},
		},
		"a lock by its name, released by a parameter": {
			{"EXEC sp_getapplock 'a', 'Exclusive', 'Session'", Outcome{}, "app_lock a"},
			{"EXEC sp_releaseapplock @r, 'Session'", Outcome{}, ""},
		},
		"locks taken in a loop": {
			{"WHILE @i < 3 BEGIN EXEC sp_getapplock 'a', 'Shared', 'Session' SET @i += 1 END", Outcome{}, "app_lock a"},
			{"EXEC sp_releaseapplock 'a', 'Session'", Outcome{}, "app_lock a"},
		},
		"the status is that of the last call in a loop": {
			{"WHILE @i < 3 BEGIN EXEC sp_getapplock 'a', @mode, 'Session', 0 SET @i += 1 END", Outcome{ReturnStatus: -1}, "app_lock a"},
		},
		"the status is that of another procedure": {
			{"EXEC sp_getapplock 'a', 'Exclusive', 'Session' EXEC dbo.p", Outcome{ReturnStatus: -1}, "app_lock a"},
		},
		"impersonation inside a scope": {
			{"EXEC sp_executesql N'EXECUTE AS USER = ''x'' SELECT 1 REVERT'", Outcome{}, ""},
			{"EXEC('EXECUTE AS USER = ''x'' SELECT 1') REVERT", Outcome{}, "execute_as in a scope of its own"},
		},
		"a database for itself": {
			{"ALTER DATABASE [a] SET SINGLE_USER WITH ROLLBACK IMMEDIATE", Outcome{}, "single_user a"},
			{"ALTER DATABASE b SET MULTI_USER", Outcome{}, "single_user a"},
			{"DROP DATABASE IF EXISTS A", Outcome{}, "single_user a"}, // the server may be case-sensitive
			{"DROP DATABASE a", Outcome{}, ""},
			{"ALTER DATABASE c SET READ_ONLY, RESTRICTED_USER", Outcome{}, "single_user c"},
			{"USE c", Outcome{Wire: true, Database: "c"}, "single_user c"},
			{"ALTER DATABASE CURRENT SET READ_WRITE, MULTI_USER", Outcome{}, ""},
		},
	} {
		t.Run(name, func(t *testing.T) { play(t, new(State), steps) })
	}
}

// If the text does not show whether state has ended, a probe query checks it.
func TestServerIsAskedWhatEnded(t *testing.T) {
	for _, tt := range []struct{ text, asks string }{
		{"BEGIN TRY CREATE TABLE #t (a int) DROP TABLE #t END TRY BEGIN CATCH END CATCH", "OBJECT_ID(N'tempdb..[#t]') IS NULL"},
		{"CREATE TABLE ##it's (a int) IF @x = 1 DROP TABLE ##it", "OBJECT_ID"},
		{"DECLARE c CURSOR FOR SELECT 1 IF @x = 1 DEALLOCATE c", "CURSOR_STATUS('global', N'c') = -3"},
		{"IF DB_ID('d') IS NOT NULL ALTER DATABASE d SET SINGLE_USER IF DB_ID('d') IS NOT NULL DROP DATABASE d", "DATABASEPROPERTYEX(N'd', 'UserAccess')"},
		{"BEGIN TRY EXEC sp_getapplock 'it', 'Exclusive', 'Session' EXEC sp_releaseapplock 'it', 'Session' END TRY BEGIN CATCH END CATCH", "APPLOCK_MODE('public', N'it', 'Session') = 'NoLock'"},
		{"DECLARE @rc int EXEC @rc = sp_getapplock 'a', 'Shared', 'Session' IF @rc = 0 EXEC sp_releaseapplock 'a', 'Session'", "N'a'"},
		{"EXEC sp_getapplock @Resource = 'a', @LockMode = 'Shared', @LockOwner = 'Session' IF @x = 1 EXEC sp_releaseapplock 'a', 'Session'", "N'a'"},
		{"EXEC sp_getapplock 'a', 'Shared', 'Session'", ""},
		{"SET IDENTITY_INSERT t ON BEGIN TRY INSERT t (a) VALUES (1) SET IDENTITY_INSERT t OFF END TRY BEGIN CATCH END CATCH", "@identity = 0"},
		{"BEGIN TRY SET IDENTITY_INSERT t ON END TRY BEGIN CATCH END CATCH", "@identity = 0"},
		{"SET IDENTITY_INSERT T ON SET IDENTITY_INSERT dbo.t OFF", "@identity = 0"},
		{"SET IDENTITY_INSERT t ON", ""},
		{"EXEC sp_xml_preparedocument @h OUTPUT, @x IF @h > 0 EXEC sp_xml_removedocument @h", "@documents = 0"},
		{"EXEC sp_xml_preparedocument @h OUTPUT, @x", ""},
		{"BEGIN DISTRIBUTED TRAN COMMIT", "@@TRANCOUNT = 0"},
		{"CREATE TABLE #t (a int)", ""},
		{"CREATE TABLE #u (a int) BEGIN TRY CREATE TABLE #t (a int) DROP TABLE #t END TRY BEGIN CATCH END CATCH", ""},
	} {
		var st State
		v := batch(strings.ReplaceAll(tt.text, "##it's", "##it"))
		st.Apply(&v, Outcome{})
		if asks := st.Readable(); asks != (tt.asks != "") {
			t.Errorf("%s: asks %v, pinned by %s", tt.text, asks, pinsOf(&st))
			continue
		} else if !asks {
			continue
		}
		q := st.Question()
		if !strings.Contains(q, tt.asks) {
			t.Errorf("%s: asks %s", tt.text, q)
		}
		if asked := batch(strings.TrimPrefix(q, st.probePrelude())); !asked.Harmless() {
			t.Errorf("%s is not harmless", q)
		}
		still := State{pins: append([]Pin(nil), st.pins...)}
		if err := still.Recall("0/", st.pins[0].Since); err != nil || !still.Pinned() || still.Readable() != (still.pins[0].Reason == DTC) {
			t.Errorf("%s: what is still there binds: %v, %s", tt.text, err, pinsOf(&still))
		}
		if err := st.Recall("1/", st.pins[0].Since); err != nil || st.Pinned() {
			t.Errorf("%s: what is gone does not: %v, %s", tt.text, err, pinsOf(&st))
		}
	}
	var st State
	v := batch("SET NOCOUNT ON CREATE TABLE #t (a int) SELECT 1/0")
	st.Apply(&v, Outcome{Errors: true})
	if err := st.Recall("1/5496|-1|-1|7|mdy|2|us_english|a/b|c", st.pins[0].Since); err != nil || st.Pinned() {
		t.Errorf("a pin and an option: %v, %s", err, pinsOf(&st))
	}
}

// A probe query also follows an error, unless the error shows that no XML document was prepared.
func TestFailedAttemptsBindNobody(t *testing.T) {
	failed, noDocument := Outcome{Errors: true}, Outcome{Errors: true, NoDocument: true}
	const prepare, remove = "EXEC sp_xml_preparedocument @h OUTPUT, @x ", "EXEC sp_xml_removedocument @h "
	play(t, new(State), []step{
		{prepare, noDocument, ""},
		{prepare + "SELECT 1 " + remove, noDocument, ""},
		{prepare, Outcome{}, "xml_document"},
		{prepare + "SELECT 1 " + remove, noDocument, "xml_document"},
		{remove, Outcome{}, ""},
		{prepare + "EXEC dbo.p", noDocument, "xml_document"}, // the failure may have been inside the procedure
		{remove, Outcome{}, ""},
		{prepare + prepare, noDocument, "xml_document"}, // possibly just one of the two calls failed
	})
	for _, text := range []string{"SET IDENTITY_INSERT t ON", "SET IDENTITY_INSERT t ON INSERT t (a) VALUES (1) SET IDENTITY_INSERT t OFF", prepare + remove} {
		var st State
		v := batch(text)
		st.Apply(&v, failed)
		if !st.Readable() {
			t.Errorf("%s: nobody asks whether %s ended", text, pinsOf(&st))
		}
	}
	var st State
	play(t, &st, []step{
		{"SET IDENTITY_INSERT t ON", Outcome{}, "identity_insert .t"},
		// The server refuses this, because the option is already ON for t.
		{"SET IDENTITY_INSERT u ON", failed, "identity_insert .t, identity_insert .u"},
		{"SET IDENTITY_INSERT t OFF", Outcome{}, "identity_insert .u"},
	})
	if !st.Readable() {
		t.Error("nobody asks whether the second table is still ON")
	}
}

// A lock in another database, or of another principal, is not probed, because it would appear released.
func TestServerIsNotAskedOfLocksElsewhere(t *testing.T) {
	const release = " IF @x = 1 EXEC sp_releaseapplock 'a', 'Session'"
	for _, steps := range [][]string{
		{"USE b EXEC sp_getapplock 'a', 'Shared', 'Session' USE c" + release},
		{"EXEC sp_getapplock 'a', 'Shared', 'Session'" + release, "USE b"},
		{"USE b", "EXEC sp_getapplock 'a', 'Shared', 'Session'", "USE c" + release},
		{"EXEC b.sys.sp_getapplock 'a', 'Shared', 'Session'" + release},
		{"EXEC b..sp_getapplock 'a', 'Shared', 'Session' EXEC sp_getapplock 'a', 'Shared', 'Session'" + release},
		{"EXEC b.sys.sp_executesql N'EXEC sp_getapplock ''a'', ''Shared'', ''Session'''" + release},
		{"EXEC sp_getapplock 'a', 'Shared', 'Session', 0, 'somebody'" + release},
		{"EXEC sp_getapplock 'a', 'Shared', 'Session', @DbPrincipal = 'somebody'" + release},
		{"EXEC sp_getapplock 'ä', 'Shared', 'Session' IF @x = 1 EXEC sp_releaseapplock 'ä', 'Session'"}, // whether the names match depends on the collation
	} {
		var st State
		for _, text := range steps {
			v := Judge{}.Batch(u16(text), true, st.Settings)
			st.Apply(&v, Outcome{})
		}
		if !st.Pinned() || strings.Contains(st.Question(), "APPLOCK") {
			t.Errorf("%q: pinned by %q, asks %s", steps, pinsOf(&st), st.Question())
		}
	}
}

func TestTransactionManager(t *testing.T) {
	var st State
	manager := func(m tds.TransMgr, o Outcome, want string) {
		t.Helper()
		st.ApplyManager(&m, o)
		if pinsOf(&st) != want {
			t.Errorf("after request %d: %s, want %s", m.Type, pinsOf(&st), want)
		}
	}
	made := step{"CREATE TABLE #t (a int)", Outcome{WasOpen: true, IsOpen: true}, "temp_table #t"}
	manager(tds.TransMgr{Type: tds.TMGetDTCAddress}, Outcome{}, "")
	manager(tds.TransMgr{Type: tds.TMBegin}, Outcome{IsOpen: true}, "")
	play(t, &st, []step{made})
	manager(tds.TransMgr{Type: tds.TMRollback}, Outcome{WasOpen: true, RolledBack: true}, "")
	manager(tds.TransMgr{Type: tds.TMBegin}, Outcome{IsOpen: true}, "")
	play(t, &st, []step{made})
	manager(tds.TransMgr{Type: tds.TMRollback, BeginNext: true}, Outcome{WasOpen: true, IsOpen: true, RolledBack: true}, "")
	play(t, &st, []step{made})
	manager(tds.TransMgr{Type: tds.TMCommit, BeginNext: true}, Outcome{WasOpen: true, IsOpen: true}, "temp_table #t")
	manager(tds.TransMgr{Type: tds.TMRollback}, Outcome{WasOpen: true, RolledBack: true}, "temp_table #t")
	manager(tds.TransMgr{Type: tds.TMPropagate, Payload: []byte{2, 0, 1, 2}}, Outcome{}, "temp_table #t, dtc")
	manager(tds.TransMgr{Type: tds.TMPropagate, Payload: []byte{0, 0}}, Outcome{Errors: true}, "temp_table #t, dtc")
	manager(tds.TransMgr{Type: tds.TMPropagate, Payload: []byte{0, 0}}, Outcome{}, "temp_table #t")
}
