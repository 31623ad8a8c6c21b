package statement

import (
	"encoding/binary"
	"errors"
	"testing"

	"sluice.internal/sluice.git/tds"
)

const setK = "EXEC sys.sp_set_session_context N'k', "

func TestLiteralsAreRestoredExactly(t *testing.T) {
	set := func(value string) Verdict { return batch("EXEC sp_set_session_context N'k', " + value) }
	table(t, 0, []row{
		{"N'a  '", setK + "N'a  '"},
		{"'a\\b\\'", setK + "'a\\b\\'"},
		{"N'\uFFFD\U0001F600'", setK + "N'\uFFFD\U0001F600'"},
		{"$5.25", setK + "$5.25"},
		{"-$5", setK + "-$5"},
		{"'ac\\\r\nme'", "session_context k"},
		{"N'ac\\\rme'", "session_context k"},
		{"N'a\x00b'", "session_context k"},
		{"'caf\u00e9'", "session_context k"},
		{"1 EXEC sp_set_session_context N'k ', 2", setK + "1 | session_context k "},
		{"NULL EXEC sp_set_session_context N'te\\\nnant', 2", "session_context"},
	}, set)
}

func TestParametersAreRestoredExactly(t *testing.T) {
	short := func(id tds.TypeID, size int, value []byte) []byte {
		b := tds.ParamHeader{Name: "@p", Type: tds.TypeInfo{ID: id, Size: size}}.Append(nil)
		return append(binary.LittleEndian.AppendUint16(b, uint16(len(value))), value...)
	}
	text := func(s string) []byte { return nvarchar(nil, "@p", s) }
	declared := func(value string) string { return "DECLARE @v0 " + value + " " + setK + "@v0" }
	const readBack = "session_context k"
	for _, c := range []struct {
		typ   string
		param []byte
		want  string
	}{
		{"nvarchar(20)", text("a\\\r\nb'\\\nc"), declared("nvarchar(20) = N'a\\' + N'\r; b''\\' + N'; c'")},
		{"varchar(20)", short(tds.TypeBigVarChar, 20, []byte("\\\\\n\n")), declared("varchar(20) = '\\\\' + '; ; '")},
		{"VARCHAR (20)", text("abc "), declared("varchar(20) = 'abc '")},
		{"sysname", short(tds.TypeBigVarChar, 20, []byte("abc")), declared("nvarchar(128) = N'abc'")},
		{"nchar(3)", text("abc"), declared("nchar(3) = N'abc'")},
		{"binary(2)", short(tds.TypeBigBinary, 2, []byte{1, 0}), declared("binary(2) = 0x0100")},
		{"varbinary(9)", short(tds.TypeBigVarBinary, 9, []byte{1, 0}), declared("varbinary(9) = 0x0100")},
		{"AS int", intParam(nil, "@p", 7), setK + "7"},
		{"varchar(20)", text("caf\u00e9"), readBack},
		{"nvarchar(2)", text("abc"), readBack},
		{"nvarchar", text("abc"), readBack},
		{"nchar(5)", text("abc"), readBack},
		{"nvarchar(9)", short(tds.TypeNChar, 10, u16("abc")), readBack},
		{"binary(4)", short(tds.TypeBigVarBinary, 9, []byte{1}), readBack},
		{"bigint", intParam(nil, "@p", 7), readBack},
		{"uniqueidentifier", text("6F9619FF-8B86-D011-B42D-00C04FC964FF"), readBack},
		{"nvarchar(9)", short(tds.TypeNVarChar, 20, []byte{0x00, 0xDC}), readBack},
	} {
		b := tds.RPCHeader{ProcID: tds.ProcExecuteSQL}.Append(nil)
		b = nvarchar(nvarchar(b, "", "EXEC sp_set_session_context N'k', @p"), "", "@o decimal(5, 2), @p "+c.typ)
		v := Judge{Version: tds.V74}.RPC(append(b, c.param...), true, Settings{})
		if got := formatVerdict(&v, 0); got != c.want {
			t.Errorf("%s %x\n got: %q\nwant: %q", c.typ, c.param, got, c.want)
		}
		carried, err := v.Settings.AppendCarried(nil)
		if again, err2 := ParseCarried(carried); err != nil || err2 != nil || again != v.Settings {
			t.Errorf("%s: not carried: %v, %v", c.typ, err, err2)
		}
	}
}

// A context key is set from a parameter, and then back to its original value. The
// parameter must not be taken for the key's final value.
func TestParameterIsOverwritten(t *testing.T) {
	v := Judge{Version: tds.V74}.RPC(withParam("EXEC sp_set_session_context N'k', @id EXEC sp_set_session_context N'k', NULL"), true, Settings{})
	if got := formatVerdict(&v, 0); got != "" {
		t.Errorf("the key still has a value or a pin: %s", got)
	}
}

func TestNamesThatCannotBeSpelledPin(t *testing.T) {
	for name, pins := range map[string]bool{"a\\\nb": true, "a\x00": true, "a\uFFFD": true, "a\\b ": false, "m\u00fcller": false} {
		var st State
		st.Settle(st.Settings.WithDatabase(name), Outcome{}.Now)
		if sql, ok := Replay(Settings{}, st.Settings, Settings{}); st.Pinned() != pins || ok == pins || ok && sql != "USE ["+name+"]" {
			t.Errorf("%q: pinned %v, replay %q", name, st.Pinned(), sql)
		}
	}
}

