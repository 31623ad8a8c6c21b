package storedcode

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/internal/sqlquote"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
)

// Code whose text the server withholds may leave any state, and may read the host and application names. A
// lookup gives it a summary that says so. The search lists such code in advance, because a transaction cannot
// move to a backend with its client's names later.

const (
	rowUnreadable = 'N' // a module without a readable definition

	// maxUnreadable limits the modules that a search lists. Beyond it, the database counts as partly hidden.
	maxUnreadable = 20_000
)

// UnreadableModule is an encrypted or CLR module.
type UnreadableModule struct {
	Database     string
	Schema, Name string // a DDL trigger has no schema
	kind         string // the type in sys.objects
	key          objectKey
}

// String returns the name in the form that pool.stateless_procedures accepts.
func (m UnreadableModule) String() string { return strings.TrimPrefix(m.Schema+"."+m.Name, ".") }

// FullName is String with the database, unless the module has no schema.
func (m UnreadableModule) FullName() string {
	if m.Schema == "" {
		return m.Name
	}
	return m.Database + "." + m.String()
}

func isTrigger(kind string) bool { return kind == "TR" || kind == "TA" }

func (m UnreadableModule) isQueried() bool { return strings.Contains(searchedTypes, "'"+m.kind+"'") }

// unreadableSelect returns a SELECT for the rowUnreadable rows. After the type, a row has the schema, the
// name, and the name by which a lookup finds the module, separated by NCHAR(1). filter is a further condition
// on the object o.
func unreadableSelect(sys, filter string) string {
	return "SELECT TOP " + strconv.Itoa(maxUnreadable) + " CONCAT(N'N', o.type" + collateBinary + ", c.name" + collateBinary + ", NCHAR(1), o.name" + collateBinary +
		", NCHAR(1), ISNULL(p.name, o.name)" + collateBinary + ") FROM " + sys + "objects o JOIN " + sys + "schemas c ON c.schema_id = o.schema_id" +
		" LEFT JOIN " + sys + "objects p ON p.object_id = o.parent_object_id LEFT JOIN " + sys + "sql_modules m ON m.object_id = o.object_id" +
		" WHERE o.type IN ('P', 'PC', 'TR', 'TA', 'V', 'FN', 'IF', 'TF', 'FS', 'FT') AND o.is_ms_shipped = 0" + filter + " AND m.definition IS NULL"
}

// unreadableDDLSelect is unreadableSelect for the database's DDL triggers.
func unreadableDDLSelect(sys string) string {
	return "SELECT CONCAT(N'NTR', NCHAR(1), t.name" + collateBinary + ", NCHAR(1), t.name" + collateBinary + ")" + databaseTriggers(sys, true) + " AND m.definition IS NULL"
}

// parseUnreadable returns the modules of the rowUnreadable rows, ordered by name.
func parseUnreadable(rows []string) (all []UnreadableModule) {
	for _, row := range taggedRows(rows, rowUnreadable) {
		if f := strings.Split(strings.Clone(row), "\x01"); len(f) >= 3 && len(f[0]) >= 2 {
			all = append(all, UnreadableModule{kind: strings.TrimSpace(f[0][:2]), Schema: f[0][2:], Name: f[1], key: newObjectKey("", f[2])})
		}
	}
	slices.SortFunc(all, compareUnreadable)
	return all
}

func compareUnreadable(a, b UnreadableModule) int {
	return cmp.Or(cmp.Compare(a.Database, b.Database), cmp.Compare(a.Schema, b.Schema), cmp.Compare(a.Name, b.Name))
}

// withUnreadable adds to the names that the database has unreadable code. Triggers count even if they are stateless,
// because they commonly record the client's names. partial means that triggers may be hidden. The caller holds the
// library's lock.
func (c *catalog) withUnreadable(names *statement.Names, partial bool) *statement.Names {
	modules := c.searchFindings.unreadable
	pins := func(m UnreadableModule) bool { return !c.lib.isStateless(c.key.Database, m.Schema, m.Name) }
	switch {
	case slices.ContainsFunc(modules, func(m UnreadableModule) bool { return isTrigger(m.kind) }):
		return names.WithLoginValues(statement.LoginNames).WithUnreadable(true)
	case partial || slices.ContainsFunc(modules, pins):
		return names.WithUnreadable(partial)
	}
	return names
}

