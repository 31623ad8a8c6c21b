package statement

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"sluice.internal/sluice.git/internal/testing/testwait"
)

// inParts streams a text in random parts of up to size bytes, and returns its analysis.
func inParts(sc *Scan, k Kind, b []byte, size int, rnd *rand.Rand) Verdict {
	sc.Restart(k, Settings{})
	for len(b) > 0 {
		n := min(len(b), 1+rnd.IntN(size))
		part := append([]byte(nil), b[:n]...)
		sc.Add(part)
		for i := range part { // overwrite the buffer, to check that the scan does not retain it
			part[i] = 0xEE
		}
		b = b[n:]
	}
	return sc.End()
}

func sameVerdict(a, b *Verdict) bool {
	x, y := *a, *b
	x.Digest, y.Digest = "", ""
	return reflect.DeepEqual(x, y)
}

// A text gets the same analysis whether it is streamed or passed in one piece.
func TestScanInParts(t *testing.T) {
	rnd := rand.New(rand.NewPCG(3, 4))
	sc := Judge{}.NewScan(BatchText, Settings{})
	texts := []string{
		tediousLogin, typical, efCore, "SELECT 'a''b' EXEC('SET CONTEXT_INFO ''0x01''')", "CREATE TABLE [#a]]b] (a int) -- x\r\nDROP TABLE [#a]]b]",
		"EXEC sp_getapplock N'a''b', 'Shared', 'Session' /* a /* b */ c */ SELECT 1 INTO tempdb.dbo.[#x] SET LOCK_TIMEOUT -5 SELECT 1.5e10SET ROWCOUNT 5",
	}
	for _, p := range piecesOfText {
		texts = append(texts, p+" SET DEADLOCK_PRIORITY LOW")
	}
	for _, text := range texts {
		b := u16(text)
		want := Judge{}.Batch(b, true, Settings{})
		for _, size := range []int{1, 2, 3, 10, 100} {
			got := inParts(sc, BatchText, b, size, rnd)
			if !sameVerdict(&got, &want) {
				t.Fatalf("%q in parts of %d:\n got %s %+v\nwant %s %+v", text, size, formatVerdict(&got, ^Effects(0)), got.events, formatVerdict(&want, ^Effects(0)), want.events)
			}
		}
	}
}

// A long request is read to its end, with bounded memory.
func TestLongScan(t *testing.T) {
	sc := Judge{}.NewScan(BatchText, Settings{})
	row := u16(strings.Repeat("INSERT INTO t (a, b) VALUES (1, 'it''s') -- comment\n", 100))
	sc.Add(u16("SET NOCOUNT ON;\n"))
	for range 200 {
		sc.Add(row)
	}
	sc.Add(u16("INSERT t VALUES ('"))
	blob := u16(strings.Repeat("x", 2000))
	for range 1000 {
		sc.Add(blob)
	}
	sc.Add(u16("') SET LOCK_TIMEOUT 5"))
	if n := cap(sc.textParts.carry); n > 64<<10 {
		t.Errorf("%d bytes are kept", n)
	}
	v := sc.End()
	if got := formatVerdict(&v, ^Effects(0)); got != "SET LOCK_TIMEOUT 5; SET NOCOUNT ON | Identity | Writes" {
		t.Errorf("got %s", got)
	}
}

// repeatedUnits are fragments that, when repeated, would make a naive scanner rescan the text.
var repeatedUnits = []string{
	"'", "''", "'a", "[", "]", "\"", "/*", "*/", "--", "-- \r", "(", "EXEC('", "BEGIN ", "CASE ", "IF ", "DROP TABLE #a,", "@", "1e", ".",
	"SELECT 1 INTO #t ", "SET ", "DBCC TRACEON(1) ", "CREATE TABLE #a ", "x:", "{call p}", "EXEC sp_set_session_context 'k',1 ", "END ",
}

// analyzeRepeated returns a function that analyzes a text of the given length, made by repeating
// a fragment, and applies the result to a new session.
func analyzeRepeated(unit string, chars int) func() *State {
	text := u16(strings.Repeat(unit, chars/len(unit)))
	return func() *State {
		var st State
		v := Judge{}.Batch(text, true, Settings{})
		st.Apply(&v, Outcome{})
		return &st
	}
}

