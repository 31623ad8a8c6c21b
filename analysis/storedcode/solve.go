package storedcode

import (
	"cmp"
	"slices"

	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/internal/sqlquote"
	"sluice.internal/sluice.git/tds"
)

// maxPasses bounds how often the definitions in a cycle are analyzed to reach a fixed
// point. Every pass gives each member the result of all others, so the length of the
// cycle does not matter, and two or three passes are enough in practice.
const maxPasses = 6

// visit is the state of a node in Tarjan's algorithm.
type visit struct {
	index, low int // discovery index and low link; 0: not visited
	onStack    bool
}

// solve summarizes the graph one strongly connected component at a time, callees first.
// It returns the nodes that got a summary.
func (g *graphRead) solve(roots []*node) (solved []*node) {
	var stack []*node
	count := 0
	var walk func(n *node)
	walk = func(n *node) {
		count++
		n.visit = visit{count, count, true}
		at := len(stack)
		stack = append(stack, n)
		for _, to := range n.edges {
			if to.index == 0 {
				walk(to)
			}
			if to.onStack {
				n.low = min(n.low, to.low)
			}
		}
		if n.low < n.index {
			return
		}
		component := stack[at:]
		if !n.cached && g.summarize(component) {
			solved = append(solved, component...)
		}
		for _, member := range component {
			member.onStack = false
		}
		stack = stack[:at]
	}
	for _, n := range roots {
		if n.index == 0 {
			walk(n)
		}
	}
	return solved
}

// summarize computes the summary of the nodes in one strongly connected component
// of the call graph. It returns false if they depend on a lookup that has failed or
// was not reached.
func (g *graphRead) summarize(component []*node) bool {
	cyclic, provisional, foreign, known := false, false, false, codeRead
	for _, n := range component {
		if !n.fetched || n.failed || slices.ContainsFunc(n.edges, func(to *node) bool { return !to.onStack && to.module == nil }) {
			return false
		}
		provisional = provisional || n.provisional
		foreign = foreign || n.database != ""
		known = min(known, n.knowledge)
		for _, to := range n.edges {
			cyclic, provisional = cyclic || to.onStack, provisional || to.provisional
			foreign = foreign || to.foreign
			known = min(known, to.knowledge)
		}
	}
	var m *statement.Module
	if cyclic {
		m = g.fixedPoint(component)
	} else {
		m = g.evaluate(component[0])
	}
	for _, n := range component {
		n.module = m
		n.provisional = provisional
		n.callingDefinitions = nil
		n.foreign = foreign
		n.knowledge = known
	}
	completeDependencies(component)
	completeAnalyses(component)
	return true
}

// completeAnalyses stores each node's summary and callees in node.analysis, so that other databases
// can reuse them. The nodes form one strongly connected component, which is shared as a whole. If
// any node or callee cannot be shared, every node's analysis is set to nil.
func completeAnalyses(component []*node) {
	unlisted := func(n *node) bool { return n.analysis == nil || n.provisional || len(n.module.Unread()) > 0 }
	obstructs := func(to *node) bool { return unlisted(to) && !to.isBackendIndependent() }
	local := slices.ContainsFunc(component, func(n *node) bool { return unlisted(n) || slices.ContainsFunc(n.edges, obstructs) })
	for _, n := range component {
		if local {
			n.analysis = nil
			continue
		}
		n.analysis.module = n.module
		n.analysis.dependencies = n.dependencies
		for _, to := range n.edges {
			if !to.isBackendIndependent() {
				n.analysis.callees = append(n.analysis.callees, to.analysis)
			}
		}
	}
}

// fixedPoint summarizes definitions that call each other in a cycle. They share one summary,
// because a call of any of them may run all the others. The analysis repeats until that summary
// stops changing. If it still changes after maxPasses, the code counts as unreadable.
func (g *graphRead) fixedPoint(cycle []*node) *statement.Module {
	m := noEffectSummary
	for range maxPasses {
		for _, n := range cycle {
			n.module = m
		}
		next := m
		for _, n := range cycle {
			next = statement.Join(next, g.evaluate(n))
		}
		if next.Same(m) {
			return m
		}
		m = next
	}
	return statement.Join(m, statement.Unreadable(cycle[0].name+": recursive code that could not be summarized"))
}

