package storedcode

import "sluice.internal/sluice.git/actors/statement"

// Until a search has ended, its findings may be outdated. Meanwhile, the objects that it could find are read by
// name when a request or a module names them (querySummary).

// searchedTypes are the objects, besides column defaults, that a search can find.
const searchedTypes = "('V', 'SN', 'FN', 'IF', 'TF')"

// callsFunctionCondition is a SQL condition on a column default k. A call of a user's function needs a schema.
const callsFunctionCondition = "k.definition" + collateBinary + " LIKE N'%.%(%'"

// markUnsearched returns the names with which to analyze code, given whether the database's search is due.
func (d *database) markUnsearched(names *statement.Names, due bool) *statement.Names {
	if due && d.searchable != nil {
		return names.WithUnsearched(d.searchable)
	}
	return names
}

// endSearch stops reading searched objects by name. The caller holds the library's lock, and has
// published the findings.
func (c *catalog) endSearch() {
	c.searchDue.Store(false)
	if !c.evicted && c.databases[""].searchable != nil {
		c.publish()
	}
}

// summaryFromNames returns the effect of writing to an object, or with queried of naming it, if the
// database's names alone determine it. Otherwise it returns nil.
func summaryFromNames(names *statement.Names, name []byte, queried bool) *statement.Module {
	switch {
	case queried && !names.Unsearched(name):
		return names.Searched(name)
	case !queried && !names.Has(name):
		return noEffectSummary
	}
	return nil
}

// isBackendIndependent reports whether n only confirms that an unsearched object does not depend on the backend.
// Its callers then have the summaries that they would have after the search.
func (n *node) isBackendIndependent() bool {
	return n.kind == querySummary && n.knowledge == codeRead && n.module.Same(noEffectSummary)
}
