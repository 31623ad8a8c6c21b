package savedtables

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"sluice.internal/sluice.git/internal/testing/testserver"
	"sluice.internal/sluice.git/tds"
)

// feature is a session with tables, and batches whose answers must not change if the tables are saved and restored.
type feature struct {
	name   string
	setup  []string
	probes []string
}

func features() []feature {
	const all = "SELECT * FROM #t"
	one := func(name, setup string, probes ...string) feature {
		return feature{name, []string{setup}, slices.Concat([]string{all}, probes, []string{all})}
	}
	const next = "INSERT #t (a) VALUES (9) SELECT SCOPE_IDENTITY()"
	const counted = "CREATE TABLE #t (id int IDENTITY(10, 5), a int) INSERT #t (a) VALUES (1), (2), (3) "
	list := []feature{
		one("empty", "CREATE TABLE #t (a int, b varchar(5) NOT NULL)", "INSERT #t VALUES (1, NULL)", "INSERT #t VALUES (1, 'too long')"),
		one("select into", "SELECT 1 AS a, 'x' AS b, N'y' AS c, 1.50 AS d, CAST(NULL AS datetime) AS e INTO #t"),
		one("heap order", "CREATE TABLE #t (a int) INSERT #t VALUES (3) INSERT #t VALUES (1) INSERT #t VALUES (3) INSERT #t VALUES (2)"),
		one("collations", "CREATE TABLE #t (a varchar(5) COLLATE Latin1_General_BIN, b varchar(5) COLLATE Latin1_General_CI_AI) INSERT #t VALUES ('a', 'a')",
			"SELECT COUNT(*) FROM #t WHERE a = 'A'", "SELECT COUNT(*) FROM #t WHERE b = 'A'"),
		one("long values", "CREATE TABLE #t (a varchar(max), b nvarchar(max), c text) DECLARE @v varchar(max) = REPLICATE(CAST('ab' AS varchar(max)), 200000) "+
			"INSERT #t VALUES (@v, @v, @v), ('', N'', '') SET TEXTSIZE 100", "SELECT DATALENGTH(a), DATALENGTH(b), DATALENGTH(c) FROM #t"),
		one("identity", counted, next),
		one("identity after a delete", counted+"DELETE #t WHERE a = 3", next),
		one("identity of an emptied table", counted+"DELETE #t", next),
		one("identity after TRUNCATE", counted+"TRUNCATE TABLE #t", next),
		one("identity after a rollback", counted+"BEGIN TRAN INSERT #t (a) VALUES (4) ROLLBACK", next),
		one("descending identity", "CREATE TABLE #t (id numeric(12, 0) IDENTITY(-1, -3), a int) INSERT #t (a) VALUES (1), (2) DELETE #t WHERE a = 2", next),
		one("defaults", "CREATE TABLE #t (a int, b int DEFAULT -7, c nvarchar(9) DEFAULT N'it''s') INSERT #t VALUES (1, NULL, NULL)", "INSERT #t (a) VALUES (2)"),
		one("primary key", "CREATE TABLE #t (a int, b int, PRIMARY KEY (b DESC, a)) INSERT #t VALUES (1, 1), (2, 2)", "INSERT #t VALUES (1, 1)"),
		one("unique key", "CREATE TABLE #t (a int UNIQUE, b int) INSERT #t VALUES (2, 1), (NULL, 2)", "INSERT #t VALUES (NULL, 3)"),
		one("indexes", "CREATE TABLE #t (a int, b int, c int) INSERT #t VALUES (2, 1, 0), (1, 2, 0) CREATE UNIQUE INDEX u ON #t (a) WITH (IGNORE_DUP_KEY = ON) "+
			"CREATE INDEX x ON #t (b DESC) INCLUDE (a)", "INSERT #t VALUES (1, 5, 0)", "CREATE INDEX x ON #t (a)", "DROP INDEX x ON #t"),
		one("clustered index with equal keys", "CREATE TABLE #t (a int, b int) CREATE CLUSTERED INDEX x ON #t (a) INSERT #t VALUES (2, 1) INSERT #t VALUES (1, 3) INSERT #t VALUES (1, 2)"),
		{"dropped and added columns", []string{"CREATE TABLE #t (a int, b int, c int) INSERT #t VALUES (1, 2, 3)", "ALTER TABLE #t DROP COLUMN b", "ALTER TABLE #t ADD d char(2)"}, []string{all}},
		{"ANSI_NULLS OFF", []string{"SET ANSI_NULLS OFF CREATE TABLE #t (a int) INSERT #t VALUES (NULL) SET ANSI_NULLS ON"}, []string{all}},
		one("ANSI_PADDING OFF", "SET ANSI_PADDING OFF CREATE TABLE #t (a char(4) NULL, b varchar(9), c varbinary(9), d char(2) NOT NULL, e nchar(2)) "+
			"INSERT #t VALUES ('a ', 'b ', 0x0100, 'd', N'e')", "INSERT #t VALUES ('c ', ' ', 0x00, '', N'')",
			"SELECT is_ansi_padded FROM tempdb.sys.columns WHERE object_id = OBJECT_ID('tempdb..#t') ORDER BY column_id"),
		{"client options", []string{fill("#t", 5), "SET ROWCOUNT 2 SET NOCOUNT ON SET NO_BROWSETABLE ON SET DATEFORMAT ydm SET IMPLICIT_TRANSACTIONS ON"}, []string{all}},
		{"odd names", []string{"CREATE TABLE [#a]] 'b__] ([x]]y'] int, [select] int) INSERT [#a]] 'b__] VALUES (1, 2)"}, []string{"SELECT * FROM [#a]] 'b__]"}},
		{"several chunks", []string{fill("#t", 12000), fill("#u", 3)}, []string{all + " ORDER BY id", "SELECT * FROM #u"}},
	}
	var wide []string
	for i := range 400 {
		wide = append(wide, fmt.Sprintf("n%d int, s%[1]d varchar(4)", i))
	}
	list = append(list, one("800 columns", "CREATE TABLE #t "+clause("", wide)+" INSERT #t (n7, s399) VALUES (1, 'a'), (NULL, '')"))
	for _, v := range sampleValues() {
		list = append(list, one("type "+v.typ.String(), fmt.Sprintf("CREATE TABLE #t (a %[1]s NULL, b %[1]s NOT NULL) INSERT #t VALUES (%[2]s, %[3]s) INSERT #t VALUES (NULL, %[2]s)", v.typ, v.a, v.b)))
	}
	return list
}

