package statement

import (
	"encoding/binary"
	"math/rand/v2"
	"strings"
	"testing"

	"sluice.internal/sluice.git/tds"
)

// nvarchar appends a parameter of type nvarchar.
func nvarchar(dst []byte, name, value string) []byte {
	dst = tds.ParamHeader{Name: name, Type: tds.TypeInfo{ID: tds.TypeNVarChar, Size: 8000}}.Append(dst)
	v := u16(value)
	return append(binary.LittleEndian.AppendUint16(dst, uint16(len(v))), v...)
}

// nvarcharMax appends a parameter of type nvarchar(max) in chunks.
func nvarcharMax(dst []byte, name, value string, chunk int) []byte {
	dst = tds.ParamHeader{Name: name, Type: tds.TypeInfo{ID: tds.TypeNVarChar, Size: tds.Max}}.Append(dst)
	v := u16(value)
	dst = binary.LittleEndian.AppendUint64(dst, uint64(len(v)))
	for len(v) > 0 {
		n := min(chunk, len(v))
		dst = append(binary.LittleEndian.AppendUint32(dst, uint32(n)), v[:n]...)
		v = v[n:]
	}
	return binary.LittleEndian.AppendUint32(dst, 0)
}

func intParam(dst []byte, name string, n int32) []byte {
	dst = tds.ParamHeader{Name: name, Type: tds.TypeInfo{ID: tds.TypeIntN, Size: 4}}.Append(dst)
	return binary.LittleEndian.AppendUint32(append(dst, 4), uint32(n))
}

func executeSQL(text, params string, args ...int32) []byte {
	b := tds.RPCHeader{ProcID: tds.ProcExecuteSQL}.Append(nil)
	b = nvarchar(nvarchar(b, "", text), "", params)
	for _, n := range args {
		b = intParam(b, "@p1", n)
	}
	return b
}

func withParam(text string) []byte {
	b := tds.RPCHeader{ProcID: tds.ProcExecuteSQL}.Append(nil)
	return intParam(nvarchar(nvarchar(b, "", text), "", "@id int"), "@id", 42)
}

func byName(name string) []byte { return tds.RPCHeader{Name: name}.Append(nil) }

func rpcBodies() []struct {
	name string
	body []byte
	want string
} {
	proc := func(id tds.ProcID) []byte { return tds.RPCHeader{ProcID: id}.Append(nil) }
	sep := func(a, b []byte) []byte { return append(append(append([]byte(nil), a...), tds.RPCBatchFlag), b...) }
	lock := func(owner string) []byte {
		b := nvarchar(byName("sp_getapplock"), "@Resource", "r")
		return nvarchar(nvarchar(b, "@LockMode", "Exclusive"), "@LockOwner", owner)
	}
	long := "SELECT '" + strings.Repeat("x", 40_000) + "' SET CONTEXT_INFO 0x05"
	return []struct {
		name string
		body []byte
		want string
	}{
		{"executesql", executeSQL("SELECT @p1 SET NOCOUNT ON", "@p1 int", 1), ""},
		{"executesql context", executeSQL("SET CONTEXT_INFO 0x01", ""), "SET CONTEXT_INFO 0x01"},
		{"executesql by name", nvarchar(byName("sp_executesql"), "@statement", "BEGIN TRAN"), "Begins"},
		{"executesql max", nvarcharMax(proc(tds.ProcExecuteSQL), "", long, 1001), "SET CONTEXT_INFO 0x05"},
		{"two", sep(executeSQL("SELECT 1", ""), executeSQL("DECLARE c CURSOR FOR SELECT @@IDENTITY", "")), "cursor c"},
		{"user procedure", intParam(byName("[db].dbo.[my proc]"), "@a", 5), "Identity | Writes | Unseen"},
		{"lock of the session", lock("Session"), "app_lock r"},
		{"lock of the transaction", lock("Transaction"), ""},
		{"lock by default", nvarchar(byName("sys.sp_getapplock"), "@Resource", "r"), ""},
		{"locked and released", sep(lock("Session"), nvarchar(nvarchar(byName("sp_releaseapplock"), "@Resource", "r"), "@LockOwner", "Session")), ""},
		{"context", intParam(nvarchar(byName("sp_set_session_context"), "@key", "tenant"), "@value", 7), "EXEC sys.sp_set_session_context N'tenant', 7"},
		{"context text", nvarchar(nvarcharMax(byName("sp_set_session_context"), "", "k", 1), "", "it's"), "DECLARE @v0 nvarchar(4000) = N'it''s' EXEC sys.sp_set_session_context N'k', @v0"},
		{"context text of no maximum length", nvarcharMax(nvarchar(byName("sp_set_session_context"), "", "k"), "", "it's", 3), "session_context k"},
		{"context read only", intParam(intParam(nvarchar(byName("sp_set_session_context"), "@key", "k"), "@value", 7), "@read_only", 1), "EXEC sys.sp_set_session_context N'k', 7, @read_only = 1"},
		{"context by parameter", withParam("EXEC sp_set_session_context @key=N'Tenant', @value=@id; SELECT 1"), "EXEC sys.sp_set_session_context N'Tenant', 42"},
		{"context by a variable of its own", withParam("SELECT @id = 5; EXEC sp_set_session_context @key=N'Tenant', @value=@id"), "session_context Tenant"},
		{"context by another parameter", withParam("EXEC sp_set_session_context @key=N'Tenant', @value=@other"), "session_context Tenant"},
		{"context by parameter, set again", withParam("EXEC sp_set_session_context N'k', @id EXEC sp_set_session_context N'k', 7"), "EXEC sys.sp_set_session_context N'k', 7"},
		{"context by parameter, or not", withParam("IF 1=1 EXEC sp_set_session_context N'k', @id"), "session_context k"},
		{"context info by int", withParam("SET CONTEXT_INFO @id"), "unknown CONTEXT_INFO"},
		{"prepare", nvarchar(nvarchar(intParam(proc(tds.ProcPrepare), "", 0), "", ""), "", "SET CONTEXT_INFO 0x01"), "Handles"},
		{"prepexec", nvarchar(nvarchar(intParam(proc(tds.ProcPrepExec), "", 0), "", ""), "", "SET CONTEXT_INFO 0x01"), "SET CONTEXT_INFO 0x01 | Handles"},
		{"execute", intParam(proc(tds.ProcExecute), "", 1), "Handles"},
		{"unprepare", intParam(proc(tds.ProcUnprepare), "", 1), "Handles"},
		{"cursor open", nvarchar(intParam(proc(tds.ProcCursorOpen), "", 0), "", "SELECT 1"), "cursor API cursor | OpensCursor"},
		{"cursor close", intParam(proc(tds.ProcCursorClose), "", 180150003), ""},
		{"reset", byName("sp_reset_connection"), "Resets"},
		{"app role", nvarchar(byName("sp_setapprole"), "", "r"), "app_role"},
		{"xml", byName("sp_xml_preparedocument"), "xml_document"},
		{"another server", byName("srv.db.dbo.sp_who"), "Identity | Writes | Unseen"},
		{"a name of too many parts", byName("a.srv.db.dbo.sp_who"), "Identity | Writes | Unseen"},
	}
}

