package storedcode

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"sluice.internal/sluice.git/analysis/statement"
)

// In a random graph of procedures and triggers, with cycles, a call pins its client
// for exactly the session state that reachable code leaves, in whatever order the
// graph is first visited.
func TestRandomCallGraphs(t *testing.T) {
	t.Parallel()
	states := []struct{ text, reason string }{
		{opensKey, "open_key"},
		{"SELECT 1 INTO ##t", "global_temp"},
		{"EXEC sp_set_session_context N'k', @v", "session_context"},
		{"EXEC sp_getapplock 'r', 'Shared', 'Session'", "app_lock"},
		{"EXEC @procedure", "unseen_code"},
	}
	check := func(r *rig, seed uint64) {
		random := rand.New(rand.NewPCG(seed, 1))
		n := 1 + random.IntN(25)
		isTable := func(i int) bool { return (seed>>(i%8))&1 == 1 }
		run := func(i int) string {
			if isTable(i) {
				return fmt.Sprintf([]string{"DELETE m%d ", "UPDATE dbo.m%d SET a = 1 "}[random.IntN(2)], i)
			}
			return fmt.Sprintf([]string{"EXEC m%d ", "EXEC dbo.M%d ", "IF @v = 1 EXEC db.dbo.m%d "}[random.IntN(3)], i)
		}
		edges, own := make([][]int, n), make([][]string, n)
		for i := range n {
			for k := 0; k == 0 || isTable(i) && k < 4 && random.IntN(2) == 0; k++ { // a table may have several triggers
				body := "SET NOCOUNT ON "
				for range random.IntN(3) {
					to := random.IntN(n)
					edges[i], body = append(edges[i], to), body+run(to)
				}
				if random.IntN(8) == 0 {
					s := states[random.IntN(len(states))]
					own[i], body = append(own[i], s.reason), body+s.text
				}
				r.create("db", map[bool]func(string, string) object{true: trigger, false: proc}[isTable(i)](fmt.Sprint("m", i), body))
			}
		}
		k := r.app("db")
		for _, root := range random.Perm(n) {
			var want []string
			reached := []int{root}
			for i := 0; i < len(reached); i++ {
				want = append(want, own[reached[i]]...)
				for _, to := range edges[reached[i]] {
					if !slices.Contains(reached, to) {
						reached = append(reached, to)
					}
				}
			}
			got := strings.Fields(k.pins(run(root)))
			slices.Sort(want)
			slices.Sort(got)
			if !slices.Equal(slices.Compact(got), slices.Compact(want)) {
				r.t.Fatalf("seed %d, module %d: pins %v, want %v", seed, root, got, want)
			}
		}
	}
	for seed := range uint64(shortOr(40, 150)) {
		simulate(t, func(r *rig) { check(r, seed) })
	}
}

// If one procedure in a cycle opens a key and another closes it, the caller is
// pinned, because the order of the calls is unknown.
func TestCycleThatOpensAndCloses(t *testing.T) {
	t.Parallel()
	simulate(t, func(r *rig) {
		r.create("db", proc("a", "IF @n > 0 EXEC b "+opensKey), proc("b", "IF @n > 0 EXEC a CLOSE ALL SYMMETRIC KEYS"))
		r.app("db").expect("EXEC b EXEC a", "open_key", "EXEC a", "open_key")
	})
}

// A call graph is fetched level by level, and a dense cycle costs no more than a sparse
// one.
func TestRoundTrips(t *testing.T) {
	t.Parallel()
	simulate(t, func(r *rig) {
		const n = 2 * maxBatch
		var all strings.Builder
		for i := range n {
			fmt.Fprintf(&all, "EXEC p%d ", i)
		}
		r.create("db", proc("root", all.String()))
		for i := range n {
			r.create("db", proc(fmt.Sprint("p", i), all.String()))
		}
		r.app("db").expect("EXEC root", "")
		if got := r.count("definitions"); got != 3 {
			r.t.Errorf("%d queries for a root and two batches", got)
		}
	})
}

// Code that exceeds the read budget pins its callers, and only them.
func TestBudget(t *testing.T) {
	t.Parallel()
	simulate(t, func(r *rig) {
		r.create("db", proc("small", "EXEC leaf"), proc("leaf", "SELECT 1"))
		for i := range maxQueries + 50 {
			r.create("db", proc(fmt.Sprint("chain", i), fmt.Sprint("EXEC chain", i+1)))
		}
		for i := range maxModules + 1 {
			r.databases["db"]["wide"] = append(r.databases["db"]["wide"], proc(fmt.Sprintf("s%d.wide", i), "RETURN"))
		}
		many := ""
		for i := range maxDatabases {
			r.create(fmt.Sprint("d", i), proc("p", "RETURN"))
			many += fmt.Sprintf("EXEC d%d.dbo.p ", i)
		}
		r.create("db", proc("many", many))
		k := r.app("db")
		k.expect("EXEC chain0 EXEC small", "unseen_code", "EXEC small", "", "EXEC chain200", "",
			"EXEC wide", "unseen_code", "EXEC s7.wide", "", "EXEC many", "unseen_code")
		asked := r.count("definitions")
		k.expect("EXEC chain0", "unseen_code")
		if r.count("definitions") != asked {
			r.t.Error("code past the budget was read again")
		}
		r.equal("the pin", k.Procedure(statement.ObjectName{Name: utf16Of("chain0")}).Unseen(), "chain0 references more code than Sluice analyzes")
	})
}

func TestBudgetAdmitsTheDocumentedNumberOfDefinitions(t *testing.T) {
	t.Parallel()
	simulate(t, func(r *rig) {
		var calls strings.Builder
		for i := range maxModules - 1 {
			r.create("db", proc(fmt.Sprint("p", i), "RETURN"))
			fmt.Fprintf(&calls, "EXEC p%d ", i)
		}
		r.create("db", proc("root", calls.String()))
		r.app("db").expect("EXEC root", "")
	})
}

// A batch that writes more tables than are tracked is assumed to fire all triggers of the database.
func TestManyTables(t *testing.T) {
	t.Parallel()
	simulate(t, func(r *rig) {
		text := ""
		for i := range 100 {
			r.create("db", trigger(fmt.Sprint("t", i), "RETURN"))
			text += fmt.Sprintf("DELETE t%d ", i)
		}
		r.app("db").expect(text, "")
		r.create("db", trigger("t99", opensKey))
		r.lib.Changed("db")
		r.app("db").expect(text, "open_key")
	})
}