// TestFeatures compares a session whose tables were restored with one that has kept them.
func TestFeatures(t *testing.T) {
	var e endpoint
	var strict bool
	if *external {
		dsn := testserver.DSN(t)
		strict = strings.HasPrefix(dsn.Query().Get("encrypt"), "strict")
		password, _ := dsn.User.Password()
		e = endpoint{testserver.Unencrypted(t, dsn), dsn.User.Username(), password, strings.TrimPrefix(dsn.Path, "/")}
	} else {
		_, e = embedded(t)
	}
	for _, v := range []tds.Version{tds.V71, tds.V74} {
		if v == tds.V71 && strict {
			continue // TDS 8.0 does not carry it
		}
		t.Run(fmt.Sprint(v, " self-check"), func(t *testing.T) {
			s := connect(t, e, v)
			s.exec(fill("#t", 3))
			before := s.answer(tableCount + "SELECT * FROM #t")
			var p Progress
			if err := s.conn().SelfCheck(t.Context(), &p); err != nil || p.Disabled != 0 {
				t.Fatal(err, p.Cause, s.direct.lastError)
			}
			if s.answer(tableCount+"SELECT * FROM #t") != before {
				t.Error("the session has changed")
			}
		})
		for _, f := range features() {
			t.Run(fmt.Sprint(v, " ", f.name), func(t *testing.T) { f.check(t, connect(t, e, v), connect(t, e, v)) })
		}
	}
}

