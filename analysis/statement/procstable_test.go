package statement

import (
	"strings"
	"testing"

	"sluice.internal/sluice.git/analysis/readonly"
)

func TestEveryListedProcedureIsFound(t *testing.T) {
	for _, row := range procedureTable {
		for name := range strings.FieldsSeq(row.names) {
			if procedureNamed(name) != row.effect || traitsOf(name, nil).onlyReads != row.onlyReads {
				t.Errorf("%s does not have the columns of its row", name)
			}
		}
	}
}

func TestCatalogProcedures(t *testing.T) {
	type result struct{ pins, onlyReads bool }
	for want, names := range map[result]string{
		{false, true}: `[app]..sp_tables_rowset;2 sp_columns_rowset;2 [sys].sp_tableswc SP_TABLES_INFO_ROWSET_64;2
			sys.sp_tables_info_100_rowset_64 sp_bcp_dbcmptlevel sp_columns_100`,
		{false, false}: "sp_tables_rowset_rmt sp_tables_ex sys.sp_columns_ex_170 sp_lock",
		{true, false}: `sp_tables_rowset9 sp_tables_rowset_log;2 sp_orders_rowset dbo.sp_tableswc_100 sp_ddopen2 sp_columns_999;2
			remote.app..sp_tables_rowset;2 sp_releaseapplock;2 sp_reset_connection;2 sp_createorphan`,
	} {
		for name := range strings.FieldsSeq(names) {
			j := Judge{Unseen: PinUnseen}
			for _, v := range []Verdict{j.RPC(byName(name), true, Settings{}), j.Batch(u16("EXEC "+name), true, Settings{})} {
				if got := (result{v.Pins(), v.Obstacle() == readonly.None}); got != want {
					t.Errorf("%s: %+v, want %+v", name, got, want)
				}
			}
		}
	}
}

func TestMetadataCursor(t *testing.T) {
	j := Judge{Unseen: PinUnseen}
	for source, want := range map[string]readonly.Obstacle{
		"sp_tables": readonly.None, "[sys].sp_columns_100": readonly.None,
		"sp_tables_ex": readonly.OtherStatement, "s.d.sys.sp_tables": readonly.OtherStatement, "p": readonly.OtherStatement, "": readonly.OtherStatement,
	} {
		v := j.RPC(nvarchar(intParam(byName("[sys].sp_ddopen; 1"), "", 0), "", source), true, Settings{})
		if f, _ := v.Footprint(); v.Obstacle() != want || want == readonly.None && f.Cursors.Opened != 1 || !v.Pins() {
			t.Errorf("%s: obstacle %q, %+v, pins: %t", source, v.Obstacle(), f.Cursors, v.Pins())
		}
	}
	const open = "EXEC sp_ddopen @c OUTPUT, N'sp_tables', 8, 1, 0"
	for text, pins := range map[string]bool{open: true, open + " EXEC sp_cursorclose @c": false} {
		if v := j.Batch(u16(text), true, Settings{}); strings.HasPrefix(formatVerdict(&v, 0), "cursor") != pins {
			t.Errorf("%s: %s", text, formatVerdict(&v, 0))
		}
	}
}
