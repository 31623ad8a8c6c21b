package statement

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/internal/sqlquote"
	"sluice.internal/sluice.git/tds"
)

const takeLock = "EXEC sp_getapplock 'r', 'Exclusive', 'Session'"

func searchFakeCode() *fakeCode {
	var many []string
	for i := range 40 {
		many = append(many, fmt.Sprintf("@p%d varchar(99) = NULL", i))
	}
	s := dynamicFakeCode()
	for _, d := range []string{
		"search @f varchar(max) AS EXEC ('SELECT n FROM t WHERE ' + @f)",
		"built @f varchar(max) = '' AS DECLARE @q nvarchar(max) = 'SELECT n FROM t -- the user''s\n' IF @f <> '' SET @q += ' WHERE ' + @f EXEC sp_executesql @q",
		"relay @f varchar(max) AS EXEC search @f",
		"wraps @f varchar(max) AS DECLARE @g varchar(max) = '(' + @f + ') AND n > 0' EXEC relay @f = @g",
		"extends @f varchar(max) AS SET @f = @f + ' AND n > 0' EXEC search @f",
		"inner @f varchar(max) AS EXEC sp_executesql N'EXEC search @g', N'@g varchar(max)', @f",
		"nested @f varchar(max) AS DECLARE @q varchar(max) = 'EXEC search ''' + REPLACE(@f, '''', '''''') + '''' EXEC (@q)",
		"many " + strings.Join(many, ", ") + ", @f varchar(max) AS EXEC ('SELECT n FROM t WHERE a = ''' + @p1 + ''' AND ' + @f)",
		"named @name varchar(99), @city varchar(99) = '' AS EXEC ('SELECT n FROM t WHERE a = ''' + @name + ''' AND b = ''' + @city + '''')",
		"escapes @name varchar(99) AS SET @name = REPLACE(@name, '''', '''''') EXEC ('SELECT n FROM t WHERE a = ''' + @name + '''')",
		"quotes @name varchar(99) AS SET @name = QUOTENAME(@name) EXEC ('SELECT n FROM t ORDER BY ' + @name)",
		"defaults @f varchar(99) = '1 = 1 EXEC OpenKeys' AS EXEC ('SELECT n FROM t WHERE ' + @f)",
		"stored AS DECLARE @f varchar(99) SELECT @f = filter FROM filters EXEC search @f",
		"deletes @from varchar(99) AS EXEC ('DELETE x ' + @from)",
	} {
		name, _, _ := strings.Cut(d, " ")
		s.modules[name] = Judge{Code: s}.Module("CREATE PROC " + d)
	}
	s.modules["synonym"] = Judge{Code: s}.Call("search")
	return s
}

// pinNames is formatVerdict without counts.
func pinNames(v *Verdict) string {
	var pins []string
	for pin := range strings.SplitSeq(formatVerdict(v, 0), " | ") {
		pin, _, _ = strings.Cut(pin, " *")
		pins = append(pins, pin)
	}
	return strings.Join(pins, " | ")
}

var searchFilters = []row{
	{"id = 1", ""},
	{"name LIKE 'O''B%' AND state IN ('Open', 'Exec it') ORDER BY CASE WHEN n > 0 THEN 1 ELSE 0 END", ""},
	{"id IN (SELECT id FROM marked) ORDER BY id OFFSET 0 ROWS FETCH NEXT 9 ROWS ONLY", ""},
	{"city = 'Köln' -- a comment", ""},
	{"name = 'O'Brien'", ""},
	{"id IN (" + strings.Repeat("1234, ", 1000) + "0)", ""},
	{"id = 1 " + takeLock, "app_lock r"},
	{"id IN (" + strings.Repeat("1234, ", 1000) + "0); EXEC OpenKeys", openKey},
	{"id = 1 DELETE marked", "unknown CONTEXT_INFO"},
	{"id = 1 SELECT 1 a INTO ##t", "global_temp ##t"},
	{"id = 1 EXEC (@unknown)", unknownText},
}

