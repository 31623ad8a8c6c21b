package statement

import (
	"encoding/binary"
	"slices"
	"testing"

	"sluice.internal/sluice.git/tds"
)

// value appends a parameter of a type whose values have a one-byte length prefix.
func value(dst []byte, name string, typ tds.TypeID, b ...byte) []byte {
	dst = tds.ParamHeader{Name: name, Type: tds.TypeInfo{ID: typ, Size: len(b)}}.Append(dst)
	return append(append(dst, byte(len(b))), b...)
}

// prepared supplies the statements that calls of sp_execute run.
type prepared func(i int) *PreparedText

func (f prepared) Runs(i int) *PreparedText { return f(i) }

// analyzeExecute analyzes a call of sp_execute that runs a text.
func analyzeExecute(params, text, body []byte) Verdict {
	p := &PreparedText{Params: params, Text: text}
	return Judge{Prepared: prepared(func(int) *PreparedText { return p })}.RPC(body, true, Settings{})
}

func checkVerdict(t *testing.T, what string, v Verdict, want string) {
	t.Helper()
	if got := formatVerdict(&v, 0); got != want {
		t.Errorf("%s: got %q, want %q", what, got, want)
	}
}

// A session-owned lock is recognized wherever the owner argument appears.
func TestLockOwnerAnywhere(t *testing.T) {
	params := [][2]string{{"@Resource", "r"}, {"@LockMode", "Exclusive"}, {"@LockOwner", "Session"}, {"@LockTimeout", "0"}, {"@DbPrincipal", "public"}}
	call := byName("sp_getapplock")
	for _, p := range params {
		call = nvarchar(call, "", p[1])
	}
	checkVerdict(t, "by place", Judge{}.RPC(call, true, Settings{}), "app_lock r")
	var order func(done, left [][2]string)
	order = func(done, left [][2]string) {
		if len(left) == 0 {
			call, text := byName("sys.sp_getapplock"), "EXEC @s = sp_getapplock "
			for i, p := range done {
				if call = nvarchar(call, p[0], p[1]); i > 0 {
					text += ", "
				}
				text += p[0] + " = N'" + p[1] + "'"
			}
			checkVerdict(t, text, Judge{}.RPC(call, true, Settings{}), "app_lock r")
			checkVerdict(t, text, batch(text), "app_lock r")
			return
		}
		for i := range left {
			order(append(slices.Clone(done), left[i]), slices.Delete(slices.Clone(left), i, i+1))
		}
	}
	order(nil, params)

	byDefault := tds.ParamHeader{Name: "@LockOwner", Status: tds.ParamDefault, Type: tds.TypeInfo{ID: tds.TypeNVarChar, Size: 64}}.
		Append(nvarchar(nvarchar(byName("sp_getapplock"), "@Resource", "r"), "@LockMode", "Shared"))
	checkVerdict(t, "the default", Judge{}.RPC(append(byDefault, 0xFF, 0xFF), true, Settings{}), "")
	checkVerdict(t, "DEFAULT", batch("EXEC sp_getapplock 'r', 'Shared', DEFAULT, 0"), "")
}

