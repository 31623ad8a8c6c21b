package statement

import (
	"math/rand/v2"
	"strings"
	"testing"

	"sluice.internal/sluice.git/tds"
)

func dynamicFakeCode() *fakeCode {
	return newFakeCode(
		[2]string{"OpenKeys", "CREATE PROC OpenKeys AS OPEN SYMMETRIC KEY k DECRYPTION BY CERTIFICATE c"},
		[2]string{"quiet", "CREATE PROC quiet AS SELECT 1"},
		[2]string{"on marked", "CREATE TRIGGER g ON marked AFTER INSERT AS SET CONTEXT_INFO 0x01"},
		[2]string{"on " + AnyName, "CREATE TRIGGER g ON marked AFTER INSERT AS SET CONTEXT_INFO 0x01"},
	)
}

const (
	unknownText = "unseen_code dynamic SQL"
	openKey     = "open_key symmetric key k"
	// listToW runs @q, which may return a list of columns, and then selects that list.
	listToW = " EXEC sp_executesql @q, N'@o nvarchar(max) OUTPUT', @o = @w OUTPUT EXEC ('SELECT ' + @w + ' FROM t')"
)

// dynamicCases are run after @q and @w have been declared. @p and @n are parameters.
var dynamicCases = []row{
	// Strings that do not flow into the executed text are ignored.
	{"SET @q = 'SELECT n FROM t ORDER BY ' + @p EXEC (@q) PRINT 'End' RAISERROR ('Could not execute', 16, 1)", ""},
	{"SET @w = 'EXEC OpenKeys' SET @q = 'SELECT 1' EXEC (@q) INSERT log VALUES (@w, 'Open', 'Declare')", ""},
	{"SELECT @q = 'SELECT 1' FROM t WHERE state = 'Open' AND @w = 'Create' EXEC (@q)", ""},
	{"SET @q = CASE WHEN @p = 'Execute' THEN 'SELECT 1' ELSE 'SELECT 2' END EXEC (@q)", ""},
	{"SET @q = 'SELECT @s' EXEC sp_executesql @q, N'@s varchar(20)', 'EXEC OpenKeys'", ""},
	{"IF @n = 1 SET @w = 'Open' ELSE SET @w = 'Exec it' SET @q = 'SELECT n FROM t WHERE s = ''' + @w + '''' EXEC (@q)", ""},
	// Usual ways to build a query.
	{"SET @q = 'SELECT CASE WHEN n > ' + @p + ' THEN 1 ELSE 0 END' EXEC (@q)", ""},
	{"SET @q = 'SELECT * FROM ' + QUOTENAME(@p) + ' WHERE 1 = 1'" + strings.Repeat(" IF @n > 0 SET @q += ' AND a IN (' + @p + ')'", 30) + " EXEC sp_executesql @q", ""},
	{"SELECT @w = COALESCE(@w + ', ', '') + QUOTENAME(name) FROM sys.columns SET @q = CONCAT('SELECT ', @w, ' FROM t') EXEC (@q)", ""},
	{"SET @w = STUFF((SELECT ',' + QUOTENAME(name) FROM c FOR XML PATH(''), TYPE).value('.', 'nvarchar(max)'), 1, 1, '') EXEC ('SELECT ' + @w + ' FROM t')", ""},
	{"SET @q = '' SELECT @q = @q + 'ALTER INDEX ALL ON ' + QUOTENAME(name) + ' REBUILD;' + CHAR(10) FROM sys.tables EXEC (@q)", ""},
	{"SET @q = 'SELECT * INTO #t' + @p + ' FROM t' EXEC (@q)", ""},
	{"SET @q = 'DECLARE ' + @p + ' CURSOR FOR SELECT 1 OPEN ' + @p + ' DEALLOCATE ' + @p EXEC (@q)", ""},
	{"SET @q = 'SELECT 1 INTO ##t' + @p + ' DROP TABLE ##t' + @p EXEC (@q)", ""},
	{"SET @q = 'EXEC quiet ' + @p EXEC (@q)", ""},
	{"SET @q = 'CREATE PROC x AS EXEC ' + @p EXEC (@q)", ""},
	{"SET @q = 'SELECT {c} FROM t' SET @q = REPLACE(@q, '{c}', @p) EXEC (@q)", ""},
	{"SET @q = 'SELECT 1' EXEC sys.sp_executesql;1 @statement = @q", ""},
	{"SET @p = '' IF @n = 1 BEGIN SET @p += 'SELECT 1' EXEC (@p) END", ""},
	{"DECLARE @a varchar(99) = '' SET @a = 'SELECT * FROM ' EXEC (@a + @p)", ""},
	// A statement that comes from outside the text, such as a parameter, is unknown.
	{"IF @n = 1 SET @p = 'SELECT 1' EXEC (@p)", unknownText},
	{"DECLARE @c varchar(99) SELECT @c = s FROM t SET FMTONLY ON EXEC ('SELECT ' + @c + ' FROM t') SET FMTONLY OFF", unknownText},
	{"IF @n = 1 BEGIN SET @p = 'SELECT 1' BEGIN TRAN END EXEC (@p)", unknownText},
	{"IF @n = 1 BEGIN SET @p = 'SELECT 1' END ELSE BEGIN EXEC (@p) END", unknownText},
	{"IF @n = 1 GOTO run SET @p = 'SELECT 1' run: EXEC (@p)", unknownText},
	{"SET @p = @p + ' ORDER BY 1' EXEC (@p)", unknownText},
	{"DECLARE @a varchar(99) = '' IF @n = 1 SET @a = 'SELECT * FROM ' EXEC (@a + @p)", unknownText},
	{"EXEC (@p) PRINT 'Update failed'", unknownText},
	{"SET @q = @p + ' OPTION (RECOMPILE)' EXEC (@q)", unknownText},
	{"SET @q = 'SELECT 1' IF @n = 1 SELECT @q = body FROM jobs EXEC (@q)", unknownText},
	{"SET @q = 'SELECT 1' UPDATE jobs SET done = 1, @q = body EXEC (@q)", unknownText},
	{"SET @q = 'SELECT 1' FETCH c INTO @w, @q EXEC (@q)", unknownText},
	{"SET @q = 'SELECT 1' EXEC quiet @text = @q OUTPUT EXEC (@q)", unknownText},
	{"SET @q = 'SELECT 1' EXEC quiet; RECEIVE TOP (1) @q = message_body FROM queue EXEC (@q)", unknownText},
	{"SET @q = dbo.build('SELECT 1') EXEC (@q)", unknownText},
	{"SET @q = ISNULL(@p, 'SELECT 1') EXEC (@q)", unknownText},
	{"SET @q = '' IF @n = 1 SET @q += @p EXEC (@q)", unknownText},
	{"SET @q = '/* job */ ' + LTRIM(@p) EXEC (@q)", unknownText},
	{"EXEC ('SELECT 1; ' + @p)", unknownText},
	{"EXEC ('SET NOCOUNT ON ' + @p)", unknownText},
	{"EXEC ('USE ' + QUOTENAME(@n) + ' ' + @p)", unknownText},
	{"EXEC ('BEGIN TRY ' + @p + ' END TRY BEGIN CATCH END CATCH')", unknownText},
	{"EXEC ('EXEC (''' + REPLACE(@p, '''', '''''') + ''')')", unknownText},
	{"EXEC ('EXEC ' + @p)", unknownText},
	{"EXEC ('EXEC quiet' + @p)", unknownText},
	{"EXEC ('EXEC ' + QUOTENAME(@p) + '.quiet')", unknownText},
	{"SET @q = 'EXEC quiet' IF @n = 1 SET @q += '_v2' EXEC (@q)", unknownText},
	{"EXEC ('USE ' + QUOTENAME(@p) + '; EXEC quiet')", "unseen_code quiet"},
	{"EXEC sp_executesql @statement = @p", unknownText},
	{"IF @n = 1 SET @q = '' ELSE SET @q = 'SELECT * FROM ' SET @q += @p EXEC (@q)", unknownText},
	// An OUTPUT argument of sp_executesql has the values that the executed text assigns.
	{"SET @q = 'SELECT @o = ISNULL(@o + '','', '''') + QUOTENAME(name) FROM c'" + listToW, ""},
	{"IF @n = 1 SET @q = 'SELECT @o = STRING_AGG(QUOTENAME(name), '','')' ELSE SET @q = 'SET @O += QUOTENAME(@x)' DECLARE @a varchar(99) = @q + ' FROM c' EXEC sp_executesql @a, N'', @o = @w OUT EXEC ('SELECT ' + @w)", ""},
	{"EXEC sp_executesql N'SELECT @o = QUOTENAME(name) FROM c', N'@o sysname OUT', @o = @w OUT EXEC ('SELECT ' + @w)", ""},
	{"SET @q = 'SET @o = ''1 EXEC OpenKeys'''" + listToW, openKey},
	{"SET @w = '1 EXEC OpenKeys' SET @q = 'SELECT @o = QUOTENAME(name) FROM c'" + listToW, openKey},
	{"SET @w = '1 EXEC Open' SET @q = 'SET @o += ''Keys'''" + listToW, "unseen_code Open"},
	{"SET @q = 'SELECT @o = name FROM c'" + listToW, unknownText},
	{"IF @n = 1 SET @q = 'SELECT @o = QUOTENAME(name) FROM c' ELSE SET @q = 'SELECT @o = name FROM c'" + listToW, unknownText},
	{"SET @q = 'SELECT @o = QUOTENAME(name)' IF @n = 1 SET @q += ' + name FROM c'" + listToW, unknownText},
	{"SET @q = 'SELECT @o = QUOTENAME(name) ' + @p" + listToW, unknownText},
	{"SET @q = 'SELECT @o = 1 FROM c' SET @q = REPLACE(@q, '1', 'name')" + listToW, unknownText},
	{"SET @q = 'DECLARE @w sysname SELECT @w = name FROM c SET @o = @w'" + listToW, unknownText},
	{"SET @q = 'SET @o = @p'" + listToW, unknownText},
	{"SET @q = 'FETCH c INTO @o'" + listToW, unknownText},
	{"SET @q = 'EXEC quiet @o OUT'" + listToW, unknownText},
	{"SELECT @w = name FROM c SET @q = 'SELECT 1'" + listToW, unknownText},
	{"SET @q = 'SELECT @o = name FROM c' EXEC sp_executesql @q, N'@o sysname OUT', @w OUT EXEC ('SELECT ' + @w)", unknownText},
	{"SET @q = 'SELECT 1' EXEC sp_executesql N'SET @o = ''SELECT @o = name FROM c''', N'@o varchar(99) OUT', @o = @q OUT" + listToW, unknownText},
	// A part from a table is unknown, as is one that may hide the kind of a statement.
	{"SET @q = '' SELECT @q = @q + 'ALTER INDEX ALL ON ' + name + ' REBUILD;' FROM sys.tables EXEC (@q)", unknownText},
	{"EXEC ('SET ' + @p)", unknownText},
	{"EXEC ('EXEC sp_getapplock ' + @p)", "app_lock"},
	// State is found however the text is put together.
	{"SET @q = 'OPEN ' SET @q += 'SYMMETRIC ' SET @q = @q + 'KEY k DECRYPTION BY CERTIFICATE c' EXEC (@q)", openKey},
	{"IF @n = 1 SET @q = 'EXEC OpenKeys' ELSE SET @q = 'EXEC quiet' SET @q += ' 1' EXEC (@q)", openKey},
	{"SET @w = 'Keys' SET @q = 'EXEC Open' + @w EXEC (@q)", openKey},
	{"SET @q = 'OpenKeys ' + @p EXEC (@q)", openKey},
	{"SET @q = 'SELECT a' + @p + 'EXEC OpenKeys' EXEC (@q)", openKey},
	{"SET @q = 'SELECT 1 -- one' + CHAR(13) + 'EXEC OpenKeys' EXEC (@q)", openKey},
	{"SET @w = NCHAR(13) SET @q = CONCAT('SELECT 1 -- one', @w, 'EXEC OpenKeys') EXEC sp_executesql @q", openKey},
	{"SET @q = 'SELECT 1 -- EXEC OpenKeys' + CHAR(13) + 'EXEC quiet' EXEC (@q)", ""},
	{"SET @q = 'SELECT 1 -- one' + CHAR(13) + CHAR(10) + 'EXEC OpenKeys' EXEC (@q)", openKey},
	{"SET @q = 'SELECT a FROM t WHERE b IN (' + @p + ' EXEC OpenKeys' EXEC (@q)", openKey},
	{"SET @q = 'SELECT ''' + @p + ' EXEC OpenKeys' EXEC (@q)", openKey},
	{"SET @q = 'SELECT 1 ' + IIF(@n = 1, 'EXEC OpenKeys', '') EXEC (@q)", openKey},
	{"SET @q = 'SELECT 1' WHILE @n > 0 BEGIN EXEC (@q) SET @q = @w SET @w = 'EXEC OpenKeys' END", openKey},
	{"SET @q = 'SELECT 1 /*more*/' EXEC ('' + @q) SET @q = REPLACE(@q, '/*more*/', 'EXEC OpenKeys') EXEC (@q)", openKey},
	{"SET @q = 'EXEC OpenKeys' IF @n = 1 SET @q += ' CLOSE SYMMETRIC KEY k' EXEC (@q)", openKey},
	{"SET @q = 'EXEC OpenKeys' EXEC (@q) SET @q += ' CLOSE SYMMETRIC KEY k'", openKey},
	{"SET @q = 'EXEC OpenKeys' SET @q += ' CLOSE SYMMETRIC KEY k' EXEC (@q)", ""},
	{"EXEC ('DELETE marked ' + @p)", "unknown CONTEXT_INFO"},
	{"EXEC ('DELETE plain ' + @p)", ""},
	{"EXEC ('INSERT #t' + @p + ' VALUES (1)')", ""},
	// A table with an unknown name may be any table.
	{"EXEC ('UPDATE ' + QUOTENAME(@p) + ' SET a = 1')", "unknown CONTEXT_INFO"},
	{"EXEC ('INSERT dbo.mar' + @p + ' VALUES (1)')", "unknown CONTEXT_INFO"},
	{"EXEC ('DELETE tenant' + @p + '.marked')", "unknown CONTEXT_INFO"},
	{"EXEC ('DELETE tenant' + @p + '.plain')", ""},
	{"EXEC ('DELETE ' + QUOTENAME(@p) + '.dbo.t')", "unseen_code triggers of tables that are not known"},
	// State with a partly unknown name can be neither ended nor probed.
	{"EXEC ('SELECT 1 a INTO ##report' + @p)", "global_temp"},
	{"EXEC ('SELECT 1 a INTO [' + @p + ']')", "global_temp"},
	{"SET @q = FORMATMESSAGE('CREATE TABLE %s (a int)', @p) EXEC (@q)", "global_temp"},
	{"SET @q = 'CREATE TABLE ##t_$id (a int)' SET @q = REPLACE(@q, '$id', @n) EXEC (@q)", "global_temp"},
	{"IF @n = 1 SET @w = ' INTO ##t' ELSE SET @w = '' EXEC ('SELECT 1 a ' + @w + ' FROM t')", "global_temp ##t"},
	{"EXEC ('EXEC sp_set_session_context N''k' + @p + ''', 1')", "session_context"},
	{"EXEC ('EXEC sp_getapplock ''' + @p + ''', ''Shared'', ''Session''')", "app_lock"},
}

