package usage

import (
	"slices"
	"strings"
	"testing"

	"sluice.internal/sluice.git/tds"
)

func TestDigest(t *testing.T) {
	text := func(s string) []byte {
		h := tds.ParamHeader{Type: tds.TypeInfo{ID: tds.TypeNVarChar, Size: 8000}}.Append(nil)
		b := tds.AppendUTF16(nil, s)
		return append(append(h, byte(len(b)), byte(len(b)>>8)), b...)
	}
	handle := append(tds.ParamHeader{Type: tds.TypeInfo{ID: tds.TypeIntN, Size: 4}}.Append(nil), 0)
	call := func(h tds.RPCHeader, params ...[]byte) []byte {
		return append(h.Append(nil), slices.Concat(params...)...)
	}
	long := "SELECT " + strings.Repeat("column, ", 200)
	for _, tc := range []struct {
		typ  tds.PacketType
		body []byte
		want string
	}{
		{tds.PacketSQLBatch, tds.AppendUTF16(nil, "SELECT 'a'"), "SELECT ?"},
		{tds.PacketRPC, call(tds.RPCHeader{ProcID: tds.ProcExecuteSQL}, text("SELECT 1"), text("@p int")), "SELECT ?"},
		{tds.PacketRPC, call(tds.RPCHeader{ProcID: tds.ProcExecuteSQL}, text(long)[:500]), long[:60]},
		{tds.PacketRPC, call(tds.RPCHeader{ProcID: tds.ProcPrepExec}, handle, text("@p int"), text("SELECT 1")), "SELECT ?"},
		{tds.PacketRPC, call(tds.RPCHeader{Name: "dbo.pay"}, text("hunter2")), "dbo.pay"},
		{tds.PacketRPC, call(tds.RPCHeader{Name: strings.Repeat("é", 500)}), strings.Repeat("é", 60)},
		{tds.PacketRPC, []byte{1}, ""},
		{tds.PacketBulkLoad, []byte("hunter2"), ""},
	} {
		if got := Digest(tc.typ, tc.body, tds.V74); got != tc.want {
			t.Errorf("got %q, want %q", got, tc.want)
		}
	}
}
