package statement

import (
	"slices"
	"strings"
)

// Drivers call catalog procedures by versioned names, such as sp_columns_100 and
// sp_indexes_100_rowset. Each has the same effect on the session as the unversioned procedure, and new
// releases of SQL Server add more.
//
// But a user could create a procedure named sp_columns_999. So a versioned name is trusted in only two
// cases: procedureTable lists it, or the call names the schema sys, where users can create
// nothing.

// unversionedName strips the version from a lowercase procedure name, such as sp_columns_100. It
// returns the name unchanged if it has no version, or may refer to a user procedure.
func unversionedName(name string, schema []byte) string {
	if !equalsWord(schema, "SYS") && procedureNamed(name) == procUser {
		return name
	}
	words := strings.Split(name, "_")
	for i, word := range words {
		if word != "" && strings.Trim(word, "0123456789") == "" {
			return strings.Join(slices.Delete(words, i, i+1), "_")
		}
	}
	return name
}

// traitsOf returns the row of procedureTable for a name, or else for its unversioned form.
func traitsOf(name string, schema []byte) procedureTraits {
	name = strings.ToLower(name)
	if traits, ok := systemProcedures[name]; ok {
		return traits
	}
	return systemProcedures[unversionedName(name, schema)]
}

// traitsOfQualifiedName is traitsOf for a name in a string, such as [sys].sp_tables.
func traitsOfQualifiedName(text string) procedureTraits {
	parsed, rest := lexName(new([maxNameTokens]token), toUTF16(text))
	if parsed.last() == nil || parsed.n > 3 || len(rest) > 0 {
		return procedureTraits{}
	}
	return traitsOf(parsed.last().value(), parsed.objectName().Schema)
}

// classifyCallee classifies the procedure of the current call. Unlike procedureNamed, it also
// considers the call's database and schema, which can show that it is a user procedure.
func classifyCallee(sc *scope, name string) procedure {
	switch p := procedureNamed(name); {
	case p == procMsdb:
		return classifyMsdbProcedure(sc)
	case p == procUser && traitsOf(name, sc.callee.Schema).effect == procHarmless:
		return procHarmless
	default:
		return p
	}
}
