package savedtables

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"sluice.internal/sluice.git/internal/stats/roundtrip"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/sandbox/tsql"
	"sluice.internal/sluice.git/tds"
)

const (
	twoTables = `CREATE TABLE #a (id int IDENTITY PRIMARY KEY, s varchar(9) DEFAULT 'x') CREATE INDEX x ON #a (s) INSERT #a (s) VALUES ('a'), ('b')
		CREATE TABLE #b (s varchar(9), b varbinary(9)) INSERT #b VALUES ('a', 0x01), ('b', 0x02), ('a', 0x01)`
	everything = tableCount + "SELECT * FROM #a SELECT * FROM #b SELECT IDENT_CURRENT('tempdb..#a'), @@TRANCOUNT"
)

func containing(text string) func(string) bool {
	return func(sql string) bool { return strings.Contains(sql, text) }
}

// withTwoTables returns a session with twoTables, and a function that checks that the session is unchanged.
func withTwoTables(t *testing.T, e endpoint) (s *session, checkUnchanged func()) {
	s = connect(t, e, tds.V71)
	s.exec(twoTables)
	before := s.answer(everything)
	return s, func() {
		t.Helper()
		if got := s.answer(everything); got != before {
			t.Fatalf("the session has changed: got\n%s\nwant\n%s", got, before)
		}
	}
}

func TestSaveFailsCleanlyAtEachStep(t *testing.T) {
	server, e := embedded(t)
	s, checkUnchanged := withTwoTables(t, e)
	s.mustSave(Options{})
	last := len(s.requests) - 1
	for step := range last + 1 {
		fault := server.SetRequestFault(sandbox.RequestFault{Skip: step, Times: 1, Error: 50000})
		_, err := s.save(Options{})
		fault.Release()
		f := failureOf(t, err, ServerError, "")
		if f.Number != 50000 || strings.Contains(f.Error(), "injected") || strings.Contains(f.Table, "sluice") {
			t.Errorf("step %d: %+v", step, *f)
		}
		if step == last { // the trial tables remain until the next save
			s.mustSave(Options{})
		}
		checkUnchanged()
	}
}

func TestSaveIsInterruptedAtEachStep(t *testing.T) {
	_, e := embedded(t)
	s, checkUnchanged := withTwoTables(t, e)
	s.mustSave(Options{})
	for step := range len(s.requests) - 1 {
		for _, byContext := range []bool{false, true} {
			ctx, cancel := context.WithCancel(t.Context())
			s.requests = nil
			s.before = func(Request) error {
				if len(s.requests) != step+1 {
					return nil
				}
				if byContext {
					cancel()
					return nil
				}
				return ErrInterrupted
			}
			_, err := s.conn().save(ctx, Options{})
			cancel()
			wantFailure(t, err, Interrupted, "")
			for _, text := range s.requests[step+1:] {
				if text != "rows" && !strings.Contains(text, "DROP TABLE") {
					t.Errorf("step %d: sent %.60s", step, text)
				}
			}
			checkUnchanged()
		}
	}
}

func TestLostConnectionIsNoFailure(t *testing.T) {
	_, e := embedded(t)
	s, checkUnchanged := withTwoTables(t, e)
	s.before = func(r Request) error {
		if r.Kind == roundtrip.DropTrialTables {
			return io.EOF
		}
		return nil
	}
	if _, err := s.save(Options{}); !errors.Is(err, io.EOF) || usable(err) {
		t.Fatal(err)
	}
	s.before = nil
	if got := s.mustSave(Options{}).Names(); !slices.Equal(got, []string{"#a", "#b"}) {
		t.Errorf("the trial tables that remained were saved: %v", got)
	}
	checkUnchanged()
}

func TestRestoreFailsAtEachStep(t *testing.T) {
	server, e := embedded(t)
	s, checkUnchanged := withTwoTables(t, e)
	saved := s.mustSave(Options{})
	s.requests = nil
	s.restore(saved)
	steps := len(s.requests)
	if want := 1 + 2*2 + 1; steps != want {
		t.Errorf("%d round trips, want %d", steps, want)
	}
	for step := range steps {
		fault := server.SetRequestFault(sandbox.RequestFault{Skip: step, Times: 1, Error: 50000})
		s.direct.status = tds.StatusReset
		err := s.conn().Restore(t.Context(), saved)
		fault.Release()
		wantFailure(t, err, ServerError, "")
		s.restore(saved)
		checkUnchanged()
	}
	wantFailure(t, connect(t, e, tds.V74).conn().Restore(t.Context(), saved), Unsupported, "TDS version")
}

