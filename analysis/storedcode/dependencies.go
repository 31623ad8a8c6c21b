package storedcode

import (
	"cmp"
	"slices"

	"sluice.internal/sluice.git/analysis/statement"
)

// objectKey is the hashed name of an object in a catalog's own database. A part that is 0 matches any.
type objectKey struct{ schema, name uint32 }

func newObjectKey(schema, name string) objectKey {
	return objectKey{namePartHash(schema), namePartHash(name)}
}

func namePartHash(part string) uint32 {
	if part == "" || part == statement.AnyName || !printableASCII(part) { // only the server can compare non-ASCII names
		return 0
	}
	return max(uint32(nameHash(part)), 1)
}

// maxDependencies limits the names that are kept with a summary. With more, it depends on everything.
const maxDependencies = 512

// dependencies lists the names whose change may alter a summary: all that its code calls or may write,
// directly or not, whether or not they have code now. It is immutable once stored.
type dependencies []objectKey

func (d dependencies) size() int { return 8 * cap(d) }

// with adds the names that a lookup can find.
func (d dependencies) with(l lookup) dependencies {
	if l.database != "" { // a change in another database drops all summaries
		return d
	}
	if l.scope == inDefault {
		d = append(d, newObjectKey("dbo", l.name))
	}
	return append(d, newObjectKey(l.schema, l.name))
}

// noteDependencies records the names in one of a node's definitions. The analysis for the summary skips
// tables without triggers, so this extra pass assumes that every table has triggers.
func (g *graphRead) noteDependencies(n *node, d definition) {
	g.analyzeWith(g.databases[n.database].names.WithAnyTable(), n, d, func(l lookup) *statement.Module {
		n.dependencies = n.dependencies.with(l)
		return noEffectSummary
	})
}

// completeDependencies gives the nodes of a strongly connected component the dependencies of each other
// and of their callees.
func completeDependencies(component []*node) {
	var all dependencies
	for _, n := range component {
		all = append(all.with(n.lookup), n.dependencies...)
		for _, to := range n.edges {
			if !to.onStack {
				all = append(all, to.dependencies...)
			}
		}
	}
	slices.SortFunc(all, func(a, b objectKey) int { return cmp.Or(cmp.Compare(a.name, b.name), cmp.Compare(a.schema, b.schema)) })
	all = slices.Clone(slices.Compact(all))
	if len(all) > maxDependencies {
		all = dependencies{{}}
	}
	for _, n := range component {
		n.dependencies = all
	}
}
