package statement

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/internal/sqlquote"
	"sluice.internal/sluice.git/tds"
)

func lockProcedures() *fakeCode {
	const head = "CREATE PROC p @unused int, @name nvarchar(255), @owner varchar(32) AS "
	return newFakeCode(
		[2]string{"take", head + "DECLARE @s int EXEC @s = sp_getapplock @name, 'Shared', @owner, 0 RETURN @s"},
		[2]string{"give", head + "EXEC sp_releaseapplock @Resource = @name, @LockOwner = @owner"},
		[2]string{"outer_take", "CREATE PROC p (@o sysname, @n AS varchar(max)) AS EXEC take @name = @n, @unused = 1, @owner = @o"},
		[2]string{"outer_give", "CREATE PROC p (@o sysname, @n AS varchar(max)) AS EXEC give 1, @n, @o"},
		[2]string{"short", "CREATE PROC p @name varchar(2) = 'x' AS EXEC take 1, @name, 'Session'"},
		[2]string{"padded", "CREATE PROC p @name char(9) AS EXEC sp_getapplock @name, 'Shared', 'Session'"},
		[2]string{"prefixed", "CREATE PROC p @name sysname AS SET @name = 'app.' + @name EXEC sp_getapplock @name, 'Shared', 'Session'"},
	)
}

var probedLock = regexp.MustCompile(`APPLOCK_MODE\('public', N'([^']*)', 'Session'\)`)

// answerProbe answers the probe query, if there is one, for a session that holds the given locks.
func answerProbe(t *testing.T, st *State, held map[string]int) {
	t.Helper()
	if !st.Readable() {
		return
	}
	var ended []string
	for _, m := range probedLock.FindAllStringSubmatch(st.Question(), -1) {
		ended = append(ended, fmt.Sprint(1-min(held[m[1]], 1)))
	}
	if err := st.Recall(strings.Join(ended, "|")+"/", time.Time{}); err != nil {
		t.Fatal(err)
	}
}

// lockCall is a call of sp_getapplock or sp_releaseapplock.
type lockCall struct {
	take        bool
	name, owner string
}

// analyze analyzes the call in a random form. showsStatus means that the response has its return status.
func (c lockCall) analyze(j Judge, random *rand.Rand) (v Verdict, showsStatus bool) {
	proc, wrapper, mode, args := "sp_releaseapplock", "give", "", []string{c.name, c.owner}
	if c.take {
		proc, wrapper, mode, args = "sp_getapplock", "take", "'Shared', ", []string{c.name, "Shared", c.owner}
	}
	direct := "EXEC " + proc + " @P1, " + mode + "@P2"
	text := []string{
		direct, direct + " EXEC sp_who", "DECLARE @o sysname = @P2 EXEC " + proc + " @P1, " + mode + "@o",
		"BEGIN TRY " + direct + " END TRY BEGIN CATCH THROW END CATCH", "EXEC " + wrapper + " 1, @P1, @P2", "EXEC outer_" + wrapper + " @n = @P1, @o = @P2",
	}[random.IntN(6)]
	switch random.IntN(6) {
	case 0:
		return j.RPC(appendValues(byName(proc), args...), true, Settings{}), true
	case 1:
		return j.RPC(appendValues(byName("outer_"+wrapper), c.owner, c.name), true, Settings{}), false
	case 2:
		literals := strings.NewReplacer("@P1", sqlquote.Unicode(c.name), "@P2", sqlquote.String(c.owner))
		return j.Batch(u16(literals.Replace(text)), true, Settings{}), !strings.Contains(text, "sp_who") && strings.Contains(text, proc)
	}
	forms := slices.Sorted(maps.Keys(parameterForms))
	return parameterForms[forms[random.IntN(len(forms))]](j, text, c.name, c.owner), false
}

