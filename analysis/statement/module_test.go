package statement

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
)

// node is a statement of a random program, which can be written out and run.
type node struct {
	op         string
	n          int // index of the name that the statement uses
	body, more []node
}

var leaves = map[string]string{
	"take": "EXEC @r = sp_getapplock 'l%d', 'Shared', 'Session';", "give": "EXEC sp_releaseapplock 'l%d', 'Session';",
	"open": "OPEN SYMMETRIC KEY k%d DECRYPTION BY CERTIFICATE c;", "close": "CLOSE SYMMETRIC KEY k%d;",
	"call": "EXEC p%d;", "return": "RETURN %d;", "fail": "UPDATE t SET a = 1 / %d;", "throw": "THROW 5000%d, 'x', 1;",
	"all": "CLOSE ALL SYMMETRIC KEYS; -- %d\n", "try take": "EXEC @r = sp_getapplock 'l%d', 'Shared', 'Session'; IF @r < 0 RETURN;",
}

func randomProgram(rnd *rand.Rand, depth, procedures int) (list []node) {
	ops := strings.Split("take,give,give,open,close,close,call,return,fail,throw,all,try take,if,if,while,try,try", ",")
	for range 1 + rnd.IntN(4) {
		s := node{op: ops[rnd.IntN(len(ops))], n: rnd.IntN(2)}
		if s.op == "call" {
			s.n = rnd.IntN(procedures)
		}
		if leaves[s.op] == "" {
			if depth == 0 {
				continue
			}
			s.body, s.more = randomProgram(rnd, depth-1, procedures), randomProgram(rnd, depth-1, procedures)
		}
		list = append(list, s)
	}
	return list
}

func programText(list []node) (text string) {
	for _, s := range list {
		switch s.op {
		case "if":
			text += "IF @x = 1 BEGIN " + programText(s.body) + " END ELSE BEGIN " + programText(s.more) + " END; "
		case "while":
			text += "WHILE @x = 1 BEGIN " + programText(s.body) + " END; "
		case "try":
			text += "BEGIN TRY " + programText(s.body) + " END TRY BEGIN CATCH " + programText(s.more) + " END CATCH; "
		default:
			text += fmt.Sprintf(leaves[s.op], s.n) + " "
		}
	}
	return text
}

// machine interprets the random programs. After an error, it skips to the next CATCH.
type machine struct {
	rnd        *rand.Rand
	procedures [][]node
	held       map[string]int // count of each piece of session state, by pin name
	calls      int
}

const (
	goesOn = iota
	returned
	raised
)

func (m *machine) run(list []node) int {
	for _, s := range list {
		if how := m.step(s); how != goesOn {
			return how
		}
	}
	return goesOn
}

func (m *machine) step(s node) (how int) {
	lock, key, heads := fmt.Sprint("l", s.n), fmt.Sprint(symmetricKey, "k", s.n), m.rnd.IntN(2) == 0
	switch s.op {
	case "try take":
		if heads {
			return returned
		}
		m.held[lock]++
	case "take":
		m.held[lock]++
	case "give":
		m.held[lock] = max(m.held[lock]-1, 0)
	case "open":
		m.held[key] = 1
	case "close":
		m.held[key] = 0
	case "all":
		m.held[symmetricKey+"k0"], m.held[symmetricKey+"k1"] = 0, 0
	case "return":
		return returned
	case "fail", "throw":
		if heads || s.op == "throw" {
			return raised
		}
	case "call":
		if m.calls++; m.calls > 32 || m.run(m.procedures[s.n]) == raised {
			return raised
		}
	case "if":
		if heads {
			return m.run(s.body)
		}
		return m.run(s.more)
	case "while":
		for how == goesOn && m.rnd.IntN(2) == 0 {
			how = m.run(s.body)
		}
	case "try":
		if how = m.run(s.body); how == raised {
			how = m.run(s.more)
		}
	}
	return how
}