// A filter has the same effects, however it reaches the dynamic SQL.
func TestFilterOfASearch(t *testing.T) {
	j := Judge{Code: searchFakeCode()}
	sc, rnd := j.NewScan(BatchText, Settings{}), rand.New(rand.NewPCG(1, 9))
	for _, c := range searchFilters {
		filter := sqlquote.String(c.text)
		for _, text := range []string{
			"EXEC search %s", "search N%s", "EXEC built @f = %s", "EXEC relay %s", "EXEC wraps %s", "EXEC extends %s", "EXEC inner %s",
			"EXEC nested %s", "EXEC synonym %s", "{call search(%s)}", "EXEC other.dbo.search %s",
			"EXEC many " + strings.Repeat("'a', -1, {d '2024-01-31'}, NULL, ", 10) + "%s",
			"DECLARE @f varchar(max) SET @f = %s EXEC search @f",
			"DECLARE @f varchar(max) = %s EXEC ('SELECT n FROM t WHERE ' + @f)",
			"EXEC sp_executesql N'EXEC (''SELECT n FROM t WHERE '' + @f)', N'@n int, @f varchar(max)', 1, %s",
			"EXEC sp_executesql N'EXEC search @P1', N'@P1 varchar(max)', @P1 = %s",
		} {
			form, text := text, u16(fmt.Sprintf(text, filter))
			for how, v := range map[string]Verdict{"whole": j.Batch(text, true, Settings{}), "in parts": inParts(sc, BatchText, text, 300, rnd)} {
				if got := pinNames(&v); got != c.want {
					t.Errorf("%.60s, %s, with %.60s\n got: %s\nwant: %s", form, how, c.text, got, c.want)
				}
			}
		}
	}
}

func TestFilterInAParameter(t *testing.T) {
	j := Judge{Code: searchFakeCode()}
	padding := slices.Repeat([]string{"a"}, 40)
	markers := strings.ReplaceAll(declare(41), " nvarchar(4000)", "")
	varchar := func(dst []byte, value string) []byte {
		dst = tds.ParamHeader{Type: tds.TypeInfo{ID: tds.TypeBigVarChar, Size: 8000}}.Append(dst)
		return append(binary.LittleEndian.AppendUint16(dst, uint16(len(value))), value...)
	}
	handle := func(id tds.ProcID) []byte { return intParam(tds.RPCHeader{ProcID: id}.Append(nil), "", 0) }
	sc, rnd := j.NewScan(RPCBody, Settings{}), rand.New(rand.NewPCG(1, 9))
	for _, c := range searchFilters {
		verdicts := map[string]Verdict{}
		for name, run := range parameterForms {
			verdicts[name] = run(j, "EXEC relay @P2", "EXEC OpenKeys", c.text)
			verdicts[name+", concatenated"] = run(j, "EXEC ('SELECT n FROM t WHERE ' + @P1)", c.text)
			verdicts[name+", last of many"] = run(j, "EXEC many "+markers, append(padding, c.text)...)
		}
		for name, body := range map[string][]byte{
			"RPC":            appendValues(byName("dbo.wraps"), c.text),
			"named":          nvarcharMax(intParam(byName("many"), "@p0", 1), "@F", c.text, 7),
			"varchar":        varchar(byName("search"), c.text),
			"last of many":   appendValues(byName("many"), append(padding, c.text)...),
			"sp_prepexecrpc": appendValues(handle(tds.ProcPrepExecRPC), "{call search(?)}", c.text),
		} {
			verdicts[name], verdicts[name+", in parts"] = j.RPC(body, true, Settings{}), inParts(sc, RPCBody, body, 30, rnd)
		}
		for name, v := range verdicts {
			if got := pinNames(&v); got != c.want {
				t.Errorf("%s, with %.60s\n got: %s\nwant: %s", name, c.text, got, c.want)
			}
		}
		cursor := intParam(intParam(intParam(appendValues(handle(tds.ProcCursorOpen), "EXEC search @P1"), "", 4), "", 1), "", 0)
		v := j.RPC(appendValues(cursor, declare(1), c.text), true, Settings{})
		if got := pinNames(&v); strings.Contains(got, unknownText) != (c.want == unknownText) || c.want == openKey && !strings.Contains(got, openKey) {
			t.Errorf("a cursor with %.60s: %s", c.text, got)
		}
	}
}

