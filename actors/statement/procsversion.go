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
// cases: SQL Server is known to ship it, or the call names the schema sys, where users can create
// nothing.

// shippedVersions are the versioned names that are trusted in any schema.
var shippedVersions = strings.Fields(`
sp_columns_100 sp_columns_100_rowset sp_columns_170 sp_columns_90 sp_datatype_info_100 sp_datatype_info_170 sp_datatype_info_90
sp_indexes_100_rowset sp_procedure_params_100_managed sp_procedure_params_100_rowset sp_procedure_params_90_rowset
sp_provider_types_100_rowset sp_special_columns_100 sp_special_columns_90 sp_sproc_columns_100 sp_sproc_columns_90
sp_statistics_100 sp_table_type_columns_100 sp_tablecollations_100 sp_tablecollations_90
`)

// unversionedName strips the version from a lowercase procedure name, such as sp_columns_100. It
// returns the name unchanged if it has no version, or may refer to a user procedure.
func unversionedName(name string, schema []byte) string {
	if !equalsWord(schema, "SYS") && !slices.Contains(shippedVersions, name) {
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

// classifyCallee classifies the procedure of the current call. Unlike procedureNamed, it also
// considers the call's database and schema, which can show that it is a user procedure.
func (r *reader) classifyCallee(name string) procedure {
	switch p := procedureNamed(name); {
	case p == procMsdb:
		return r.classifyMsdbProcedure()
	case p == procUser && harmlessProcedures[unversionedName(strings.ToLower(name), r.callee.Schema)] == procHarmless:
		return procHarmless
	default:
		return p
	}
}