// Analysis takes linear time for any text. At this length, linear work takes milliseconds and
// quadratic work takes minutes.
func TestWorkIsBounded(t *testing.T) {
	for _, unit := range repeatedUnits {
		var st *State
		testwait.Returns(t, unit, func() { st = analyzeRepeated(unit, 384<<10)() })
		if len(st.Pins()) > maxPins+int(optionCount) {
			t.Errorf("%q repeated: %d pins", unit, len(st.Pins()))
		}
	}
}

// The throughput should be the same for both lengths.
func BenchmarkRepeated(b *testing.B) {
	for _, unit := range repeatedUnits {
		for _, chars := range []int{16 << 10, 256 << 10} {
			b.Run(fmt.Sprintf("%q/%d", unit, chars), func(b *testing.B) {
				analyze := analyzeRepeated(unit, chars)
				b.SetBytes(int64(2 * chars))
				for b.Loop() {
					analyze()
				}
			})
		}
	}
}

var sqlWords = strings.Fields(`SET NOCOUNT ON OFF XACT_ABORT , ; ( ) BEGIN END TRY CATCH IF ELSE WHILE CASE WHEN THEN RETURN GOTO x : :: . 'a' 'it''s' N'b' "c" [d] [e]]f] #t ##g
@v @@ROWCOUNT @@IDENTITY 1 2.5 0xAB 1e5 -- \n /* */ = - SELECT INTO FROM INSERT UPDATE STATISTICS DELETE VALUES DEFAULT EXEC EXECUTE AS USER LOGIN REVERT sp_executesql
sp_getapplock sp_releaseapplock 'r' 'Session' sp_set_session_context N'k' NULL sp_setapprole sp_reset_connection sp_xml_preparedocument USE app2 LANGUAGE Deutsch
DATEFIRST DATEFORMAT dmy LOCK_TIMEOUT ROWCOUNT TEXTSIZE TRANSACTION ISOLATION LEVEL READ COMMITTED SNAPSHOT CONTEXT_INFO 0x01 CREATE TABLE PROCEDURE VIEW OR ALTER
DROP EXISTS DECLARE c CURSOR LOCAL GLOBAL FOR DEALLOCATE OPEN CLOSE SYMMETRIC KEY DBCC TRACEON TRACEOFF 1204 -1 GRANT ON TO WITH NO TRAN COMMIT ROLLBACK SAVE NOEXEC FMTONLY
ANSI_DEFAULTS IDENTITY_INSERT t OBJECT_ID 'tempdb..#t' IS NOT { call } ? BULK DATABASE MERGE 'SET CONTEXT_INFO 0x02' CONVERSATION DISTRIBUTED DEADLOCK_PRIORITY LOW`)

// For any sequence of words, streaming gives the same analysis, unknown state pins, and a replay
// produces the right settings.
func TestSoup(t *testing.T) {
	rounds := 4_000
	if testing.Short() {
		rounds = 2_000
	}
	rnd := rand.New(rand.NewPCG(5, 6))
	sc := Judge{}.NewScan(BatchText, Settings{})
	var st State
	replays := 0
	for range rounds {
		var b strings.Builder
		for range 1 + rnd.IntN(40) {
			w := sqlWords[rnd.IntN(len(sqlWords))]
			if w == `\n` {
				w = "\n"
			}
			b.WriteString(w)
			if rnd.IntN(8) > 0 {
				b.WriteByte(' ')
			}
		}
		text := u16(b.String())
		whole := Judge{}.Batch(text, true, Settings{})
		parts := inParts(sc, BatchText, text, 1+rnd.IntN(60), rnd)
		if !sameVerdict(&whole, &parts) {
			t.Fatalf("%q\nparts %s %+v\nwhole %s %+v", b.String(), formatVerdict(&parts, ^Effects(0)), parts.events, formatVerdict(&whole, ^Effects(0)), whole.events)
		}
		before := st.Settings
		v := Judge{}.Batch(text, true, before)
		st.Apply(&v, Outcome{Errors: rnd.IntN(5) == 0})
		if st.Settings.Unfollowed() != 0 && !st.Pinned() {
			t.Fatalf("%q: unknown options do not pin", b.String())
		}
		if sql, ok := Replay(before, st.Settings, Settings{}); ok {
			replays++
			again := Judge{}.Batch(u16(sql), true, before)
			if again.Settings != st.Settings {
				t.Fatalf("%q: replay %q from %+v gives %+v, want %+v", b.String(), sql, before, again.Settings, st.Settings)
			}
		}
		if rnd.IntN(20) == 0 {
			st.Reset()
			st.Settings = Settings{}
		}
	}
	t.Logf("%d replays", replays)
}