// UnreadableModules returns the modules of the cached databases that pin their callers, ordered by database and name.
// It returns at most limit modules, and their total number.
func (l *Library) UnreadableModules(limit int) (first []UnreadableModule, total int) {
	byDatabase := map[string][]UnreadableModule{}
	unlock := l.lock()
	for _, c := range l.catalogs {
		if modules := c.searchFindings.unreadable; len(modules) > 0 {
			byDatabase[c.key.Database] = modules
		}
	}
	unlock()
	for database, modules := range byDatabase {
		modules = untrusted(database, modules, l.statelessPatterns())
		total += len(modules)
		first = append(first, modules[:min(len(modules), limit)]...)
	}
	slices.SortFunc(first, compareUnreadable)
	return first[:min(len(first), limit)], total
}

// untrusted returns the modules of a database that match none of the patterns.
func untrusted(database string, modules []UnreadableModule, patterns []string) (left []UnreadableModule) {
	for _, m := range modules {
		m.Database = database
		if !matchesAny(patterns, database, m.Schema, m.Name) {
			left = append(left, m)
		}
	}
	return left
}

// ListUnreadable asks the server for the modules of a database that would pin their callers. stateless is
// pool.stateless_procedures. The error is ErrPermission if the login may not read the database's definitions.
func ListUnreadable(database string, stateless []string, ask func(Query) ([]string, error)) ([]UnreadableModule, error) {
	sys := sqlquote.Name(database) + ".sys."
	text := unreadableSelect(sys, "") + unionAll + unreadableDDLSelect(sys) + unionAll + endMarkerSelect(database)
	rows, end, err := askForRow(ask, Query{Kind: roundtrip.CatalogSearch, Text: text}, rowEnd)
	if err != nil {
		return nil, err
	}
	if end != string(rowPermission) {
		return nil, ErrPermission
	}
	return untrusted(database, parseUnreadable(rows), stateless), nil
}

// remedies is advice that is appended to a pin's description if another login could read the code.
const remedies = "; set the bucket's username, GRANT VIEW DEFINITION, or list it in pool.stateless_procedures"

// hide marks n as code that cannot be read now, but perhaps after a change of permissions.
func (n *node) hide() {
	n.knowledge = codeHidden
	n.provisional = true
}

// unreadableSummary hides n, and returns the summary for code whose lookup has no result. The summary pins
// callers, unless pool.stateless_procedures lists the name.
func (g *graphRead) unreadableSummary(n *node, schema, why string) *statement.Module {
	return g.pinUnlessStateless(n, UnreadableModule{Schema: schema, Name: n.name}, why, statement.Unreadable)
}

// withheldSummary is unreadableSummary for a definition that the server lists without its text.
func (g *graphRead) withheldSummary(n *node, d definition) *statement.Module {
	why := "is encrypted or hidden" + remedies
	if slices.Contains([]string{"PC", "X", "TA", "FS", "FT"}, d.kind) {
		why = "is not T-SQL; list it in pool.stateless_procedures if it leaves no session state"
	}
	module := UnreadableModule{Schema: d.schema, Name: cmp.Or(d.name, n.name)}
	m := g.pinUnlessStateless(n, module, why, statement.Hidden)
	if !m.Harmless() {
		g.unreadableReason = cmp.Or(g.unreadableReason, module.String()+": "+why)
	}
	if isTrigger(d.kind) { // see withUnreadable
		return m.ReadingNames()
	}
	return m
}

func (g *graphRead) pinUnlessStateless(n *node, module UnreadableModule, why string, pin func(string) *statement.Module) *statement.Module {
	n.hide()
	m := statement.Trusted()
	if !g.source.catalog.lib.isStateless(g.databaseName(n), module.Schema, module.Name) {
		m = pin(module.String() + ": " + why)
	}
	if n.kind == querySummary {
		return m.InQuery()
	}
	return m
}