// In any sequence of grants, refusals and releases, in any form, a client is pinned exactly while it
// holds a session-owned lock.
func TestPinnedExactlyWhileALockIsHeld(t *testing.T) {
	j, unpinned := Judge{Code: lockProcedures(), Texts: NewTexts()}, 0
	for seed := range uint64(200) {
		var st State
		random, held := rand.New(rand.NewPCG(seed, 0)), map[string]int{}
		for step := range 20 {
			c := lockCall{random.IntN(5) < 2, []string{"a", "A"}[random.IntN(2)], []string{"Session", "Session", "Transaction"}[random.IntN(3)]}
			v, showsStatus := c.analyze(j, random)
			var o Outcome
			switch {
			case c.take && random.IntN(2) == 0:
				if showsStatus {
					o.ReturnStatus = -1
				}
			case c.owner == "Transaction":
			case c.take:
				held[c.name]++
			case held[c.name] == 0:
				o.Errors = true
			default:
				held[c.name]--
			}
			st.Apply(&v, o)
			holds := held["a"]+held["A"] > 0
			if random.IntN(3) == 0 && st.Pinned() { // no probe runs inside a transaction
				continue
			}
			answerProbe(t, &st, held)
			if st.Pinned() != holds {
				t.Fatalf("seed %d, step %d, %+v as %q: holds %v, pinned by %q", seed, step, c, v.Digest, held, pinsOf(&st))
			}
			if !holds {
				unpinned++
			}
		}
	}
	if unpinned < 500 || unpinned > 3000 {
		t.Errorf("the client was unpinned after %d steps", unpinned)
	}
}

// The probe query would report a lock as released if it asked for another name, database or principal.
func TestLockIsProbedOnlyUnderItsExactName(t *testing.T) {
	j := Judge{Code: lockProcedures()}
	check := func(what string, v Verdict, want string) {
		t.Helper()
		var st State
		st.Apply(&v, Outcome{})
		got := ""
		if m := probedLock.FindStringSubmatch(st.Question()); m != nil {
			got = m[1]
		}
		if !strings.Contains(pinsOf(&st), "app_lock") || got != want || strings.Contains(pinsOf(&st), "\x00") {
			t.Errorf("%s: pinned by %q, probes %q, want %q", what, pinsOf(&st), got, want)
		}
	}
	for text, want := range map[string]string{
		"EXEC sp_getapplock N'ä', 'Shared', 'Session'":                        "ä",
		"EXEC sp_getapplock 'ä', 'Shared', 'Session'":                         "",
		"EXEC sp_getapplock 'a', 'Shared', 'Session', 0, 'public'":            "a",
		"EXEC sp_getapplock 'a', 'Shared', 'Session', 0, DEFAULT":             "a",
		"EXEC sp_getapplock 'a', 'Shared', 'Session', 0, 'dbo'":               "",
		"EXEC sp_getapplock 'a', 'Shared', 'Session', 0, @role":               "",
		"EXEC sp_getapplock '" + strings.Repeat("a", 256) + "', 'Shared', @o": "",
		"EXEC short 'ab'":                  "ab",
		"EXEC short 'abc'":                 "",
		"EXEC short N'ä'":                  "",
		"EXEC short":                       "",
		"EXEC short DEFAULT":               "",
		"EXEC short @local":                "",
		"EXEC padded 'a'":                  "",
		"EXEC prefixed 'a'":                "",
		"EXEC other.dbo.short 'ab'":        "",
		"EXEC ('USE other EXEC short ab')": "",
	} {
		check(text, j.Batch(u16(text+" EXEC sp_who"), true, Settings{}), want)
	}

	second := append([]byte{tds.RPCBatchFlag}, byName("sp_who")...)
	padded := tds.ParamHeader{Type: tds.TypeInfo{ID: tds.TypeNChar, Size: 20}}.Append(byName("sp_getapplock"))
	check("an nchar value", j.RPC(append(appendValues(append(padded, 2, 0, 'a', 0), "Shared", "Session"), second...), true, Settings{}), "")
	check("another database", j.RPC(appendValues(byName("other..sp_executesql"), "EXEC sp_getapplock @P1, 'Shared', 'Session'", declare(1), "a"), true, Settings{}), "")
	for name, want := range map[string]string{"sp_getapplock": "a", "other..sp_getapplock": ""} {
		call := intParam(tds.RPCHeader{ProcID: tds.ProcPrepExecRPC}.Append(nil), "", 0)
		check(name, j.RPC(append(appendValues(call, "{call "+name+"(?, ?, ?)}", "a", "Shared", "Session"), second...), true, Settings{}), want)
	}
	check("unknown arguments", j.Procedure("sp_getapplock", Settings{}), "")
	check("an assumed run", j.Run(Reference{Name: "take"}, lockProcedures().modules["take"], Settings{}), "")

	var st State
	v := Judge{Code: Unread{}}.Batch(u16("EXEC take 1, 'a', 'Session'"), true, Settings{})
	st.Apply(&v, Outcome{})
	st.Learn(v.Unread()[0], lockProcedures().modules["take"], false, time.Time{})
	if pinsOf(&st) != "app_lock" || st.Readable() {
		t.Errorf("a procedure that was read after it ran: pinned by %q", pinsOf(&st))
	}
}