func TestRestoreChecksTheRowCount(t *testing.T) {
	_, e := embedded(t)
	s, _ := withTwoTables(t, e)
	saved := s.mustSave(Options{})
	saved.tables[1].chunks[0].rows++
	if f := failureOf(t, connect(t, e, tds.V71).conn().Restore(t.Context(), saved), Mismatch, "number of rows"); f.Table != "#b" {
		t.Error(f)
	}
}

func TestProofNoticesAnUnfaithfulServer(t *testing.T) {
	server, e := embedded(t)
	s, checkUnchanged := withTwoTables(t, e)
	change := func(f func(row []tsql.Value, n int) bool) sandbox.RequestFault {
		n := 0
		return sandbox.RequestFault{Match: containing("varbinary"), ChangeRow: func(row []tsql.Value) bool { n++; return f(row, n) }}
	}
	set := func(column int, v tsql.Value) sandbox.RequestFault {
		return change(func(row []tsql.Value, n int) bool {
			if n == 1 {
				row[column] = v
			}
			return true
		})
	}
	rewrite := func(old, replacement string) sandbox.RequestFault {
		return sandbox.RequestFault{Rewrite: func(sql string) string { return strings.ReplaceAll(sql, old, replacement) }}
	}
	for name, c := range map[string]struct {
		fault  sandbox.RequestFault
		detail string
	}{
		"case":              {set(0, "A"), "rows differ"},
		"trailing space":    {set(0, "a "), "rows differ"},
		"trailing zero":     {set(1, []byte{1, 0}), "rows differ"},
		"NULL":              {set(1, nil), "rows differ"},
		"missing duplicate": {change(func(_ []tsql.Value, n int) bool { return n != 3 }), "rows differ"},
		"order": {change(func(row []tsql.Value, n int) bool {
			row[0], row[1] = "a", []byte{1}
			if n == 1 {
				row[0], row[1] = "b", []byte{2}
			}
			return true
		}), "another order"},
		"lost default":   {rewrite(" DEFAULT ('x')", ""), "definition differs"},
		"higher counter": {rewrite("VALUES (2, NULL)", "VALUES (3, NULL)"), "definition differs"},
	} {
		t.Log(name)
		fault := server.SetRequestFault(c.fault)
		_, err := s.save(Options{})
		fault.Release()
		wantFailure(t, err, Mismatch, c.detail)
		checkUnchanged()
	}
}

// The proof compares what the catalog shows, so only the self-check can notice what it hides.
func TestSelfCheckNoticesAHiddenCatalog(t *testing.T) {
	t.Parallel()
	server, e := embedded(t)
	s, checkUnchanged := withTwoTables(t, e)
	hidden := map[string]string{
		"sys.objects": "name parent_object_id", "sys.tables": "uses_ansi_nulls lock_escalation", "sys.stats": "user_created", "sys.partitions": "data_compression",
		"sys.columns":          "max_length scale collation_name is_nullable is_ansi_padded is_identity is_computed is_sparse is_rowguidcol default_object_id is_masked",
		"sys.identity_columns": "increment_value last_value is_not_for_replication", "sys.key_constraints": "is_system_named",
		"sys.indexes":       "is_unique is_primary_key is_unique_constraint ignore_dup_key fill_factor is_disabled has_filter allow_row_locks",
		"sys.index_columns": "key_ordinal is_descending_key is_included_column",
	}
	// The feature that may be disabled instead, because the catalog still reveals it.
	parts := map[string]Features{
		"sys.columns": identities, "sys.identity_columns": identities, "sys.key_constraints": indexes, "sys.indexes": indexes, "sys.index_columns": indexes,
	}
	for view, columns := range hidden {
		faults := []sandbox.CatalogFault{{Database: "tempdb", View: view, HideRows: true}}
		for column := range strings.FieldsSeq(columns) {
			faults = append(faults, sandbox.CatalogFault{Database: "tempdb", View: view, HideColumns: []string{column}})
		}
		for _, f := range faults {
			fault := server.SetCatalogFault(f)
			var p Progress
			err := s.conn().SelfCheck(t.Context(), &p)
			fault.Release()
			failure, failed := errors.AsType[*Failure](err)
			if disabled := err == nil && p.Disabled != 0 && p.Disabled == parts[view]; !disabled && (!failed || failure.Reason != SelfCheckFailed) {
				t.Errorf("%s %v: got %v, and disabled %q", view, f.HideColumns, err, p.Disabled)
			}
			checkUnchanged()
		}
	}
}

