package statement

import (
	"slices"
	"testing"
)

func TestInsertTargets(t *testing.T) {
	basket, lines := tableBit(toUTF16("basket")), tableBit(toUTF16("lines"))
	for sql, want := range map[string]TableBits{
		"INSERT basket (item) VALUES ('x')":                    basket,
		"insert into shop..[BASKET] select n from lines":       basket,
		"INSERT dbo.basket DEFAULT VALUES INSERT lines SELECT": basket | lines,
		"INSERT basket VALUES (t.a) UPDATE TOP (1) lines":      basket,
		"INSERT basket DELETE lines MERGE ..basket":            basket,
		"INSERT BULK basket":                                   basket,
		"DELETE t OUTPUT deleted.n INTO lines (n)":             lines,
		"UPDATE basket SET item = 'INSERT lines'":              0,
		"INSERT TOP (1) basket SELECT 1":                       AnyTables,
		"EXEC ('INSERT basket DEFAULT VALUES')":                AnyTables,
	} {
		if got := InsertTargets(toUTF16(sql)); got != want {
			t.Errorf("%s: %x, want %x", sql, got, want)
		}
	}
}

func TestSPIDComparison(t *testing.T) {
	for sql, onlyOwner := range map[string]bool{
		"SELECT item FROM basket b WHERE b.owner = @@SPID":                 true,
		"DECLARE @s int = @@SPID SELECT item FROM basket WHERE owner = @s": false,
	} {
		var c SPIDComparison
		c.Add(toUTF16(sql), tableBit(toUTF16("basket")))
		if !slices.Contains(c.Tables, "basket") || !slices.Contains(c.Columns, "owner") || slices.Contains(c.Columns, "item") == onlyOwner {
			t.Errorf("%s: %+v", sql, c)
		}
	}
}

func TestPinsForSPID(t *testing.T) {
	for definition, want := range map[string]bool{
		"CREATE PROC p AS INSERT t VALUES (1) IF @@ERROR <> 0 INSERT log VALUES (@@SPID)": true,
		"CREATE PROC p AS SELECT @@SPID":                                  true,
		"CREATE PROC p AS EXEC ('DELETE t WHERE s = @@SPID')":             true,
		"CREATE TRIGGER g ON t AFTER INSERT AS DELETE w WHERE s = @@spid": true,
		"(@@spid)": true,
		"CREATE PROC p AS BEGIN TRY SELECT 1 END TRY BEGIN CATCH INSERT log VALUES (@@SPID) END CATCH": false,
		"CREATE PROC p AS SELECT hostname FROM sysprocesses WHERE spid = @@SPID":                       false,
		"CREATE PROC p AS SELECT 1 -- @@SPID":                                                          false,
	} {
		if got := PinsForSPID(definition); got != want {
			t.Errorf("%s: %t", definition, got)
		}
	}
}