func TestDoubtfulReleasesAreProbed(t *testing.T) {
	const take = "EXEC sp_getapplock 'a', 'Shared', 'Session'"
	for _, c := range []struct {
		texts  []string
		probes int
	}{
		{[]string{take, "IF @@ERROR <> 0 SET NOEXEC ON", "EXEC sp_releaseapplock 'a', 'Session'"}, 1},
		{[]string{take, "SET NOEXEC ON", "EXEC sp_releaseapplock 'a', 'Session'"}, 0},
		{[]string{take, "EXEC sp_getapplock 'b', 'Shared', 'Session'", "EXEC sp_releaseapplock @name, @owner"}, 2},
		{[]string{take, "IF @x = 1 BEGIN EXEC sp_getapplock 'A', 'Shared', 'Session' EXEC sp_releaseapplock 'a', 'Session' END"}, 2},
	} {
		var st State
		for _, text := range c.texts {
			v := Judge{}.Batch(u16(text), true, st.Settings)
			st.Apply(&v, Outcome{})
		}
		if got := strings.Count(st.Question(), "APPLOCK_MODE"); !strings.Contains(pinsOf(&st), "app_lock a") || got != c.probes {
			t.Errorf("%q: pinned by %q, %d locks are probed", c.texts, pinsOf(&st), got)
		}
	}
}

// Whatever a text or procedure does with known and unknown names, a held lock keeps its client pinned.
func TestHeldLockNeverLosesItsPin(t *testing.T) {
	names, spellings := []string{"a", "b", "c"}, []string{"'a'", "'b'", "@P1", "@P2", "@local", "@other"}
	for seed := range uint64(3000) {
		var st State
		var history []string
		random, held := rand.New(rand.NewPCG(seed, 1)), map[string]int{}
		for range 6 {
			values := []string{"a", "b", names[random.IntN(3)], names[random.IntN(3)], names[random.IntN(3)], names[random.IntN(3)]}
			var o Outcome
			body := ""
			for range 1 + random.IntN(3) {
				i := random.IntN(2 + random.IntN(5))
				if held[values[i]] > 0 && random.IntN(4) > 0 || body == "" && random.IntN(12) == 0 {
					body += " EXEC sp_releaseapplock " + spellings[i] + ", 'Session'"
					o.Errors = o.Errors || held[values[i]] == 0
					held[values[i]] = max(held[values[i]]-1, 0)
				} else {
					body += " EXEC sp_getapplock " + spellings[i] + ", 'Shared', 'Session'"
					held[values[i]] += min(random.IntN(3), 1)
				}
			}
			if random.IntN(3) == 0 {
				body = "IF 1 = 1 BEGIN" + body + " END"
			}
			code, text := newFakeCode([2]string{"p", "CREATE PROC p @P1 sysname, @P2 sysname AS " + body}), body
			j, form := Judge{Code: code}, random.IntN(5)
			if form > 1 {
				text = "EXEC p @P1, @P2"
			}
			if form == 4 {
				j.Code = Unread{}
			}
			v := parameterForms["sp_executesql"](j, text, values[2], values[3])
			st.Apply(&v, o)
			for _, ref := range v.Unread() {
				st.Learn(ref, code.modules["p"], false, time.Time{})
			}
			answerProbe(t, &st, held)
			history = append(history, fmt.Sprintf("form %d: %s with %v, %v: holds %v, pinned by %q", form, body, values[2:], o.Errors, held, pinsOf(&st)))
			if held["a"]+held["b"]+held["c"] > 0 && !st.Pinned() {
				t.Fatalf("seed %d:\n%s", seed, strings.Join(history, "\n"))
			}
		}
	}
}