// Summaries of mutually recursive procedures converge, stay small, and have a pin for all state that
// running the procedures leaves behind.
func TestCyclicCallGraphs(t *testing.T) {
	rnd := rand.New(rand.NewPCG(29, 1))
	for range 300 {
		m := machine{rnd: rnd, procedures: make([][]node, 1+rnd.IntN(5))}
		s, all := newFakeCode(), ""
		for i := range m.procedures {
			m.procedures[i] = randomProgram(rnd, 2, len(m.procedures))
			s.modules[fmt.Sprint("p", i)] = Nothing()
			all += fmt.Sprintf("\np%d: %s", i, programText(m.procedures[i]))
		}
		j := Judge{Code: s}
		for round, changed := 0, true; changed; round++ {
			if changed = false; round > 12 {
				t.Fatalf("no fixed point: %s", all)
			}
			for i, p := range m.procedures {
				name := fmt.Sprint("p", i)
				before, now := s.modules[name], j.Module("CREATE PROC p AS "+programText(p))
				next := Join(before, now)
				if !next.Same(Join(now, before)) || !next.Same(Join(next, now)) || next.Size() > 1<<10 {
					t.Fatalf("%s: %+v of %+v and %+v%s", name, next, before, now, all)
				}
				s.modules[name], changed = next, changed || !next.Same(before)
			}
		}
		for i, p := range m.procedures { // one more round restores the precision that Join has lost
			s.modules[fmt.Sprint("p", i)] = j.Module("CREATE PROC p AS " + programText(p))
		}
		for range 5 {
			var st State
			m.held = map[string]int{}
			for range 4 {
				request := randomProgram(rnd, rnd.IntN(3), len(m.procedures))
				v := j.Batch(u16(programText(request)), true, Settings{})
				m.calls, all = 0, all+"\nrequest: "+programText(request)
				st.Apply(&v, Outcome{Errors: m.run(request) == raised})
				for name, n := range m.held {
					if n > 0 && !slices.ContainsFunc(st.pins, func(p Pin) bool { return p.Name == name }) {
						t.Fatalf("%s is held, but the pins are %q%s", name, pinsOf(&st), all)
					}
				}
			}
		}
	}
}

func repeated(n int, format string) string {
	var b strings.Builder
	for i := range n {
		b.WriteString(strings.ReplaceAll(format, "%d", fmt.Sprint(i)) + " ")
	}
	return b.String()
}

// A module that exceeds maxChanges has one pin for all its state, or none if it ends all that state.
func TestModuleBudget(t *testing.T) {
	for body, want := range map[string]string{
		repeated(500, "SELECT 1 a INTO ##t%d"):                                               "unseen_code " + overflowPinName,
		repeated(500, "SELECT 1 a INTO ##t%d") + "EXEC sp_setapprole 'r', 'p'":               "app_role " + overflowPinName + " | unseen_code " + overflowPinName,
		repeated(500, "DECLARE c%d CURSOR FOR SELECT 1 DEALLOCATE c%d"):                      "",
		repeated(500, "DECLARE c%d CURSOR FOR SELECT 1 DEALLOCATE c%d") + "DBCC TRACEON (1)": "trace_flag 1",
		repeated(500, "EXEC sp_getapplock 'l', 'Shared', 'Session'"):                         "app_lock l",
	} {
		s := newFakeCode([2]string{"p", "CREATE PROC p AS " + body})
		v := Judge{Code: s}.Batch(u16("EXEC p"), true, Settings{})
		if got, size := formatVerdict(&v, 0), s.modules["p"].Size(); got != want || size > 1<<10 {
			t.Errorf("%.60s: %d bytes, got %q, want %q", body, size, got, want)
		}
	}
	m := Judge{Code: Unread{}}.Module("CREATE PROC p AS " + repeated(3, "EXEC b EXEC a"))
	if want := []Reference{{Name: "a"}, {Name: "b"}}; !slices.Equal(m.Unread(), want) {
		t.Errorf("unread: %v", m.Unread())
	}
}

