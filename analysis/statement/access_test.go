package statement

import (
	"slices"
	"strings"
	"testing"

	"sluice.internal/sluice.git/tds"
)

func sortedNames(names []string) string {
	return strings.Join(slices.Compact(slices.Sorted(slices.Values(names))), " ")
}

func TestReadAccess(t *testing.T) {
	for text, want := range map[string]struct {
		named, written         string
		opaque, scratch, fills bool
	}{
		"SELECT * FROM db..Orders o JOIN dbo.[Lines] l ON l.id = o.id":          {named: "lines orders", scratch: true},
		"INSERT INTO dbo.log SELECT n FROM stock":                               {named: "log stock", written: "log"},
		"UPDATE stock SET n = 1 DELETE FROM carts":                              {named: "carts stock", written: "carts stock"},
		"UPDATE s SET n = 1 FROM stock s":                                       {named: "stock", written: "stock"},
		"WITH c AS (SELECT n FROM stock) DELETE c":                              {named: "stock", written: "stock"},
		"DELETE TOP (1) stock":                                                  {named: "stock", written: "stock"},
		"DELETE @t OUTPUT deleted.n INTO log":                                   {named: "log", written: "log"},
		"EXEC @r = dbo.Save 1":                                                  {named: "save", written: "save", opaque: true},
		"add_stock 1":                                                           {named: "add_stock", written: "add_stock", opaque: true},
		"SELECT NEXT VALUE FOR s":                                               {opaque: true},
		"ALTER TABLE stock ADD m int":                                           {opaque: true},
		"SELECT n INTO #t FROM stock":                                           {named: "#t stock", written: "#t", scratch: true},
		"CREATE TABLE #t (n int) CREATE INDEX i ON #t (n) INSERT #t VALUES (1)": {named: "#t", written: "#t", scratch: true},
		"INSERT #t VALUES (1)":                                                  {named: "#t", written: "#t", scratch: true, fills: true},
		"DROP TABLE IF EXISTS #t, stock":                                        {named: "#t stock", written: "#t stock"},
		"CREATE TABLE ##t (n int)":                                              {named: "##t", written: "##t", scratch: true},
		"DECLARE c CURSOR FOR SELECT n FROM stock FOR UPDATE OF n":              {named: "of stock", scratch: true},
		"UPDATE #t SET a = 1 FROM orders AS #t":                                 {named: "orders", written: "orders", fills: true},
		"UPDATE ##t SET a = 1 FROM orders ##t":                                  {named: "orders", written: "orders", fills: true},
		"WITH #c AS (SELECT n FROM stock) DELETE #c":                            {named: "stock", written: "stock", fills: true},
		"UPDATE stock SET n = 1 FROM stock stock":                               {named: "stock", written: "stock"},
		"UPDATE o SET n = 1 SELECT 1 FROM stock o":                              {named: "o stock", written: "o stock"},
		"INSERT o SELECT n FROM stock o":                                        {named: "o stock", written: "o"},
		"DELETE FROM o OUTPUT deleted.n AS o":                                   {named: "o", written: "o"},
		"DELETE @t OUTPUT deleted.n INTO #t":                                    {named: "#t", written: "#t", scratch: true, fills: true},
		"DROP TABLE dbo.a, dbo.b":                                               {named: "a b", written: "a b"},
		"DROP INDEX i ON #t":                                                    {named: "#t", written: "#t", scratch: true},
		"MERGE a USING b ON 1 = 1 WHEN NOT MATCHED THEN INSERT VALUES (1);":     {named: "a b", written: "a"},
		"SELECT n AS value FOR XML PATH":                                        {scratch: true},
		"UPDATE STATISTICS stock":                                               {},
		"EXEC @p @h OUTPUT":                                                     {opaque: true},
		"INSERT":                                                                {opaque: true},
		"SELECT 'unterminated":                                                  {opaque: true},
	} {
		a := ReadAccess(toUTF16(text))
		if sortedNames(a.Named) != want.named || sortedNames(a.Written) != want.written || a.Opaque != want.opaque || a.OnlyScratch != want.scratch || a.FillsOlder != want.fills {
			t.Errorf("%s: got %+v, want %+v", text, a, want)
		}
	}
}

func TestShapeIgnoresOnlyValuesAndSpelling(t *testing.T) {
	shape := func(text string) uint64 { return ReadAccess(toUTF16(text)).Shape }
	debit := shape("UPDATE a SET n = n - 10 WHERE id = 'x'")
	if debit != shape("update A set n=n-7 /* again */ where id = NULL") || debit == shape("UPDATE a SET n = n + 10 WHERE id = 'x'") {
		t.Error("shapes must differ in operators, and not in values or spelling")
	}
}

func TestReadControl(t *testing.T) {
	for text, want := range map[string]struct {
		begins, commits, ends bool
		rest                  string
	}{
		"SELECT 1": {rest: "SELECT 1"},
		"COMMIT":   {commits: true, ends: true, rest: "PRINT 0 "},
		"DELETE t IF @@TRANCOUNT > 0 COMMIT TRAN;": {commits: true, ends: true, rest: "DELETE t IF @@TRANCOUNT > 0 PRINT 0 ;"},
		"DELETE t IF @@ERROR = 0 COMMIT":           {commits: true, rest: "DELETE t IF @@ERROR = 0 PRINT 0 "},
		"BEGIN TRAN a SELECT 1 COMMIT TRAN a":      {begins: true, ends: true, rest: "PRINT 0  SELECT 1 PRINT 0 "},
		"IF @@TRANCOUNT = 0 BEGIN TRAN; COMMIT":    {begins: true, commits: true, rest: "IF @@TRANCOUNT = 0 PRINT 0 ; PRINT 0 "},
		"COMMIT WORK BEGIN TRANSACTION":            {begins: true, commits: true, rest: "PRINT 0  PRINT 0 "},
	} {
		c := ReadControl(toUTF16(text))
		if rest := tds.DecodeUTF16(c.Rest); c.Begins != want.begins || c.Commits != want.commits || c.EndsWithCommit != want.ends || rest != want.rest {
			t.Errorf("%s: got %t, %t, %t, %q, want %+v", text, c.Begins, c.Commits, c.EndsWithCommit, rest, want)
		}
	}
}

func FuzzReadAccess(f *testing.F) {
	for _, text := range []string{";", "EXEC @r =", "DROP TABLE a,", "CREATE INDEX", "BEGIN TRAN COMMIT", "INSERT INTO a.", "NEXT"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if a := ReadAccess(toUTF16(text)); a.OnlyScratch && a.Opaque {
			t.Errorf("%q is opaque, and yet writes only scratch tables", text)
		}
		if c := ReadControl(toUTF16(text)); len(c.Rest)%2 != 0 {
			t.Errorf("the rest of %q is not UTF-16", text)
		}
	})
}