func TestReadOnlyKey(t *testing.T) {
	var st State
	v := Judge{Version: tds.V74}.RPC(withParam("EXEC sp_set_session_context 'k', @id, @read_only = 1"), true, st.Settings)
	st.Apply(&v, Outcome{})
	locked := st.Settings
	for text, failed := range map[string]bool{
		"EXEC sp_set_session_context 'k', 7":                                         true,
		"EXEC sp_set_session_context 'k', NULL, 1":                                   true,
		"BEGIN TRY EXEC sp_set_session_context 'k', 7 END TRY BEGIN CATCH END CATCH": false,
	} {
		v := Judge{}.Batch(u16(text), true, st.Settings)
		st.Apply(&v, Outcome{Errors: failed})
		if st.Settings != locked || st.Pinned() {
			t.Errorf("%s: keys %q, pins %v", text, st.Settings.keys, st.Pins())
		}
	}
	writable := batch("EXEC sp_set_session_context 'k', 42").Settings
	for _, from := range []Settings{{}, writable} {
		if sql, ok := Replay(from, locked, Settings{}); !ok || sql != setK+"42, @read_only = 1" {
			t.Errorf("restored by %q", sql)
		}
		if sql, ok := Replay(locked, from, Settings{}); ok {
			t.Errorf("undone without a reset by %q", sql)
		}
	}
	more := Judge{}.Batch(u16("SET NOCOUNT ON"), true, locked).Settings
	if sql, ok := Replay(locked, more, Settings{}); !ok || sql != "SET NOCOUNT ON" {
		t.Errorf("the key is set twice: %q", sql)
	}
}

// Settings that format version 1 cannot represent are rejected, not dropped.
func TestRestoredButNotCarried(t *testing.T) {
	for _, text := range []string{"SET NO_BROWSETABLE ON", "SET STATISTICS TIME ON", "EXEC sp_set_session_context 'k', 1, 1"} {
		s := batch(text).Settings
		if _, err := s.AppendCarried(nil); !errors.Is(err, errNotCarried) || s.Unfollowed() != 0 {
			t.Errorf("%s: %v, unfollowed %b", text, err, s.Unfollowed())
		}
	}
	// Earlier releases track keys that differ only in trailing spaces.
	old := Settings{keys: "k" + keyEnd + "1" + valueEnd + "k " + keyEnd + "2"}
	b, err := old.AppendCarried(nil)
	if got, err2 := ParseCarried(b); err != nil || err2 != nil || got != old {
		t.Errorf("%v, %v: %q", err, err2, got.keys)
	}
}

func TestOptionsThatAreOffAtLogin(t *testing.T) {
	on := batch("SET NO_BROWSETABLE ON SET NOCOUNT ON SET FORCEPLAN ON").Settings
	if sql, _ := Replay(Settings{}, on, Settings{}); sql != "SET NOCOUNT ON\nSET FORCEPLAN ON\nSET NO_BROWSETABLE ON" {
		t.Errorf("restored by %q", sql)
	}
	if sql, _ := Replay(on, batch("SET NOCOUNT ON SET FORCEPLAN OFF").Settings, Settings{}); sql != "SET FORCEPLAN OFF\nSET NO_BROWSETABLE OFF" {
		t.Errorf("undone by %q", sql)
	}
}

func TestLanguageAfterDateOptions(t *testing.T) {
	const english = "SET LANGUAGE 'us_english'"
	table(t, 0, []row{
		{"set datefirst 7 set dateformat mdy set language us_english", english},
		{"SET DATEFIRST 1 SET DATEFORMAT dmy SET LANGUAGE Deutsch", "SET LANGUAGE 'Deutsch'"},
		{"SET LANGUAGE us_english SET DATEFORMAT ymd", english + "; SET DATEFORMAT ymd"},
		{"SET DATEFIRST 7 SET DATEFORMAT ymd SET LANGUAGE us_english", english + " | unknown DATEFORMAT"},
		{"SET DATEFIRST 1 SET LANGUAGE us_english SET DATEFIRST 2", english + "; SET DATEFIRST 2"},
		{"SET LANGUAGE Deutsch SET DATEFORMAT dmy SET LANGUAGE us_english", english + " | unknown DATEFORMAT"},
		{"SET LANGUAGE us_english SET DATEFIRST @n SET LANGUAGE us_english", english + " | unknown DATEFIRST"},
		{"SET DATEFORMAT mdy SET LANGUAGE Polish", "SET LANGUAGE 'Polish' | unknown DATEFORMAT"},
	}, batch)
	earlier := batch("SET DATEFORMAT ymd").Settings
	if v := (Judge{}).Batch(u16("SET LANGUAGE us_english"), true, earlier); formatVerdict(&v, 0) != english {
		t.Errorf("after an earlier batch: %s", formatVerdict(&v, 0))
	}
}