// Dynamic SQL is analyzed from the values that can flow into it: in a module, in a text with parameters, and in a
// streamed one.
func TestDynamicSQL(t *testing.T) {
	s := dynamicFakeCode()
	j := Judge{Code: s}
	sc, rnd := j.NewScan(RPCBody, Settings{}), rand.New(rand.NewPCG(1, 9))
	for _, c := range dynamicCases {
		text := "DECLARE @q nvarchar(max), @w nvarchar(max) " + c.text
		s.modules["p"] = j.Module("CREATE PROC p @p nvarchar(max), @n int = 1 AS " + text)
		call := nvarcharMax(tds.RPCHeader{ProcID: tds.ProcExecuteSQL}.Append(nil), "", text, 16)
		call = intParam(appendValues(call, "@p ntext, @n int", "x"), "", 1)
		for form, v := range map[string]Verdict{
			"module": j.Batch(u16("EXEC p 'x'"), true, Settings{}),
			"text":   j.RPC(call, true, Settings{}),
			"parts":  inParts(sc, RPCBody, call, 30, rnd),
		} {
			if got := pinNames(&v); got != c.want {
				t.Errorf("%s: %s\n got: %s\nwant: %s", form, c.text, got, c.want)
			}
		}
	}
}

// A request that exceeds the tracing limits pins, and its variableLog is dropped.
func TestDynamicSQLOfLongRequests(t *testing.T) {
	j := Judge{Code: dynamicFakeCode()}
	const begin, run = "DECLARE @q nvarchar(max) = 'SELECT 1' ", " EXEC (@q)"
	for _, c := range []struct{ repeated, want string }{
		{"EXEC quiet 'a value' INSERT t VALUES (@a, 'b') SET NOCOUNT OFF ", "SET NOCOUNT OFF"},
		{"SET @q += ', 2' ", unknownText},
	} {
		sc := j.NewScan(BatchText, Settings{})
		sc.Add(u16(begin))
		part := u16(strings.Repeat(c.repeated, 100))
		for range 100 {
			sc.Add(part)
		}
		if n := sc.r.dynamic.log.size(); n > 1<<10 {
			t.Errorf("%s: %d bytes are kept", c.repeated, n)
		}
		sc.Add(u16(run))
		if v := sc.End(); formatVerdict(&v, 0) != c.want {
			t.Errorf("%s: got %q, want %q", c.repeated, formatVerdict(&v, 0), c.want)
		}
	}
}