// An argument that is too long to keep is unknown, but only if it becomes part of dynamic SQL.
func TestLongArgumentOfASearch(t *testing.T) {
	j := Judge{Code: searchFakeCode()}
	long := strings.Repeat("1", maxArgumentBytes)
	for name, want := range map[string]string{"@p0": "", "@p1": unknownText} {
		v := j.RPC(nvarchar(nvarcharMax(byName("many"), name, long, 4000), "@f", "id = 1"), true, Settings{})
		if got := pinNames(&v); got != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
}

func TestArgumentsOfSearches(t *testing.T) {
	j := Judge{Code: searchFakeCode()}
	for _, c := range []row{
		{"EXEC built", ""},
		{"EXEC built DEFAULT", ""},
		{"EXEC search NULL", ""},
		{"EXEC named 'EXEC OpenKeys'", ""},
		{"EXEC named 'O''Brien', 'Cork'", ""},
		{"EXEC named 'x'' EXEC OpenKeys --'", openKey},
		{"EXEC named 'x''', ' EXEC OpenKeys --'", openKey},
		{"EXEC escapes 'x'' EXEC OpenKeys --'", ""},
		{"EXEC quotes 'x] EXEC OpenKeys --'", ""},
		{"EXEC defaults", openKey},
		{"EXEC stored", unknownText},
		{"EXEC deletes 'FROM marked x'", "unknown CONTEXT_INFO"},
		{"EXEC search 0x41", unknownText},
		{"DECLARE @n int SELECT @n = n FROM t EXEC search @n", ""},
		{"DECLARE @f varchar(99) EXEC quiet @f OUTPUT EXEC search @f", unknownText},
		{"DECLARE @a varchar(99) = ' ''1 = 1''' IF 1 = 1 SET @a = '2' EXEC ('EXEC search ' + @a)", unknownText},
	} {
		v := j.Batch(u16(c.text), true, Settings{})
		if got := pinNames(&v); got != c.want {
			t.Errorf("%s\n got: %s\nwant: %s", c.text, got, c.want)
		}
	}
	for filter, want := range map[string]LoginValues{"host = 'HOST_NAME()'": 0, "host = HOST_NAME()": LoginHostName, "APP_NAME()='x'": LoginAppName} {
		if v := j.Batch(u16("EXEC relay "+sqlquote.String(filter)), true, Settings{}); v.LoginValues() != want {
			t.Errorf("%s uses the login values %b", filter, v.LoginValues())
		}
	}
}

func TestQuotedNameOfAView(t *testing.T) {
	s := searchFakeCode()
	s.names = s.names.WithBackendUses(map[string]BackendUse{"mine": ByHostName}).WithLoginValues(LoginHostName)
	j := Judge{Code: s}
	s.modules["lists"] = j.Module("CREATE PROC lists @t sysname AS DECLARE @q varchar(99) = 'SELECT * FROM dbo.' + QUOTENAME(@t) EXEC (@q)")
	const unknown = "DECLARE @q varchar(99) SELECT @q = %s FROM sys.objects EXEC (@q)"
	for text, want := range map[string]LoginValues{
		"EXEC lists 'mine'":                                             LoginHostName,
		"EXEC lists 'x] EXEC OpenKeys --'":                              0,
		fmt.Sprintf(unknown, "'SELECT * FROM ' + QUOTENAME(name)"):      LoginHostName,
		fmt.Sprintf(unknown, "'SELECT ' + QUOTENAME(name) + ' FROM t'"): 0,
	} {
		if v := j.Batch(u16(text), true, Settings{}); v.LoginValues() != want || pinNames(&v) != "" {
			t.Errorf("%s uses the login values %b, and leaves %q", text, v.LoginValues(), pinNames(&v))
		}
	}
}

// Values from tables pin unless they cannot be code.
func TestValuesThatTheServerSupplies(t *testing.T) {
	j := Judge{Code: searchFakeCode()}
	const declare = "DECLARE @q varchar(max), @s varchar(99), @n int, @d datetime, @g uniqueidentifier, @y char(4) " +
		"SELECT @s = s, @n = n, @d = d, @g = g, @y = y FROM t SELECT @q = 'SELECT n FROM t WHERE a = ' + "
	for value, pooled := range map[string]bool{
		"CAST(@n AS varchar(max))":                          true,
		"CAST(-@n * 2 AS varchar(99))":                      true,
		"CAST(MAX(id) AS varchar)":                          true,
		"CAST(CAST(@s AS int) AS varchar(99))":              true,
		"LTRIM(STR(price, 9, 2))":                           true,
		"'''' + CONVERT(varchar(50), sold, 112) + ''''":     true,
		"'''' + CONVERT(char(36), @g) + ''''":               true,
		"CONCAT('''', @d, '''')":                            true,
		"FORMAT(@d, 'yyyyMMdd')":                            true,
		"RIGHT(REPLICATE('0', 6) + CAST(@n AS varchar), 6)": true,
		"CAST(YEAR(GETDATE()) AS varchar(99)) + @y":         true,
		"CAST(@@ROWCOUNT AS varchar(99))":                   true,
		"QUOTENAME(@s)":                                     true,
		"QUOTENAME(name, '''')":                             true,
		"'''' + SYSTEM_USER + DB_NAME() + ''''":             true,
		"'''%' + REPLACE(@s, '''', '''''') + '%'''":         true,
		"'N''' + REPLACE(name, CHAR(39), '') + ''''":        true,
		`"'" + REPLACE(@s, '''', '''''') + "'"`:             true,
		"'[' + REPLACE(@s, ']', ']]') + ']'":                true,
		"CASE WHEN @s = 'x' THEN '1' ELSE STR(@n) END":      true,
		"@s":                        false,
		"filter":                    false,
		"dbo.filter(@n)":            false,
		"'''' + @s + ''''":          false,
		"REPLACE(@s, '''', '''''')": false,
		"'1 /* ' + REPLACE(@s, '''', '''''') + ' */'":          false,
		"CAST(@s AS varchar(20))":                              false,
		"CAST(filter AS varchar(200))":                         false,
		"ISNULL((SELECT filter FROM filters), '1')":            false,
		"'1 EXEC (''SELECT '' + ' + QUOTENAME(@s, '''') + ')'": false,
	} {
		want := unknownText
		if pooled {
			want = ""
		}
		if v := j.Batch(u16(declare+value+" FROM t EXEC (@q)"), true, Settings{}); pinNames(&v) != want {
			t.Errorf("%s\n got: %s\nwant: %s", value, pinNames(&v), want)
		}
	}
}

// The arguments of a procedure that is read after it has run are no longer known.
func TestSearchThatRanBeforeItWasRead(t *testing.T) {
	read := searchFakeCode()
	for _, c := range []struct {
		requests []string
		code     string
		pinned   bool
	}{
		{[]string{"EXEC late 'state = ''Open''', 'O''Brien', 1"}, "search", false},
		{[]string{"DECLARE @f varchar(9) = 'id = 1', @n int EXEC late @f, @n OUTPUT"}, "search", false},
		{[]string{"EXEC sp_executesql N'EXEC late @P1', N'@P1 varchar(9)', 'id = 1'"}, "search", false},
		{[]string{"EXEC late '1 = 1 EXEC OpenKeys'"}, "quiet", false},
		{[]string{"EXEC late '1 = 1 EXEC OpenKeys'", "EXEC late 'id = 1'"}, "search", true},
		{[]string{"EXEC late 'id = 1'", "EXEC late 'x'' EXEC OpenKeys --'"}, "named", true},
		{[]string{"DECLARE @f varchar(99) SELECT @f = f FROM t EXEC late @f"}, "search", true},
		{[]string{"EXEC sp_executesql N'EXEC late @P1', N'@P1 varchar(99)', '1 = 1 EXEC OpenKeys'"}, "search", true},
	} {
		var st State
		for _, text := range c.requests {
			v := Judge{Code: read}.Batch(u16(text), true, Settings{})
			st.Apply(&v, Outcome{})
		}
		st.Learn(Reference{Name: "late"}, read.modules[c.code], false, time.Time{})
		if pinned := len(st.pins) > 0; pinned != c.pinned {
			t.Errorf("%q of %s leave %+v", c.requests, c.code, st.pins)
		}
	}
}
