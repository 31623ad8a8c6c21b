package tsql

import (
	"slices"
	"strings"
)

// dependencyRows returns the rows of sys.sql_expression_dependencies: the objects
// that each view, procedure, function and trigger reads, changes or calls.
func dependencyRows(s *Session) (rows [][]Value) {
	for _, module := range moduleRows(s) {
		toks, err := tokenize(str(module[1]), true)
		if err != nil {
			continue
		}
		var seen []int64
		for _, n := range namesUsed(toks) {
			id, name := identify(s.eng.cat.get(s.db, n.schema, n.name))
			if id == 0 || id == num(module[0]) || slices.Contains(seen, id) {
				continue
			}
			seen = append(seen, id)
			var schema Value
			if n.schema != "" {
				schema = n.schema
			}
			rows = append(rows, []Value{module[0], int64(0), int64(1), "OBJECT_OR_COLUMN", id, schema, name})
		}
	}
	return rows
}

var (
	beforeNames = wordSet("FROM JOIN INTO UPDATE EXEC EXECUTE APPLY MERGE USING REFERENCES ON INSERT DELETE")
	endsFrom    = wordSet("WHERE GROUP ORDER SELECT HAVING UNION SET VALUES WHEN OPTION")
)

// namesUsed returns the names in toks that may refer to objects. It looks in three places: after a
// keyword such as FROM, after a comma in a FROM list, and in a qualified call such as dbo.f(x).
func namesUsed(toks []token) (names []tableName) {
	expected, list := false, false
	for i := 0; i < len(toks); i++ {
		t := toks[i]
		if t.kind == tokIdent && reserved[t.upper] {
			expected = beforeNames[t.upper]
			list = t.upper == "FROM" || list && !endsFrom[t.upper]
			continue
		}
		if t.kind != tokIdent && t.kind != tokQuoted {
			expected = list && t.text == ","
			continue
		}
		parts := []string{t.text}
		for i+2 < len(toks) && toks[i+1].text == "." && (toks[i+2].kind == tokIdent || toks[i+2].kind == tokQuoted) {
			i += 2
			parts = append(parts, toks[i].text)
		}
		called := i+1 < len(toks) && toks[i+1].text == "(" && len(parts) > 1
		if expected || called {
			n := nameOf(parts)
			if n.db == "" || !strings.Contains(n.name, "#") {
				names = append(names, n)
			}
		}
		expected = false
	}
	return names
}