func (f feature) check(t *testing.T, kept, restored *session) {
	kept.exec(f.setup...)
	kept.exec(Settings)
	restored.exec(f.setup...)
	saved, err := restored.save(Options{Names: []string{"#t", "#dropped", "#a] 'b__"}})
	if err != nil {
		t.Fatal(err, restored.direct.lastError)
	}
	if restored.answer(tableCount) != kept.answer(tableCount) {
		t.Error("trial tables remain")
	}
	restored.restore(saved)
	for _, sql := range f.probes {
		if got, want := restored.answer(sql), kept.answer(sql); got != want {
			t.Errorf("%s: got\n%.500s\nwant\n%.500s", sql, got, want)
		}
	}
}

func TestSamplesCoverEveryType(t *testing.T) {
	for _, allowed := range dataTypes {
		if !slices.ContainsFunc(sampleValues(), func(v sampleValue) bool { return v.typ.dataType == allowed }) {
			t.Errorf("%s has no sample", allowed.name)
		}
	}
}

func TestColumnEncryptionFeature(t *testing.T) {
	_, e := embedded(t)
	s := connect(t, e, tds.V74, tds.Feature{ID: tds.FeatureColumnEncryption, Data: []byte{1}})
	if !s.conn().Format.Encryption {
		t.Fatal("the server has not acknowledged the feature")
	}
	if err := s.direct.trySamples(t.Context()); err != nil {
		t.Fatal(err)
	}
}

func TestExcludedFeaturesAreRefused(t *testing.T) {
	_, e := embedded(t)
	for sql, detail := range map[string]string{
		"CREATE TABLE #t (a int CHECK (a > 0))":                                                 "CHECK",
		"CREATE TABLE #t (a int, b AS a + 1)":                                                   "computed",
		"CREATE TABLE #t (a int, b rowversion)":                                                 "rowversion",
		"CREATE TABLE #t (a int CONSTRAINT k PRIMARY KEY)":                                      "named constraint",
		"CREATE TABLE #t (a int CONSTRAINT d DEFAULT 1)":                                        "named constraint",
		"CREATE TABLE #t (a char(3) NULL) SET ANSI_PADDING OFF ALTER TABLE #t ADD b varchar(3)": "ANSI_PADDING",
		"CREATE TABLE #t (a int) CREATE INDEX x ON #t (a) WHERE a > 0":                          "filtered",
		"CREATE PROCEDURE #p AS RETURN":                                                         "procedure",
		"CREATE TABLE #t (a int) USE tempdb":                                                    "tempdb",
		"BEGIN TRAN CREATE TABLE #t (a int)":                                                    "transaction",
		"CREATE TABLE #t (a varchar(max) DEFAULT '" + strings.Repeat("x", 4000) + "')":          "long default",
	} {
		t.Run(detail, func(t *testing.T) {
			s := connect(t, e, tds.V71)
			s.exec(sql)
			_, err := s.save(Options{})
			wantFailure(t, err, Unsupported, detail)
		})
	}
}

func TestUnpad(t *testing.T) {
	pad := func(name string) string { return name + strings.Repeat("_", 116-len(name)) + "00000000001F" }
	longest := "#" + strings.Repeat("a", 115)
	for _, c := range []struct{ padded, known, want string }{
		{pad("#Totals"), "#totals", "#Totals"},
		{pad("#Totals"), "", "#Totals"},
		{pad("#a__"), "#A__", "#a__"},
		{pad("#"), "#", "#"},
		{pad(longest), "", longest},
		{"#a_0123456789AB", "", "#a_0123456789AB"},
	} {
		if got := unpad(c.padded, c.known); got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}
