package console

import "slices"

// CombinedColumns returns the columns that the rule of a view names, and whether the rule merges rows. The tests that
// run nodes are in an external package, because package node imports this one.
func CombinedColumns(view string) (columns []string, grouped bool) {
	rule := combiningRules[view]
	return slices.Concat(rule.key, rule.sum, rule.highest), rule.grouped
}