func TestFailedSampleDisablesOnlyItsFeature(t *testing.T) {
	t.Parallel()
	server, e := embedded(t)
	tables := map[Features]string{
		0: "CREATE TABLE #t (a varchar(3))", newerDates: "CREATE TABLE #t (a date)", maxTypes: "CREATE TABLE #t (a varchar(max))", textTypes: "CREATE TABLE #t (a ntext)",
		identities: "CREATE TABLE #t (a int IDENTITY)", indexes: "CREATE TABLE #t (a int UNIQUE)", defaults: "CREATE TABLE #t (a int DEFAULT 3)",
		noPadding: "SET ANSI_PADDING OFF CREATE TABLE #t (a varchar(3))",
	}
	for feature, r := range map[Features]*strings.Replacer{
		newerDates: strings.NewReplacer("] time(7)", "] time(3)"),
		maxTypes:   strings.NewReplacer("] varbinary(max)", "] varbinary(20)"),
		textTypes:  strings.NewReplacer("] image", "] no_such_type"),
		identities: strings.NewReplacer("CAST(last_value AS", "CAST(last_value + 1 AS"),
		indexes:    strings.NewReplacer("i.has_filter", "0"),
		defaults:   strings.NewReplacer("DEFAULT ((7))", "DEFAULT ((8))"),
		noPadding:  strings.NewReplacer("SET ANSI_PADDING OFF", ""), // the server ignores the option
	} {
		s := connect(t, e, tds.V71)
		var p Progress
		fault := server.SetRequestFault(sandbox.RequestFault{Rewrite: r.Replace})
		err := s.conn().SelfCheck(t.Context(), &p)
		fault.Release()
		if err != nil || p.Disabled != feature || p.Cause == nil {
			t.Fatalf("%v: got %v, and disabled %q for %v", feature, err, p.Disabled, p.Cause)
		}
		for has, sql := range tables {
			s.exec(sql)
			switch saved, err := s.save(Options{Disabled: p.Disabled}); {
			case has == feature:
				wantFailure(t, err, Unsupported, feature.String())
			case err != nil || saved.Features() != has:
				t.Errorf("without %v: %s: got %v", feature, sql, err)
			}
			s.exec("DROP TABLE #t")
		}
	}
}

// A table in which the catalog hides a disabled feature would be saved without it.
func TestInvisibleFeatureFailsTheWholeSelfCheck(t *testing.T) {
	t.Parallel()
	server, e := embedded(t)
	for detail, r := range map[string]*strings.Replacer{
		"a key or an index": strings.NewReplacer("WHERE i.object_id = @id", "WHERE i.object_id = @id AND i.index_id < 2", "AND column_id > 0", "AND index_id < 2"),
		"a default":         strings.NewReplacer("c.rule_object_id, c.default_object_id", "c.rule_object_id, 0"),
		"an identity":       strings.NewReplacer("c.is_identity", "0", "identity_columns WITH (NOLOCK) WHERE", "identity_columns WHERE 1 = 0 AND"),
		// The embedded server does not trim blanks, so the test of that is changed too.
		"ANSI_PADDING OFF": strings.NewReplacer("c.is_ansi_padded", "1", "DATALENGTH(a) = 2", "1 = 2"),
	} {
		fault := server.SetRequestFault(sandbox.RequestFault{Rewrite: r.Replace})
		err := connect(t, e, tds.V71).conn().SelfCheck(t.Context(), new(Progress))
		fault.Release()
		wantFailure(t, err, SelfCheckFailed, "does not reveal "+detail)
	}
}

// SQL Server 2012 hides the defaults of temporary tables from ordinary logins.
func TestHiddenDefaultsPinOnlyTheirTables(t *testing.T) {
	server, e := embedded(t)
	s, _ := withTwoTables(t, e)
	defer server.SetCatalogFault(sandbox.CatalogFault{Database: "tempdb", View: "sys.default_constraints", HideRows: true}).Release()
	if err := s.conn().SelfCheck(t.Context(), new(Progress)); err != nil {
		t.Fatal(err)
	}
	_, err := s.save(Options{})
	wantFailure(t, err, Unsupported, "cannot read")
	s.exec("DROP TABLE #a")
	s.mustSave(Options{})
}

func TestReseedOfAnUnusedIdentityIsRefused(t *testing.T) {
	server, e := embedded(t)
	s := connect(t, e, tds.V74)
	s.exec("CREATE TABLE #t (id int IDENTITY(1, 1))")
	s.mustSave(Options{})
	for _, current := range []string{"100", "NULL"} {
		fault := server.SetRequestFault(sandbox.RequestFault{Rewrite: strings.NewReplacer("IDENT_CURRENT(@name)", current).Replace})
		_, err := s.save(Options{})
		fault.Release()
		wantFailure(t, err, Unsupported, "reseeded")
	}
}