// Session context is restored with the type of its value.
func TestSessionContextKeepsItsType(t *testing.T) {
	for _, tt := range []struct {
		declared string
		typ      tds.TypeID
		b        []byte
		want     string
	}{
		{"bigint", tds.TypeIntN, []byte{5, 0, 0, 0, 1, 0, 0, 0}, "DECLARE @v0 bigint = 4294967301 EXEC sys.sp_set_session_context N'k', @v0"},
		{"int", tds.TypeIntN, []byte{0xFE, 0xFF, 0xFF, 0xFF}, "DECLARE @v0 int = -2 EXEC sys.sp_set_session_context N'k', @v0"},
		{"int", tds.TypeIntN, []byte{7, 0, 0, 0}, "EXEC sys.sp_set_session_context N'k', 7"},
		{"smallint", tds.TypeIntN, []byte{7, 0}, "DECLARE @v0 smallint = 7 EXEC sys.sp_set_session_context N'k', @v0"},
		{"tinyint", tds.TypeIntN, []byte{255}, "DECLARE @v0 tinyint = 255 EXEC sys.sp_set_session_context N'k', @v0"},
		{"bit", tds.TypeBitN, []byte{1}, "DECLARE @v0 bit = 1 EXEC sys.sp_set_session_context N'k', @v0"},
		{
			"uniqueidentifier", tds.TypeGUID,
			[]byte{0x33, 0x22, 0x11, 0, 0x55, 0x44, 0x77, 0x66, 0x88, 0x99, 0xAA, 0xBB, 0xCC, 0xDD, 0xEE, 0xFF},
			"DECLARE @v0 uniqueidentifier = '00112233-4455-6677-8899-AABBCCDDEEFF' EXEC sys.sp_set_session_context N'k', @v0",
		},
		{"float", tds.TypeFltN, []byte{0x9A, 0x99, 0x99, 0x99, 0x99, 0x99, 0xB9, 0x3F}, "DECLARE @v0 float = 1.0000000000000001e-01 EXEC sys.sp_set_session_context N'k', @v0"},
		{"real", tds.TypeFltN, []byte{0, 0, 0x20, 0xC0}, "DECLARE @v0 real = -2.5000000000000000e+00 EXEC sys.sp_set_session_context N'k', @v0"},
		{"money", tds.TypeMoneyN, []byte{0xFF, 0xFF, 0xFF, 0xFF, 0xFF, 0xFF, 0xFF, 0xFF}, "DECLARE @v0 money = -0.0001 EXEC sys.sp_set_session_context N'k', @v0"},
		{"smallmoney", tds.TypeMoneyN, []byte{0x39, 0x30, 0, 0}, "DECLARE @v0 smallmoney = 1.2345 EXEC sys.sp_set_session_context N'k', @v0"},
		{"datetime", tds.TypeDateTimN, []byte{1, 0, 0, 0, 0x2B, 1, 0, 0}, "DECLARE @v0 datetime = '1900-01-02T00:00:00.997' EXEC sys.sp_set_session_context N'k', @v0"},
		{"smalldatetime", tds.TypeDateTimN, []byte{31, 0, 61, 0}, "DECLARE @v0 smalldatetime = '1900-02-01T01:01:00' EXEC sys.sp_set_session_context N'k', @v0"},
		{"date", tds.TypeDateN, []byte{0x7F, 0x4A, 0x0B}, "DECLARE @v0 date = '2026-12-18' EXEC sys.sp_set_session_context N'k', @v0"},
		{"float", tds.TypeFltN, []byte{0, 0, 0, 0, 0, 0, 0xF0, 0x7F}, "session_context k"}, // positive infinity
	} {
		const text = "EXEC sp_set_session_context N'k', @t"
		checkVerdict(t, tt.declared+" of the procedure", Judge{}.RPC(value(nvarchar(byName("sp_set_session_context"), "@key", "k"), "@value", tt.typ, tt.b...), true, Settings{}), tt.want)
		head := nvarchar(nvarchar(tds.RPCHeader{ProcID: tds.ProcExecuteSQL}.Append(nil), "", text), "", "@a decimal(5, 2), @t "+tt.declared)
		checkVerdict(t, tt.declared+" by name", Judge{}.RPC(value(slices.Clone(head), "@t", tt.typ, tt.b...), true, Settings{}), tt.want)
		checkVerdict(t, tt.declared+" by place", Judge{}.RPC(value(value(slices.Clone(head), "", tds.TypeIntN, 1), "", tt.typ, tt.b...), true, Settings{}), tt.want)
		head = nvarchar(nvarchar(intParam(tds.RPCHeader{ProcID: tds.ProcPrepExec}.Append(nil), "", 0), "", "@t "+tt.declared), "", text)
		checkVerdict(t, tt.declared+" prepared", Judge{}.RPC(value(head, "", tt.typ, tt.b...), true, Settings{}), tt.want)
		run := value(intParam(tds.RPCHeader{Name: "sp_execute"}.Append(nil), "", 5), "", tt.typ, tt.b...)
		checkVerdict(t, tt.declared+" executed", analyzeExecute(u16("@t "+tt.declared), u16(text), run), tt.want)
	}
	variant := tds.ParamHeader{Name: "@value", Type: tds.TypeInfo{ID: tds.TypeVariant, Size: 8009}}.Append(nvarchar(byName("sp_set_session_context"), "@key", "k"))
	variant = append(binary.LittleEndian.AppendUint32(variant, 6), byte(tds.TypeInt4), 0, 9, 0, 0, 0)
	checkVerdict(t, "a variant", Judge{}.RPC(variant, true, Settings{}), "EXEC sys.sp_set_session_context N'k', 9")

	for _, tt := range []struct {
		typ  tds.TypeInfo
		b    []byte
		want string
	}{
		{tds.TypeInfo{ID: tds.TypeDecimalN, Size: 5, Precision: 5, Scale: 2}, []byte{0, 7, 0, 0, 0}, "decimal(5,2) = -0.07"},
		{tds.TypeInfo{ID: tds.TypeNumericN, Size: 17, Precision: 38}, append([]byte{1}, slices.Repeat([]byte{0xFF}, 8)...), "numeric(38,0) = 18446744073709551615"},
		{tds.TypeInfo{ID: tds.TypeTimeN, Scale: 7}, []byte{1, 0, 0, 0, 0}, "time(7) = '00:00:00.0000001'"},
		{tds.TypeInfo{ID: tds.TypeTimeN}, []byte{0x7F, 0x51, 1}, "time(0) = '23:59:59'"},
		{tds.TypeInfo{ID: tds.TypeDateTime2N, Scale: 3}, []byte{0xE8, 3, 0, 0, 0, 0, 0}, "datetime2(3) = '0001-01-01T00:00:01.000'"},
		{tds.TypeInfo{ID: tds.TypeDateTimeOffset, Scale: 0}, []byte{0, 0, 0, 1, 0, 0, 0xE2, 0xFF}, "datetimeoffset(0) = '0001-01-01T23:30:00-00:30'"},
	} {
		b := tds.ParamHeader{Name: "@value", Type: tt.typ}.Append(nvarchar(byName("sp_set_session_context"), "@key", "k"))
		b = append(append(b, byte(len(tt.b))), tt.b...)
		checkVerdict(t, tt.want, Judge{}.RPC(b, true, Settings{}), "DECLARE @v0 "+tt.want+" EXEC sys.sp_set_session_context N'k', @v0")
	}
	for text, want := range map[string]string{"1.50": "1.50", "-2e3": "-2e3", "NULL": ""} {
		if want != "" {
			want = "EXEC sys.sp_set_session_context N'k', " + want
		}
		checkVerdict(t, text, batch("EXEC sp_set_session_context 'k', "+text), want)
	}

	waits := nvarchar(nvarchar(tds.RPCHeader{ProcID: tds.ProcExecuteSQL}.Append(nil), "", "EXEC sp_set_session_context N'a', @P1"), "", "@P1 int")
	next := intParam(nvarchar(tds.RPCHeader{Name: "sp_set_session_context"}.Append(append(intParam(waits, "", 1), tds.RPCBatchFlag)), "", "b"), "", 2)
	checkVerdict(t, "two calls", Judge{}.RPC(next, true, Settings{}), "EXEC sys.sp_set_session_context N'a', 1; EXEC sys.sp_set_session_context N'b', 2")

	both := nvarchar(nvarchar(tds.RPCHeader{ProcID: tds.ProcExecuteSQL}.Append(nil), "", "EXEC sp_set_session_context @P1, @P2"), "", "@P1 nvarchar(9),@P2 nvarchar(9)")
	checkVerdict(t, "key and value", Judge{}.RPC(nvarchar(nvarchar(both, "", "Tenant"), "", "a"), true, Settings{}), "DECLARE @v0 nvarchar(9) = N'a' EXEC sys.sp_set_session_context N'Tenant', @v0")
}

