package statement

import (
	"slices"
	"strings"
	"testing"
)

// tablesWithUnreadTriggers lists the tables whose triggers a verdict reports as not analyzed yet.
func tablesWithUnreadTriggers(v *Verdict) string {
	var names []string
	for _, ref := range v.Unread() {
		if ref.Triggers && !ref.Queried {
			names = append(names, strings.TrimLeft(ref.Database+"."+ref.Schema+"."+ref.Name, "."))
		}
	}
	return strings.Join(names, " ")
}

// While it is unknown which tables have triggers, the triggers of every table that a text may write
// are reported as not analyzed yet. This holds however the text is split into parts.
func TestTablesOfAWrite(t *testing.T) {
	j := Judge{Code: &fakeCode{}}
	for text, want := range map[string]string{
		"SELECT * FROM a JOIN o.dbo.b ON 1 = 1":                                        "",
		"INSERT a (x, y) SELECT s.b.x, b.y.value('.', 'int') FROM s.b":                 "a",
		"UPDATE TOP (5) PERCENT o.s.a SET x = 1, y = o.s.f(2)":                         "o.s.a",
		"DELETE TOP ((SELECT 1)) FROM [o]..[a]]b] WHERE x IN (y, z)":                   "o..a]b",
		"DELETE x FROM a WITH (NOLOCK), (SELECT p, q FROM b) d, o.s.c x ORDER BY p, q": "x a b o.s.c",
		"UPDATE x SET n = 1 FROM (a INNER MERGE JOIN o.s.b x ON 1 = 1), c":             "x a o.s.b c",
		"UPDATE x SET n = 1 FROM {oj o.s.a x LEFT JOIN b ON 1 = 1}":                    "x oj o.s.a b",
		"MERGE INTO a USING b ON 1 = 1 WHEN MATCHED THEN DELETE;":                      "a b",
		"WITH c AS (SELECT * FROM o.s.a) DELETE c":                                     "o.s.a c",
		"BULK INSERT o.s.a FROM 'file'":                                                "o.s.a",
		"INSERT ..a VALUES (1) DELETE .s.b":                                            "a s.b",
		"INSERT #t SELECT * FROM o.sys.objects INSERT @t VALUES (1)":                   "",

		"DELETE server.o.s.a":                       "",
		"DELETE a USE o DELETE b DELETE p.s.c":      "a o..b p.s.c",
		"USE o EXEC ('DELETE a')":                   "o..a",
		"EXECUTE AS USER = 'u' DELETE a DELETE s.b": "*.a s.b",
	} {
		v := j.Batch(u16(text), true, Settings{})
		if got := tablesWithUnreadTriggers(&v); got != want {
			t.Errorf("%s: %q, want %q", text, got, want)
		}
		scan := j.NewScan(BatchText, Settings{})
		for part := range slices.Chunk(u16(text), 3) {
			scan.Add(part)
			clear(part)
		}
		if v := scan.End(); tablesWithUnreadTriggers(&v) != want {
			t.Errorf("%s in parts: %q, want %q", text, tablesWithUnreadTriggers(&v), want)
		}
	}
}

// Most keywords are not reserved, and so can name a table.
func TestTablesNamedLikeKeywords(t *testing.T) {
	for _, name := range strings.Fields("Call Conversation Dialog Level Local Global Try Catch Get Move Receive Send Enable Disable Rand Object_Id Throw Load Using") {
		known := newFakeCode([2]string{"on " + name, "CREATE TRIGGER g ON t AFTER INSERT AS SELECT 1 INTO ##t"})
		for _, form := range []string{"INSERT INTO % VALUES (1)", "UPDATE dbo.% SET a = 1", "DELETE x FROM a JOIN % x ON 1 = 1"} {
			text := strings.Replace(form, "%", name, 1)
			if v := (Judge{Code: known}).Batch(u16(text), true, Settings{}); !slices.Contains(v.Reasons(), GlobalTemp) {
				t.Errorf("%s: pins %v", text, v.Reasons())
			}
			if v := (Judge{Code: &fakeCode{}}).Batch(u16(text), true, Settings{}); !strings.Contains(tablesWithUnreadTriggers(&v), name) {
				t.Errorf("%s: waits for %q", text, tablesWithUnreadTriggers(&v))
			}
		}
	}
}

// A write to a table whose database cannot be determined pins the client.
func TestWritesInUnknownDatabases(t *testing.T) {
	for text, want := range map[string]bool{
		"IF @a = 1 USE o DELETE a":                         true,
		"WHILE @a = 1 BEGIN DELETE a USE o END":            true,
		"again: DELETE a USE o IF @a = 1 GOTO again":       true,
		"IF @a = 1 USE o SELECT * FROM a":                  false,
		"DELETE a OPTION (USE HINT ('x')) GOTO done done:": false,
	} {
		if v := (Judge{Code: newFakeCode()}).Batch(u16(text), true, Settings{}); slices.Contains(v.Reasons(), UnseenCode) != want {
			t.Errorf("%s: pins %v", text, v.Reasons())
		}
	}
}

// In dynamic SQL, an unknown part of a name is treated as a wildcard.
func TestTablesOfDynamicSQL(t *testing.T) {
	for expression, want := range map[string]string{
		"'DELETE ' + @n":                                  "*.*",
		"'DELETE s.t_' + @n":                              "s.*",
		"'DELETE [' + @n + '].t'":                         "*.t",
		"'DELETE tenant_' + @n + '.t'":                    "*.t",
		"'DELETE s.t WHERE a = ' + @n":                    "s.t",
		"'DELETE ' + QUOTENAME(@n) + '.s.t'":              "unknown",
		"'SELECT 1 FROM ' + @n + '.s.t'":                  "",
		"'INSERT #t SELECT 1 FROM ' + @n + '.sys.tables'": "",
	} {
		v := Judge{Code: &fakeCode{}}.Batch(u16("DECLARE @n sysname = DB_NAME(), @s nvarchar(99) SET @s = "+expression+" EXEC (@s)"), true, Settings{})
		got := tablesWithUnreadTriggers(&v)
		if got == "" && slices.Contains(v.Reasons(), UnseenCode) {
			got = "unknown"
		}
		if got != want {
			t.Errorf("%s: %q, want %q", expression, got, want)
		}
	}
}

// A write is not cached as harmless while it is unknown which tables have triggers.
func TestWritesOfColdDatabasesAreNotRemembered(t *testing.T) {
	code := &fakeCode{}
	j := Judge{Code: code, Texts: NewTexts()}
	for i := range 8 {
		want := "t"
		if code.names = nil; i == 3 || i == 4 || i == 5 {
			code.names, want = NewNames(nil, nil), ""
		}
		if v := j.Batch(u16("DELETE t"), true, Settings{}); tablesWithUnreadTriggers(&v) != want {
			t.Errorf("time %d: waits for %q", i, tablesWithUnreadTriggers(&v))
		}
	}
}