// A long request keeps a bounded number of events, and is pinned only for the state that it leaves.
func TestLongRequestsAreBounded(t *testing.T) {
	const take, give = "EXEC sp_getapplock 'l', 'Shared', 'Session' ", "EXEC sp_releaseapplock 'l', 'Session' "
	j := Judge{Code: newFakeCode([2]string{"paired", "CREATE PROC p AS " + take + give})}
	tooMuch := "not_understood " + overflowPinName
	for _, c := range []struct{ first, each, last, want string }{
		{"", "EXEC p EXEC q EXEC p", "", "unseen_code p | unseen_code q"},
		{"", "EXEC paired EXEC ('EXEC paired')", "", ""},
		{"", "IF @x = 1 BEGIN " + take + give + "END", "", ""},
		{"", "SET IDENTITY_INSERT t%d ON SET IDENTITY_INSERT t%d OFF", "", ""},
		{"CREATE TABLE #kept (a int) ", "CREATE TABLE #t (a int) DROP TABLE #t", "", "temp_table #kept"},
		{"CREATE TABLE #kept (a int) ", take + give, "DROP TABLE #kept", ""},
		{take + take, take + give, give, "app_lock l"},
		{"CREATE TABLE #t (a int) BEGIN TRAN DROP TABLE #t ROLLBACK ", take + give, "", "temp_table #t"},
		{"EXECUTE AS USER = 'u' ", "DECLARE c%d CURSOR FOR SELECT 1", "", tooMuch},
	} {
		v := j.Batch(u16(c.first+repeated(3*maxEvents, c.each)+c.last), true, Settings{})
		got := formatVerdict(&v, 0)
		if c.want == tooMuch && strings.Contains(got, tooMuch) && strings.Contains(got, "execute_as") {
			got = tooMuch // ignore the most recent pins, which are still listed by name
		}
		if got != c.want || len(v.events) > maxEvents {
			t.Errorf("%s: %d events, got %.200q, want %q", c.each, len(v.events), got, c.want)
		}
	}
	var calls []byte
	for i := range 3 * maxUnread {
		calls = append(append(calls, byName(fmt.Sprint("p", i))...), 0xFF)
	}
	v := Judge{Code: Unread{}}.RPC(calls, true, Settings{})
	var st State
	st.Apply(&v, Outcome{})
	for _, ref := range v.Unread() {
		st.Learn(ref, Nothing(), false, time.Time{})
	}
	if len(v.Unread()) != maxUnread || len(v.events) > 1 || !st.Pinned() {
		t.Errorf("%d references, %d events, pinned by %q", len(v.Unread()), len(v.events), pinsOf(&st))
	}
}

// Stored code may be analyzed after it ran. The order of those analyses does not affect the result.
func TestLearn(t *testing.T) {
	const take, give = "EXEC sp_getapplock 'l', 'Shared', 'Session' ", "EXEC sp_releaseapplock 'l', 'Session' "
	s := newFakeCode([2]string{"take", "CREATE PROC p AS " + take}, [2]string{"give", "CREATE PROC p AS " + give},
		[2]string{"paired", "CREATE PROC p AS " + take + give}, [2]string{"quiet", "CREATE PROC p AS SELECT 1"},
		[2]string{"forget", "CREATE PROC p AS SET CONTEXT_INFO 0x"})
	for _, c := range []struct {
		text   string
		errors bool
		want   string
		asks   bool
	}{
		{"EXEC take EXEC give EXEC take", false, "app_lock l", true},
		{take + "EXEC give EXEC quiet", false, "app_lock l", true},
		{"EXEC other.dbo.take EXEC give", false, "app_lock l", false},
		{"EXEC paired EXEC quiet", false, "", false},
		{"EXEC paired EXEC quiet", true, "app_lock l", true},
		{"BEGIN TRY EXEC paired END TRY BEGIN CATCH END CATCH", false, "app_lock l", true},
		{"EXEC forget", true, "set_option CONTEXT_INFO", true},
		{"EXEC a.quiet EXEC never.quiet", false, "unseen_code quiet", false},
	} {
		v := Judge{Code: Unread{}}.Batch(u16(c.text), true, Settings{})
		refs := slices.Clone(v.Unread())
		for range 2 {
			var st State
			st.Apply(&v, Outcome{Errors: c.errors})
			for _, ref := range refs {
				if ref.Schema != "never" {
					st.Learn(ref, s.modules[ref.Name], false, time.Time{})
				}
			}
			if got := pinsOf(&st); got != c.want || st.Readable() != c.asks {
				t.Errorf("%s, learned as %v: pinned by %q, asks %v", c.text, refs, got, st.Readable())
			}
			slices.Reverse(refs)
		}
	}
}