// The first value after a handle is not a parameter declaration, even if it is text.
func TestExecutedWithText(t *testing.T) {
	text := u16("EXEC sp_set_session_context N'k', @t")
	run := intParam(tds.RPCHeader{ProcID: tds.ProcExecute}.Append(nil), "", 5)
	const want = "DECLARE @v0 nvarchar(9) = N'it''s' EXEC sys.sp_set_session_context N'k', @v0"
	checkVerdict(t, "nvarchar", analyzeExecute(u16("@t nvarchar(9)"), text, nvarchar(slices.Clone(run), "", "it's")), want)
	checkVerdict(t, "nvarchar(max)", analyzeExecute(u16("@t nvarchar(9)"), text, nvarcharMax(slices.Clone(run), "", "it's", 3)), want)
	checkVerdict(t, "nvarchar(max) in one chunk", analyzeExecute(u16("@t nvarchar(9)"), text, nvarcharMax(slices.Clone(run), "", "it's", 99)), want)
}

// Each call of a request is analyzed according to the statement that it runs.
func TestSeveralCallsOfPreparedStatements(t *testing.T) {
	texts := map[int][2]string{
		1: {"@t int", "EXEC sp_set_session_context N'tenant', @t"},
		2: {"", "CREATE TABLE ##g (a int)"},
		3: {"@t int", "EXEC sp_set_session_context N'user', @t"},
	}
	runs := prepared(func(i int) *PreparedText {
		if s, ok := texts[i]; ok {
			return &PreparedText{Params: u16(s[0]), Text: u16(s[1])}
		}
		return nil
	})
	run := func(b []byte, values ...int32) []byte {
		if b != nil {
			b = append(b, tds.RPCBatchFlag)
		}
		b = intParam(tds.RPCHeader{ProcID: tds.ProcExecute}.Append(b), "", 5)
		for _, v := range values {
			b = intParam(b, "", v)
		}
		return b
	}
	b := run(run(run(nil), 7), 8)
	checkVerdict(t, "unknown, context, table", Judge{Prepared: runs}.RPC(b, true, Settings{}), "EXEC sys.sp_set_session_context N'tenant', 7 | global_temp ##g")
	checkVerdict(t, "context twice", Judge{Prepared: runs}.RPC(run(b, 9), true, Settings{}), "EXEC sys.sp_set_session_context N'tenant', 7; EXEC sys.sp_set_session_context N'user', 9 | global_temp ##g")
}

