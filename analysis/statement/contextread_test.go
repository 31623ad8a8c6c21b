package statement

import (
	"bytes"
	"encoding/binary"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/tds"
)

// A context value that the text does not show pins the client until a probe query has read it.
func TestContextIsAskedFor(t *testing.T) {
	const info = "SELECT CONTEXT_INFO()"
	tenant := "SELECT SESSION_CONTEXT(N'tenant') " + collationProbe("tenant")
	variant := func(id tds.TypeID, props []byte, value ...byte) tds.Value {
		b := append([]byte{byte(id), byte(len(props))}, append(props, value...)...)
		return tds.Value{Type: tds.TypeInfo{ID: tds.TypeVariant, Size: 8009}, Raw: append(binary.LittleEndian.AppendUint32(nil, uint32(len(b))), b...)}
	}
	text := func(s string) tds.Value {
		return variant(tds.TypeNVarChar, []byte{0, 0, 0, 0, 0, 60, 0}, tds.AppendUTF16(nil, s)...)
	}
	binary128 := func(raw ...byte) tds.Value {
		return tds.Value{Type: tds.TypeInfo{ID: tds.TypeBigVarBinary, Size: 128}, Raw: append([]byte{byte(len(raw)), 0}, raw...)}
	}
	probe := readOnlyProbe("tenant", 0) + " " + collationProbe("tenant")
	failure := func(n uint32) tds.Value {
		return tds.Value{Type: tds.TypeInfo{ID: tds.TypeIntN, Size: 4}, Raw: binary.LittleEndian.AppendUint32([]byte{4}, n)}
	}
	five, null := variant(tds.TypeInt4, nil, 5, 0, 0, 0), tds.Value{Type: tds.TypeInfo{ID: tds.TypeVariant, Size: 8009}, Raw: make([]byte, 4)}
	j := Judge{Code: newFakeCode(
		[2]string{"tenant", "CREATE PROC tenant @t int AS EXEC sp_set_session_context N'tenant', @t"},
		[2]string{"fixed", "CREATE PROC fixed @t int AS EXEC sp_set_session_context N'tenant', @t, @read_only = 1"},
		[2]string{"any", "CREATE PROC any @k sysname, @t int AS EXEC sp_set_session_context @k, @t"},
		[2]string{"paged", "CREATE PROC paged @t int AS EXEC sp_set_session_context 'm\u00fcller', @t"},
		[2]string{"who", "CREATE PROC who @u varbinary(128) AS SET CONTEXT_INFO @u"},
		[2]string{"both", "CREATE PROC both @t int, @u varbinary(128) AS SET CONTEXT_INFO @u EXEC sp_set_session_context N'tenant', @t"},
	)}
	for _, c := range []struct {
		name, text, asks string // a text that contains 1/0 is treated as failed
		values           []tds.Value
		replay           string // expected SQL that restores the value; "": the client stays pinned
	}{
		{"key, by a procedure", "EXEC tenant 5", tenant, []tds.Value{five, null}, "EXEC sys.sp_set_session_context N'tenant', 5"},
		{"key that had a value", "EXEC sp_set_session_context N'tenant', 4 EXEC tenant 5", tenant, []tds.Value{five, null}, "EXEC sys.sp_set_session_context N'tenant', 5"},
		{"key, computed", "DECLARE @v int = DATEPART(year, GETDATE()) EXEC sp_set_session_context 'it''s', @v", "SELECT SESSION_CONTEXT(N'it''s') " + collationProbe("it's"), []tds.Value{five, null}, "EXEC sys.sp_set_session_context N'it''s', 5"},
		{"key set under a condition", "IF SESSION_CONTEXT(N'tenant') IS NULL EXEC sp_set_session_context N'tenant', 4", tenant, []tds.Value{five, null}, "EXEC sys.sp_set_session_context N'tenant', 5"},
		{"key set before an error", "EXEC sp_set_session_context N'tenant', 4 SELECT 1/0", tenant, []tds.Value{five, null}, "EXEC sys.sp_set_session_context N'tenant', 5"},
		{"key set and cleared before an error", "EXEC sp_set_session_context N'tenant', 4 SELECT 1/0 EXEC sp_set_session_context N'tenant', NULL", tenant, []tds.Value{five, null}, "EXEC sys.sp_set_session_context N'tenant', 5"},
		{"key set after a reset and an error", "EXEC sp_reset_connection EXEC sp_set_session_context N'tenant', 4 SELECT 1/0", "", nil, ""},
		{"key of text", "EXEC tenant 5", tenant, []tds.Value{text("d'Arc"), null}, "DECLARE @v0 nvarchar(30) = N'd''Arc' EXEC sys.sp_set_session_context N'tenant', @v0"},
		{"key with its own collation", "EXEC tenant 5", tenant, []tds.Value{text("a"), text("Thai_BIN2")}, "DECLARE @v0 sql_variant = CAST(N'a' AS nvarchar(30)) COLLATE Thai_BIN2 EXEC sys.sp_set_session_context N'tenant', @v0"},
		{"collation that is no name", "EXEC tenant 5", tenant, []tds.Value{text("a"), text("x; PRINT 1")}, ""},
		{"literal, then USE", "EXEC sp_set_session_context N'tenant', N'a' USE other", tenant, []tds.Value{text("a"), text("Thai_BIN2")}, "USE [other]\nDECLARE @v1 sql_variant = CAST(N'a' AS nvarchar(30)) COLLATE Thai_BIN2 EXEC sys.sp_set_session_context N'tenant', @v1"},
		{"read-only literal, then USE", "EXEC sp_set_session_context N'tenant', N'a', 1 USE other", probe, []tds.Value{text("a"), failure(errReadOnlyKey), text("Thai_BIN2")}, "USE [other]\nDECLARE @v1 sql_variant = CAST(N'a' AS nvarchar(30)) COLLATE Thai_BIN2 EXEC sys.sp_set_session_context N'tenant', @v1, @read_only = 1"},
		{"key of bytes", "EXEC tenant 5", tenant, []tds.Value{variant(tds.TypeBigVarBinary, []byte{10, 0}, 0xAB), null}, "DECLARE @v0 varbinary(10) = 0xAB EXEC sys.sp_set_session_context N'tenant', @v0"},
		{"key that is gone", "EXEC tenant NULL", tenant, []tds.Value{null, null}, "nothing"},
		{"key that is gone, left out of the row", "EXEC tenant NULL", tenant, []tds.Value{{Type: null.Type}, null}, "nothing"},
		{"key of a type that is not followed", "EXEC tenant 5", tenant, []tds.Value{variant(tds.TypeXML, nil, 1), null}, ""},
		{"key of a long text", "EXEC tenant 5", tenant, []tds.Value{text(string(bytes.Repeat([]byte("x"), maxContextBytes))), null}, ""},
		{"key of half a character", "EXEC tenant 5", tenant, []tds.Value{variant(tds.TypeNVarChar, make([]byte, 7), 0x00, 0xD8), null}, ""},
		{"key that differs in case from another", "EXEC sp_set_session_context N'Tenant', 4 EXEC tenant 5", tenant, []tds.Value{five, null}, ""},
		{"no answer", "EXEC tenant 5", tenant, nil, ""},
		{"CONTEXT_INFO, by a procedure", "EXEC who 0x01", info, []tds.Value{binary128(0xAB, 1)}, "SET CONTEXT_INFO 0xAB01"},
		{"no CONTEXT_INFO", "EXEC who NULL", info, []tds.Value{{Type: binary128().Type}}, "nothing"},
		{"CONTEXT_INFO of another type", "EXEC who NULL", info, []tds.Value{text("ab")}, ""},
		{"both", "EXEC both 5, 0x01", tenant + " " + info, []tds.Value{five, null, binary128(1)}, "SET CONTEXT_INFO 0x01\nEXEC sys.sp_set_session_context N'tenant', 5"},
		{"one answer of two", "EXEC both 5, 0x01", tenant + " " + info, []tds.Value{five, null}, ""},
		{"one of two that can be followed", "EXEC both 5, 0x01", tenant + " " + info, []tds.Value{text("\x00"), null, binary128(1)}, ""},
		{"read-only key", "EXEC fixed 5", probe, []tds.Value{five, failure(errReadOnlyKey), null}, "EXEC sys.sp_set_session_context N'tenant', 5, @read_only = 1"},
		{"read-only key without a value", "EXEC fixed NULL", probe, []tds.Value{null, failure(errReadOnlyKey), null}, "EXEC sys.sp_set_session_context N'tenant', NULL, @read_only = 1"},
		{"read-only under a false condition", "IF 1 = 0 EXEC sp_set_session_context N'tenant', 4, 1", probe, []tds.Value{five, failure(0), null}, "EXEC sys.sp_set_session_context N'tenant', 5"},
		{"read-only before an error", "EXEC sp_set_session_context N'tenant', 5, 1 SELECT 1/0", probe, []tds.Value{five, failure(errReadOnlyKey), null}, "EXEC sys.sp_set_session_context N'tenant', 5, @read_only = 1"},
		{"read-only by a variable", "EXEC sp_set_session_context N'tenant', 5, @flag", probe, []tds.Value{five, failure(0), null}, "EXEC sys.sp_set_session_context N'tenant', 5"},
		{"read-only, probe fails otherwise", "EXEC fixed 5", probe, []tds.Value{five, failure(229), null}, ""},
		{"read-only, probe not answered", "EXEC fixed 5", probe, []tds.Value{five, null}, ""},
		{"line continuation", "EXEC sp_set_session_context N'tenant', N'ac\\\nme'", tenant, []tds.Value{text("acme"), null}, "DECLARE @v0 nvarchar(30) = N'acme' EXEC sys.sp_set_session_context N'tenant', @v0"},
		{"key of fixed length", "EXEC tenant 5", tenant, []tds.Value{variant(tds.TypeBigChar, make([]byte, 7), 'a', ' ', ' '), null}, "DECLARE @v0 char(3) = 'a  ' EXEC sys.sp_set_session_context N'tenant', @v0"},
		{"key whose name is not known", "EXEC any 'tenant', 5", "", nil, ""},
		{"key whose name depends on a code page", "EXEC paged 5", "", nil, ""},
		{"something else that binds", "CREATE TABLE #t (a int) EXEC tenant 5", "", nil, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			var st State
			v := j.Batch(u16(c.text), true, st.Settings)
			st.Apply(&v, Outcome{Now: time.Unix(1, 0), Errors: strings.Contains(c.text, "1/0")})
			if !st.Pinned() || st.Readable() != (c.asks != "") {
				t.Fatalf("pinned: %v, readable: %v", st.Pinned(), st.Readable())
			}
			if c.asks == "" {
				return
			}
			if got := st.ContextQuestion(); got != c.asks+" PRINT ''" || st.Question() != "" {
				t.Fatalf("asks %q and %q", got, st.Question())
			}
			st.LearnContext(c.values, time.Unix(1, 0))
			if c.replay == "" {
				if !st.Pinned() || st.Readable() {
					t.Error("the client is free, or the same is asked again")
				}
				return
			}
			sql, _ := Replay(Settings{}, st.Settings, LoginDefaults(true))
			if sql == "" {
				sql = "nothing"
			}
			if sql != c.replay || st.Pinned() {
				t.Errorf("replays %q, pinned: %v", sql, st.Pinned())
			}
		})
	}
}
