package statement

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"sluice.internal/sluice.git/tds"
)

// database is a fake Code. It lists the tables that have triggers, and has no procedures.
type database struct {
	Unread
	names    *Names
	triggers *Module // the summary of all its triggers
}

func (d database) Names() *Names               { return d.names }
func (d database) Triggers(ObjectName) *Module { return d.triggers }

// A cached analysis applies to the next client, unless its settings or the known stored code make a
// difference.
func TestTextsAgain(t *testing.T) {
	texts := append(append([]string{}, piecesOfText...), tediousLogin, typical, inserts, efCore, efCore8, "SET CONTEXT_INFO 0x01", "SET NOCOUNT ON SELECT 1",
		"EXEC sp_set_session_context N'k', 1", "CREATE TABLE t (a int)", "SELECT @@ROWCOUNT", "SELECT @@IDENTITY", "SELECT SCOPE_IDENTITY()", "BEGIN TRAN", "EXEC p",
		"UPDATE t SET a = 1", "SELECT a FROM t", "DELETE u", "SELECT RAND(5)", "x: SELECT 1 GOTO x", "USE app2", "{call p(?)}", "DECLARE c CURSOR LOCAL FOR SELECT 1 OPEN c", "",
		"DECLARE c CURSOR GLOBAL FOR SELECT 1", "CREATE TABLE #t (a int)", "SELECT a AS cascade FROM t", "SELECT a FROM t FOR UPDATE", "SET CONTEXT_INFO @p1", "EXEC sp_set_session_context N'k', @p1", "EXEC sp_who", "DEALLOCATE c", "ALTER DATABASE d SET MULTI_USER",
		"DROP TABLE #t", "CLOSE SYMMETRIC KEY k", "EXEC sp_releaseapplock 'r', 'Session'", "SET IDENTITY_INSERT t OFF", "REVERT", "EXEC('UPDATE t SET a = 1')")
	var settings []Settings
	for _, s := range []string{"", "SET IMPLICIT_TRANSACTIONS ON", "SET NOEXEC ON", "SET CONTEXT_INFO 0x01", "SET NOCOUNT ON", "USE app2"} {
		settings = append(settings, batch(s).Settings)
	}
	none, one := NewNames(nil, nil), NewNames([]string{"t"}, nil)
	judges := []Judge{{}, {Unseen: PinUnseen}, {Lasting: true}, {Code: Unread{}}}
	for _, names := range []*Names{none, one, one.Partial(), none} {
		judges = append(judges, Judge{Code: database{names: names, triggers: Nothing()}}, Judge{Code: database{names: names}})
	}
	after := executeSQL("DECLARE c CURSOR GLOBAL FOR SELECT @@ROWCOUNT", "")
	all := NewTexts()
	run := intParam(tds.RPCHeader{ProcID: tds.ProcExecute}.Append(nil), "", 5)
	for _, text := range texts {
		p := &PreparedText{Text: u16(text)}
		for round := range 3 {
			for i, s := range settings {
				for k, j := range judges {
					check := func(way string, judge func(Judge, *PreparedText) Verdict) {
						want := judge(j, &PreparedText{Text: p.Text})
						again := j
						again.Texts = all
						if got := judge(again, p); !sameVerdict(&got, &want) {
							t.Fatalf("%s %q, round %d, settings %d, judge %d: %s, want %s", way, text, round, i, k, formatVerdict(&got, ^Effects(0)), formatVerdict(&want, ^Effects(0)))
						}
					}
					check("batch", func(j Judge, _ *PreparedText) Verdict { return j.Batch(u16(text), true, s) })
					check("sp_executesql", func(j Judge, _ *PreparedText) Verdict { return j.RPC(executeSQL(text, "@p1 int", 7), true, s) })
					check("the first of two", func(j Judge, _ *PreparedText) Verdict {
						return j.RPC(append(append(executeSQL(text, "@p1 int", 7), tds.RPCBatchFlag), after...), true, s)
					})
					check("the second of two", func(j Judge, _ *PreparedText) Verdict {
						return j.RPC(append(executeSQL("SELECT 1", ""), append([]byte{tds.RPCBatchFlag}, executeSQL(text, "@p1 int", 7)...)...), true, s)
					})
					check("sp_execute", func(j Judge, p *PreparedText) Verdict {
						j.Prepared = prepared(func(int) *PreparedText { return p })
						return j.RPC(run, true, s)
					})
				}
			}
		}
	}
}