// A procedure that ODBC calls as {call p(?)} is analyzed with the call's parameter values.
func TestODBCCallsOfSystemProcedures(t *testing.T) {
	prepExecRPC := func(text string) []byte {
		b := intParam(tds.RPCHeader{ProcID: tds.ProcPrepExecRPC}.Append(nil), "", 0)
		b = tds.ParamHeader{Type: tds.TypeInfo{ID: tds.TypeNText, Size: 2 * len(text)}}.Append(b)
		return append(binary.LittleEndian.AppendUint32(b, uint32(2*len(text))), u16(text)...)
	}
	values := func(b []byte, values ...string) []byte {
		for _, v := range values {
			b = nvarchar(b, "", v)
		}
		return b
	}
	run := func(b []byte) []byte { return intParam(tds.RPCHeader{ProcID: tds.ProcExecute}.Append(b), "", 7) }
	const lock, context = "{?=call sp_getapplock(?, ?, ?)}", "{call sys.sp_set_session_context(?, ?)}"
	checkVerdict(t, "a lock of the session", Judge{}.RPC(values(prepExecRPC(lock), "r", "Exclusive", "Session"), true, Settings{}), "app_lock r")
	checkVerdict(t, "a lock of the transaction", Judge{}.RPC(values(prepExecRPC(lock), "r", "Exclusive", "Transaction"), true, Settings{}), "")
	checkVerdict(t, "a lock, again", analyzeExecute(nil, u16(lock), values(run(nil), "r", "Exclusive", "Session")), "app_lock r")
	checkVerdict(t, "context", Judge{}.RPC(values(prepExecRPC(context), "k", "v"), true, Settings{}), "DECLARE @v0 nvarchar(4000) = N'v' EXEC sys.sp_set_session_context N'k', @v0")
	checkVerdict(t, "context, again", analyzeExecute(nil, u16(context), values(run(nil), "k", "w")), "DECLARE @v0 nvarchar(4000) = N'w' EXEC sys.sp_set_session_context N'k', @v0")
	checkVerdict(t, "a literal among them", Judge{}.RPC(values(prepExecRPC("{call sp_getapplock(?, 'Shared', ?)}"), "r", "Session"), true, Settings{}), "app_lock")
	checkVerdict(t, "a name alone", Judge{}.RPC(values(prepExecRPC("sys.sp_getapplock"), "r", "Exclusive", "Session"), true, Settings{}), "app_lock r")
	for _, text := range []string{"{call dbo.p(?)}", "dbo.p"} {
		v := Judge{}.RPC(values(prepExecRPC(text), "x"), true, Settings{})
		if v.Pins() || v.Effects&Unseen == 0 {
			t.Errorf("%s, a procedure of a user: %s", text, formatVerdict(&v, ^Effects(0)))
		}
	}
	var st State
	v := Judge{}.RPC(values(prepExecRPC(lock), "r", "Exclusive", "Session"), true, Settings{})
	st.Apply(&v, Outcome{})
	v = Judge{}.RPC(values(prepExecRPC("{call sp_releaseapplock(?, ?)}"), "r", "Session"), true, Settings{})
	st.Apply(&v, Outcome{})
	if st.Pinned() {
		t.Errorf("released: %s", pinsOf(&st))
	}
}

// A cursor may be prepared from any text. A text that is not a query runs without a cursor.
func TestPreparedCursorRunsItsText(t *testing.T) {
	run := intParam(intParam(tds.RPCHeader{ProcID: tds.ProcCursorExecute}.Append(nil), "", 5), "", 0)
	const cursor = "cursor API cursor"
	checkVerdict(t, "a query", analyzeExecute(nil, u16("SELECT 1"), run), cursor)
	checkVerdict(t, "a lock", analyzeExecute(nil, u16("EXEC sp_getapplock 'r', 'Exclusive', 'Session'"), run), "app_lock r | "+cursor)
	checkVerdict(t, "not known", Judge{}.RPC(run, true, Settings{}), cursor)
}
