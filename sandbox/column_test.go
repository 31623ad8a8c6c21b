package sandbox

import (
	"testing"

	"sluice.internal/sluice.git/tds"
)

// Drivers read a NOT NULL column by its fixed-length type. Variable-length types are
// for nullable columns.
func TestColumnsWithoutNullsHaveFixedTypes(t *testing.T) {
	s, err := Start(Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	c := connect(t, s, tds.Login7{})
	c.batch("CREATE TABLE #t (b bit NOT NULL, s smallint NOT NULL, i int NOT NULL, l bigint NOT NULL, f float NOT NULL, m money NOT NULL, d datetime NOT NULL, n int NULL)")
	c.sendBatch("SELECT *, 1, i + 1 FROM #t", 0)
	payload := c.recv().Payload
	cols, _, err := tds.DecodeColMetadata(payload[1:], c.version)
	if err != nil {
		t.Fatal(err)
	}
	want := []tds.TypeID{tds.TypeBit, tds.TypeInt2, tds.TypeInt4, tds.TypeInt8, tds.TypeFlt8, tds.TypeMoney, tds.TypeDateTime, tds.TypeIntN, tds.TypeInt4, tds.TypeIntN}
	if len(cols) != len(want) {
		t.Fatalf("%d columns", len(cols))
	}
	for i, col := range cols {
		if fixed := col.Flags&tds.ColNullable == 0; col.Type.ID != want[i] || fixed != (want[i] != tds.TypeIntN) {
			t.Errorf("column %d: type 0x%02x, flags 0x%04x, want type 0x%02x", i, byte(col.Type.ID), col.Flags, byte(want[i]))
		}
	}
}
