package storedcode

import "sluice.internal/sluice.git/analysis/statement"

// Until a search has ended, its findings may be outdated. Meanwhile, the objects that it could find are read by
// name when a request or a module names them (querySummary).

// searchedTypes are the objects, besides tables' expressions, that a search can find.
const searchedTypes = "('V', 'SN', 'FN', 'IF', 'TF', 'FS', 'FT')"

// callsFunctionCondition is a SQL condition on a column default k. A call of a user's function needs a schema.
const callsFunctionCondition = "k.definition" + collateBinary + " LIKE N'%.%(%'"

// endSearch records that the search is done, so that the objects it covers are not looked up by name
// any more. The caller holds the library's lock, and has published the findings.
func (c *catalog) endSearch() {
	c.searchDue.Store(false)
	if !c.evicted && c.databases[""].searchable != nil {
		c.publish()
	}
}

// summaryFromNames returns the summary of a write to an object or, if queried is set, of a query of it.
// It returns nil unless the database's lists of names determine that summary without a lookup.
func summaryFromNames(names *statement.Names, name []byte, queried bool) *statement.Module {
	switch {
	case queried && !names.Unsearched(name):
		if m := names.Searched(name); !m.Same(noEffectSummary) {
			return m
		}
		return noEffectSummary
	case !queried && !names.Has(name):
		return noEffectSummary
	}
	return nil
}

// isBackendIndependent reports whether n is an object that was read by name, and depends neither on the backend
// nor on another database. Its callers then have the summaries that they would have without that lookup.
func (n *node) isBackendIndependent() bool {
	return n.kind == querySummary && n.knowledge == codeRead && !n.foreign && n.module.Same(noEffectSummary)
}