func TestUnlistedTableIsNoticed(t *testing.T) {
	server, e := embedded(t)
	s, _ := withTwoTables(t, e)
	defer server.SetCatalogFault(sandbox.CatalogFault{Database: "tempdb", View: "sys.objects", HideRows: true}).Release()
	_, err := s.save(Options{Names: []string{"#a"}})
	wantFailure(t, err, Unreadable, "does not list")
}

func TestSelfCheckNoticesABlindComparison(t *testing.T) {
	server, e := embedded(t)
	s, checkUnchanged := withTwoTables(t, e)
	for detail, r := range map[string]*strings.Replacer{
		"a missing duplicate":     strings.NewReplacer("SUM(side) <> 0", "MIN(side) = MAX(side)"),
		"an additional duplicate": strings.NewReplacer("SUM(side) <> 0", "SUM(side) > 0"),
		"a changed value":         strings.NewReplacer("CAST([c3] AS varbinary(32))", "0"),
	} {
		fault := server.SetRequestFault(sandbox.RequestFault{Rewrite: r.Replace})
		err := s.conn().SelfCheck(t.Context(), new(Progress))
		fault.Release()
		wantFailure(t, err, SelfCheckFailed, detail)
		checkUnchanged()
	}
}

func TestTransientErrorIsNoVerdict(t *testing.T) {
	server, e := embedded(t)
	s, checkUnchanged := withTwoTables(t, e)
	for _, step := range []string{"@describe", "INSERT BULK", "a int CHECK"} {
		fault := server.SetRequestFault(sandbox.RequestFault{Match: containing(step), Error: 1222})
		err := s.conn().SelfCheck(t.Context(), new(Progress))
		fault.Release()
		wantFailure(t, err, ServerError, "")
		checkUnchanged()
	}
}

func TestOnlyChangedTablesAreProvedAgain(t *testing.T) {
	_, e := embedded(t)
	s, _ := withTwoTables(t, e)
	saved := s.mustSave(Options{})
	for _, c := range []struct {
		change string
		proved int
	}{
		{"RETURN", 0},
		{"UPDATE #b SET s = 'B' WHERE s = 'b'", 1},
		{"INSERT #a (s) VALUES ('c') DELETE #a WHERE s = 'c'", 1},
		{"CREATE INDEX y ON #b (s) DELETE #a", 2},
	} {
		s.restore(saved)
		s.exec(c.change)
		s.requests = nil
		saved = s.mustSave(Options{Proved: saved.Proof()})
		if got := strings.Count(strings.Join(s.requests, ""), "CREATE TABLE"); got != c.proved {
			t.Errorf("%s: %d tables were proved, want %d", c.change, got, c.proved)
		}
	}
}

func TestLimits(t *testing.T) {
	t.Parallel()
	_, e := embedded(t)
	t.Run("tables", func(t *testing.T) {
		s := connect(t, e, tds.V74)
		if names := s.mustSave(Options{Names: []string{"#gone"}}).Names(); len(names) != 0 {
			t.Error(names)
		}
		for i := range MaxTables {
			s.exec(fmt.Sprintf("SELECT %d AS a INTO #t%[1]d", i))
		}
		s.restore(s.mustSave(Options{}))
		s.exec("SELECT * FROM #t63", "CREATE TABLE #more (a int)")
		s.requests = nil
		_, err := s.save(Options{})
		wantFailure(t, err, TooManyTables, "")
		if len(s.requests) != 1 {
			t.Errorf("%d requests", len(s.requests))
		}
	})
	t.Run("bytes", func(t *testing.T) {
		for setup, limit := range map[string]int{
			fill("#t", 10000): 50000,
			"SELECT REPLICATE(CAST('x' AS varchar(max)), 8400000) AS a INTO #t": 0,
		} {
			s := connect(t, e, tds.V74)
			s.exec(setup)
			_, err := s.save(Options{MaxBytes: limit})
			wantFailure(t, err, TooLarge, "")
			if last := s.requests[len(s.requests)-1]; !strings.Contains(last, "TOP (4096)") {
				t.Errorf("the save went on to %.60s", last)
			}
		}
	})
	t.Run("bytes of all tables", func(t *testing.T) {
		s := connect(t, e, tds.V74)
		s.exec("SELECT CAST(1 AS bigint) AS a INTO #t SELECT CAST(1 AS bigint) AS a INTO #u")
		s.mustSave(Options{MaxBytes: 20})
		_, err := s.save(Options{MaxBytes: 17})
		wantFailure(t, err, TooLarge, "")
	})
	t.Run("time", func(t *testing.T) {
		s, checkUnchanged := withTwoTables(t, e)
		ctx, cancel := context.WithTimeout(t.Context(), 0)
		defer cancel()
		_, err := s.conn().Save(ctx, Options{})
		wantFailure(t, err, TooSlow, "")
		checkUnchanged()
	})
}
