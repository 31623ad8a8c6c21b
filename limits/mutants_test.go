package limits

import (
	"flag"
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

var simFind = flag.Int("sim.find", 0, "search this many schedules for each rule's mutant, from -sim.first")

// violatingSeeds holds, for each rule, the seed of the first random schedule in which the
// fleet exceeds a limit without that rule. Rules that no random schedule catches are
// in [directed].
var violatingSeeds = map[Rule]uint64{
	RuleReplid: 21, RuleSeq: 2, RuleAllKnown: 1, RuleReturn: 4, RuleFence: 2, RuleReportWait: 5, RuleLoanFirst: 1,
}

// mutantBudget is how many other schedules are tried when a code change has altered the recorded one.
const mutantBudget = 60

// TestMutants disables each rule in turn, and expects a violation.
func TestMutants(t *testing.T) {
	if *simFind > 0 {
		findMutants(t)
		return
	}
	if raceEnabled {
		t.Skip("takes long with the race detector: see raceEnabled")
	}
	for r := range ruleCount {
		seed, ok := violatingSeeds[r]
		if !ok {
			if directed[r] == nil {
				t.Errorf("nothing shows that rule %s is needed", r)
			}
			continue
		}
		t.Run(r.String(), func(t *testing.T) {
			t.Parallel()
			for i := range uint64(mutantBudget) {
				if w := simulate(seed+i, *simLength, 1<<r, false); len(w.violations) > 0 {
					if i > 0 {
						t.Logf("schedule %d shows it now", seed+i)
					}
					return
				}
			}
			t.Errorf("schedules %d to %d are clean without rule %s: search with -sim.find=1000", seed, seed+mutantBudget-1, r)
		})
	}
}

func findMutants(t *testing.T) {
	for r := range ruleCount {
		if *simMutant != "" && *simMutant != r.String() {
			continue
		}
		found := uint64(0)
		start := time.Now()
		for i := range *simFind {
			if w := simulate(*simFirst+uint64(i), *simLength, 1<<r, false); len(w.violations) > 0 {
				found = *simFirst + uint64(i)
				break
			}
		}
		t.Logf("%-14s %6d  %s", r, found, time.Since(start).Round(time.Second))
	}
}

// TestOneSwitch checks that each rule is enforced in exactly one function, because a mutation
// test might otherwise disable only part of it. That function must enforce no other rule.
func TestOneSwitch(t *testing.T) {
	files, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	decidedIn := map[string][]string{}
	for _, f := range files {
		parsed, err := parser.ParseFile(token.NewFileSet(), f, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		for _, d := range parsed.Decls {
			fn, ok := d.(*ast.FuncDecl)
			if !ok {
				continue
			}
			rules := switchesIn(fn)
			for _, r := range rules {
				decidedIn[r] = append(decidedIn[r], fn.Name.Name)
			}
			if len(rules) > 1 {
				t.Errorf("%s decides %v: a rule has a function of its own", fn.Name.Name, rules)
			}
		}
	}
	if len(decidedIn) != int(ruleCount) {
		t.Errorf("%d rules have a switch, there are %d", len(decidedIn), ruleCount)
	}
	for rule, in := range decidedIn {
		if len(in) != 1 {
			t.Errorf("%s is decided in %v", rule, in)
		}
	}
}

// switchesIn returns the rules that a function tests with ruleSet.has.
func switchesIn(fn *ast.FuncDecl) (found []string) {
	ast.Inspect(fn, func(n ast.Node) bool {
		call, ok := n.(*ast.CallExpr)
		if !ok {
			return true
		}
		if has, ok := call.Fun.(*ast.SelectorExpr); ok && has.Sel.Name == "has" && len(call.Args) == 1 {
			if rule, ok := call.Args[0].(*ast.Ident); ok && strings.HasPrefix(rule.Name, "Rule") {
				found = append(found, rule.Name)
			}
		}
		return true
	})
	return found
}
