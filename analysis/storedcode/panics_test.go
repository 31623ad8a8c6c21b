package storedcode

import (
	"log/slog"
	"testing"

	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/internal/panics"
)

func (r *rig) reportPanics() { r.lib.Panics = &panics.Reporter{Log: slog.New(slog.DiscardHandler)} }

func TestPanicInTheAnalyzerMakesCodeUnreadable(t *testing.T) {
	simulate(t, func(r *rig) {
		r.reportPanics()
		unlock := r.lib.lock()
		g := &graphRead{source: source{catalog: r.lib.catalog(catalogKey{Database: "db"})}}
		unlock()
		analyze := func(n *node) *statement.Module {
			d := definition{kind: "P", schema: "dbo", text: "CREATE PROCEDURE p AS EXEC q"}
			if n.indirect() {
				d = definition{kind: "TR", schema: "dbo", text: "CREATE TRIGGER g ON t AFTER INSERT AS EXEC q"}
			}
			m := g.analyzeWith(statement.NewNames(nil, nil), n, d, func(lookup) *statement.Module { panic("bug") })
			r.equal("knowledge", n.knowledge, codeHidden)
			return m
		}
		r.equal("the procedure", analyze(&node{lookup: lookup{kind: callSummary, name: "p"}}).Unseen(), "dbo.p: could not be analyzed; please report this as a bug")
		r.equal("the trigger", analyze(&node{lookup: lookup{kind: writeSummary, name: "t"}}).Unseen(), "dbo.t: could not be analyzed; please report this as a bug")
		r.equal("panics", r.lib.Panics.Counts()["stored_code"], 2)
	})
}

func TestPanicInATaskFailsOnlyThatAttempt(t *testing.T) {
	for name, inject := range map[string]func(r *rig, bug func()){
		"definitions": func(r *rig, bug func()) { r.beforeQuery("definitions", bug) },
		"check":       func(r *rig, bug func()) { r.beforeQuery("stamp", bug) },
		"search":      func(r *rig, bug func()) { r.beforeQuery("search", bug) },
		"schema":      func(r *rig, bug func()) { r.beforeQuery("schema", bug) },
		"login": func(r *rig, bug func()) {
			r.set(faults{reject: func(*account, string) error { bug(); return nil }})
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(r *rig) {
				r.reportPanics()
				inject(r, func() { panic("bug") })
				k := r.app("db")
				k.pins("EXEC p")
				work(maxRetryDelay, k)
				if r.lib.Panics.Counts()["stored_code"] == 0 {
					t.Error("no panic is counted")
				}
				r.set(faults{})
				work(2*maxRetryDelay, k)
				k.expect("EXEC p", "open_key")
				advanceTime(maxRetryDelay)
				r.equal("posted queries", len(r.lib.holders.posted), 0)
			}, proc("p", opensKey), proc("other.p", "SELECT 1"))
		})
	}
}

// beforeQuery calls f for each query of a kind.
func (r *rig) beforeQuery(kind string, f func()) {
	r.set(faults{fails: func(q query) error {
		if q.kind == kind {
			f()
		}
		return nil
	}})
}