// evaluate analyzes a node's definitions with the current summaries of their callees.
func (g *graphRead) evaluate(n *node) *statement.Module {
	m := n.leafSummary
	for _, to := range n.aliases {
		if to.lookup == serverDDLLookup {
			m = mergeSummaries(m, to.module.InOtherDatabase())
		} else {
			m = mergeSummaries(m, to.module)
		}
	}
	for _, d := range n.callingDefinitions {
		m = mergeSummaries(m, g.analyze(n, d, func(l lookup) *statement.Module {
			if to := g.nodes[l]; to != nil {
				return to.module
			}
			return nil // an unknown callee pins the callers
		}))
	}
	return cmp.Or(m, noEffectSummary)
}

// mergeSummaries combines the summaries of two objects that one name may resolve to.
// The first may be nil.
func mergeSummaries(a, b *statement.Module) *statement.Module {
	if a == nil {
		return b
	}
	return statement.Join(a, b)
}

// userSchema returns the default schema of the user who runs d. It returns "" if the summary of n serves
// users with different default schemas, or if d may change the user with EXECUTE AS.
func (g *graphRead) userSchema(n *node, d definition) (schema string) {
	if n.scope != inDefault || n.anyUser {
		return ""
	}
	g.guardAnalyzer(n, func() {
		if f := statement.FootprintOf(d.text, d.kind == "P" || d.kind == "TR"); !f.Impersonates && !f.Partial {
			schema = n.schema
		}
	})
	return schema
}

// analyze summarizes one definition. The callee function supplies the summaries of the
// code that it calls.
func (g *graphRead) analyze(n *node, d definition, callee func(lookup) *statement.Module) *statement.Module {
	return g.analyzeWith(g.databases[n.database].names, n, d, callee)
}

// analyzeWith is analyze with the given names. After a panic, it treats the definition like an encrypted one.
func (g *graphRead) analyzeWith(names *statement.Names, n *node, d definition, callee func(lookup) *statement.Module) (m *statement.Module) {
	code := &moduleCode{g.source.catalog.key.Database, n, d.schema, d.userSchema, names, callee}
	if d.kind == "SN" { // a synonym's base object is resolved with the caller's default schema
		code.schema = d.userSchema
	}
	if g.guardAnalyzer(n, func() { m = analyzeDefinition(statement.Judge{Code: code}, n, d) }) {
		return g.withSignature(n, d, m)
	}
	return g.unreadableSummary(n, d.schema, "could not be analyzed; please report this as a bug")
}

func analyzeDefinition(j statement.Judge, n *node, d definition) *statement.Module {
	switch {
	case n.kind == querySummary && d.kind == "SN":
		return j.Queried("FROM " + d.text)
	case n.kind == querySummary, d.kind == ruleKind:
		return j.Queried(d.text)
	case d.kind == "FK":
		return j.MayWrite(sqlquote.Name(d.schema) + "." + sqlquote.Name(d.text))
	case n.kind == writeSummary && d.kind != "TR":
		return j.MayWrite(d.text)
	case d.kind == "SN":
		return j.Call(d.text)
	}
	return j.Module(d.text)
}

// moduleCode implements statement.Code. It tells the analyzer about the procedures and triggers
// that one definition refers to.
type moduleCode struct {
	catalogDatabase string // the catalog's database
	node            *node  // the node that the definition belongs to
	schema          string // the schema that is searched before dbo for an unqualified name; "": all schemas
	userSchema      string // see definition.userSchema
	names           *statement.Names
	callee          func(lookup) *statement.Module
}

func (c *moduleCode) resolve(triggers bool, n statement.ObjectName) *statement.Module {
	ref := referenceTo(triggers, n)
	home := c.schema
	switch ref.Database {
	case "":
		ref.Database = c.node.database
	case c.catalogDatabase:
		ref.Database, home = "", c.userSchema
		c.node.analysis = nil // not shareable: in another database, the same text refers to different code
	default:
		home = ""
	}
	sameSchema := c.schema != "" && ref.Database == c.node.database && cmp.Or(ref.Schema, home) == c.schema
	if n.Queried && c.node.kind == querySummary && ref.Name == c.node.name && sameSchema {
		return noEffectSummary // the definition names its own object
	}
	if triggers && !n.Queried && ref.Database == c.node.database && !c.names.Has(n.Name) {
		return noEffectSummary
	}
	l := newLookup(ref, home)
	l.anyUser = l.scope == inDefault && home != c.userSchema
	return c.callee(l)
}

func (c *moduleCode) Procedure(n statement.ObjectName) *statement.Module { return c.resolve(false, n) }

func (c *moduleCode) Triggers(n statement.ObjectName) *statement.Module { return c.resolve(true, n) }
func (c *moduleCode) Names() *statement.Names                           { return c.names }

func utf16Of(s string) []byte { return tds.AppendUTF16(nil, s) }