// Variables whose values double at each assignment are expanded only up to a limit.
func TestDynamicSQLThatDoubles(t *testing.T) {
	text := "DECLARE @v0 nvarchar(max) = ' EXEC OpenKeys '"
	for i := range int64(60) {
		text += ", @v" + itoa(i+1) + " nvarchar(max) = @v" + itoa(i) + " + @v" + itoa(i)
	}
	v := Judge{Code: dynamicFakeCode()}.Batch(u16(text+" EXEC (@v60)"), true, Settings{})
	if got := formatVerdict(&v, 0); !strings.Contains(got, openKey) {
		t.Errorf("got %q", got)
	}
}

// checkStreamedAnalysis checks that a streamed text gets the same analysis as the whole text.
func checkStreamedAnalysis(t *testing.T, j Judge, text string) {
	t.Helper()
	whole := j.Batch(u16(text), true, Settings{})
	parts := inParts(j.NewScan(BatchText, Settings{}), BatchText, u16(text), 20, rand.New(rand.NewPCG(1, 2)))
	if a, b := formatVerdict(&whole, 0), formatVerdict(&parts, 0); a != b {
		t.Fatalf("%s\nwhole: %s\nparts: %s", text, a, b)
	}
}

// Words that are missing or out of place cause no panic.
func TestDynamicSQLThatIsDamaged(t *testing.T) {
	j, rnd := Judge{Code: dynamicFakeCode()}, rand.New(rand.NewPCG(4, 4))
	words := func() []string {
		return strings.Fields(strings.NewReplacer("(", " ( ", ")", " ) ", ",", " , ").Replace(dynamicCases[rnd.IntN(len(dynamicCases))].text))
	}
	for range 1000 {
		text, other := words(), words()
		for range 1 + rnd.IntN(4) {
			text[rnd.IntN(len(text))] = []string{"", other[rnd.IntN(len(other))]}[rnd.IntN(2)]
		}
		checkStreamedAnalysis(t, j, "DECLARE @q nvarchar(max), @w nvarchar(max) EXEC (@q) "+strings.Join(text, " "))
	}
}

func FuzzDynamicSQL(f *testing.F) {
	for _, c := range dynamicCases {
		f.Add("DECLARE @q nvarchar(max), @w nvarchar(max) " + c.text)
	}
	j := Judge{Code: dynamicFakeCode()}
	f.Fuzz(func(t *testing.T, text string) {
		checkStreamedAnalysis(t, j, text[:min(len(text), maxPartialTokenBytes/4)])
	})
}