func TestRPC(t *testing.T) {
	for _, tc := range rpcBodies() {
		v := Judge{}.RPC(tc.body, true, Settings{})
		if got := formatVerdict(&v, ^Effects(0)); got != tc.want {
			t.Errorf("%s: got %q, want %q", tc.name, got, tc.want)
		}
	}
}

// An RPC body gets the same analysis whether it is streamed or passed in one piece.
func TestRPCInParts(t *testing.T) {
	rnd := rand.New(rand.NewPCG(1, 2))
	sc := Judge{}.NewScan(RPCBody, Settings{})
	for _, tc := range rpcBodies() {
		for _, size := range []int{1, 7, 100, 1 << 20} {
			sc.Restart(RPCBody, Settings{})
			for b := tc.body; len(b) > 0; {
				n := min(len(b), 1+rnd.IntN(size))
				sc.Add(b[:n])
				b = b[n:]
			}
			v := sc.End()
			if got := formatVerdict(&v, ^Effects(0)); got != tc.want {
				t.Errorf("%s in parts of %d: got %q, want %q", tc.name, size, got, tc.want)
			}
		}
	}
}

// A truncated request pins, unless nothing could follow the point of truncation.
func TestRPCCut(t *testing.T) {
	for _, tc := range rpcBodies() {
		for cut := range min(len(tc.body), 200) {
			v := Judge{}.RPC(tc.body[:cut], false, Settings{})
			if v.Effects&Cut == 0 || !v.Pins() {
				t.Fatalf("%s cut after %d bytes does not pin", tc.name, cut)
			}
		}
	}
}

// From TDS 7.2 on, the byte that separated calls in TDS 7.1 is instead the length prefix of a
// 128-character parameter name.
func TestLongestNameOfAParameter(t *testing.T) {
	name := "@" + strings.Repeat("n", 127)
	body := intParam(nvarchar(nvarchar(tds.RPCHeader{ProcID: tds.ProcExecuteSQL}.Append(nil), "", "SELECT 1"), "", name+" int"), name, 5)
	body = append(append(body, tds.RPCBatchFlag), executeSQL("SET CONTEXT_INFO 0x05", "")...)
	checkVerdict(t, "7.4", Judge{Version: tds.V74}.RPC(body, true, Settings{}), "SET CONTEXT_INFO 0x05")

	both := append(append(executeSQL("SELECT 1", ""), tds.RPCBatchFlag71), executeSQL("SET CONTEXT_INFO 0x05", "")...)
	checkVerdict(t, "7.1", Judge{Version: tds.V71}.RPC(both, true, Settings{}), "SET CONTEXT_INFO 0x05")
}

// Servers ignore case in procedure names, so the analysis does too.
func TestProceduresInAnyCase(t *testing.T) {
	const text, want = "EXEC sp_set_session_context N'k', 7", "EXEC sys.sp_set_session_context N'k', 7"
	checkVerdict(t, "sp_execute", analyzeExecute(nil, u16(text), intParam(byName("SP_Execute"), "", 5)), want)
	checkVerdict(t, "sp_executesql", Judge{}.RPC(nvarchar(byName("sys.SP_EXECUTESQL"), "", text), true, Settings{}), want)
	checkVerdict(t, "sp_prepexec", Judge{}.RPC(nvarchar(nvarchar(intParam(byName("[Sp_PrepExec]"), "", 0), "", ""), "", text), true, Settings{}), want)
}