// Texts that occur once are not cached, and the cache does not grow.
func TestTextsBound(t *testing.T) {
	all := NewTexts()
	held := func() (n int) {
		for i := range all.slots {
			if all.slots[i].text.Load() != nil {
				n++
			}
		}
		return n
	}
	j := Judge{Texts: all}
	for i := range 2 * textSlots {
		j.Batch(u16(fmt.Sprint("SELECT ", i)), true, Settings{})
	}
	if n := held(); n > 0 {
		t.Errorf("%d texts are remembered that came once", n)
	}
	for i := range 2 * textSlots {
		for range 3 {
			j.Batch(u16(fmt.Sprint("SELECT ", i, " AS a")), true, Settings{})
		}
	}
	if n := held(); n < textSlots/2 {
		t.Errorf("only %d texts are remembered", n)
	}
	long := u16(fmt.Sprintf("SELECT %0*d", maxText, 1))
	for range 3 {
		j.Batch(long, true, Settings{})
	}
	if p, _ := all.find(long); p != nil {
		t.Error("a long text is remembered")
	}
	text := u16("SELECT 1 AS again")
	j.Batch(text, true, Settings{})
	j.Batch(text, true, Settings{})
	if n := testing.AllocsPerRun(100, func() { j.Batch(text, true, Settings{}) }); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

// The cache gives the same analysis for any sequence of words.
func TestSoupAgain(t *testing.T) {
	rnd := rand.New(rand.NewPCG(7, 8))
	settings := []Settings{{}, Settings{}.Forget(allOptions), Settings{}.Forget(1 << Database)}
	for _, s := range []string{"SET IMPLICIT_TRANSACTIONS ON", "SET NOEXEC ON", "SET CONTEXT_INFO 0x01", "USE app2", "SET FMTONLY ON"} {
		settings = append(settings, batch(s).Settings)
	}
	names := NewNames([]string{"t"}, nil)
	judges := []Judge{{}, {Lasting: true}, {Code: database{names: NewNames(nil, nil)}}, {Code: database{names: names}}, {Code: database{names: names, triggers: Nothing()}}}
	statements := []string{"SELECT a FROM t", "INSERT t VALUES (1)", "UPDATE t SET a = 1", "DELETE t", "SELECT 1"}
	known := 0
	for range 4000 {
		var words []string
		for range 1 + rnd.IntN(8) {
			if i := rnd.IntN(2 * len(statements)); i < len(statements) {
				words = append(words, statements[i])
			} else {
				words = append(words, sqlWords[rnd.IntN(len(sqlWords))])
			}
		}
		text := u16(strings.Join(words, " "))
		p := &PreparedText{Text: text}
		for range 12 {
			j, s, nested := judges[rnd.IntN(len(judges))], settings[rnd.IntN(len(settings))], rnd.IntN(2) == 0
			var want, got reader
			want.begin(j, s, nested, 0)
			got.begin(j, s, nested, 0)
			if _, ok := p.addCached(&got.j, &Verdict{Settings: s}, got.nested); ok {
				known++
			}
			want.analyzeWhole(text)
			got.analyzeCached(text, p)
			if !sameVerdict(&got.v, &want.v) {
				t.Fatalf("%s: %s, want %s", words, formatVerdict(&got.v, ^Effects(0)), formatVerdict(&want.v, ^Effects(0)))
			}
		}
	}
	if known < 1000 {
		t.Errorf("only %d times something was known", known)
	}
}

// A text that only reads is analyzed again in a database where its view depends on the backend.
func TestCachedReadOfAViewThatUsesTheHostName(t *testing.T) {
	plain, texts := NewNames(nil, nil), NewTexts()
	audited := plain.WithBackendUses(map[string]BackendUse{"v": plain.BackendUseOf("CREATE VIEW v AS SELECT HOST_NAME() h")})
	for i, names := range []*Names{plain, plain, plain, audited, audited} {
		v := Judge{Texts: texts, Code: database{names: names}}.Batch(u16("SELECT h FROM v"), true, Settings{})
		if got := v.LoginValues()&LoginHostName != 0; got != (names == audited) {
			t.Errorf("request %d: reads the host name: %t", i, got)
		}
	}
}
