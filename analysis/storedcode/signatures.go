package storedcode

import (
	"cmp"

	"sluice.internal/sluice.git/analysis/statement"
)

// A signature can give a module VIEW SERVER STATE, which its caller lacks. So the caller's permission does not show whether
// that module's list of sessions has only one row. A signature is no part of the definition, and may leave the module's
// date unchanged, so each check has a fingerprint of its own for them.

const (
	rowSignatures = 'g' // a fingerprint of the signed modules; empty if there are none
	rowSigned     = 'j' // the name of a signed module
)

// signaturesStamp returns a statement for the rowSignatures row, and for the rowSigned rows if the query lists tables.
// sys is the qualified schema of the catalog views.
func signaturesStamp(sys string, tables listing) string {
	from := " FROM " + sys + ".crypt_properties k JOIN " + sys + ".objects o ON o.object_id = k.major_id WHERE k.class = 1 AND o.is_ms_shipped = 0"
	text := "SELECT CONCAT(N'g', " + sumOfHashes("o.object_id", "o.name"+collateBinary) + ")" + from
	if tables != noTables {
		text += unionAll + "SELECT DISTINCT CONCAT(N'j', o.name" + collateBinary + ")" + from
	}
	return " IF CAST(SERVERPROPERTY(N'EngineEdition') AS int) IN (2, 3, 4, 5, 8) AND NOT " + onBabelfish + " " + text
}

// readSignatures records the rows of signaturesStamp. Databases share summaries only if the same names are signed.
func (d *database) readSignatures(rows []string) {
	d.signatures, _ = findTaggedRow(rows, rowSignatures)
	names := taggedRows(rows, rowSigned)
	if names == nil {
		return
	}
	d.signed = statement.NewNames(names, nil)
	for _, name := range names {
		d.namesHash += hashOf(string(rowSigned) + name)
	}
}

func (d *database) isSigned(name string) bool {
	return d != nil && d.signed != nil && d.signed.Has(utf16Of(name))
}

// withSignature adjusts the summary m of definition d.
func (g *graphRead) withSignature(n *node, d definition, m *statement.Module) *statement.Module {
	if g.databases[n.database].isSigned(cmp.Or(d.name, n.name)) {
		return m.Signed()
	}
	return m
}

// signedFunctionLists reports whether a signed function lists sessions. The findings of a search do not show which
// objects use that function, so all that list sessions are then read by name.
func (d *database) signedFunctionLists(uses map[string]statement.BackendUse) bool {
	if d.signed == nil {
		return false
	}
	for name, use := range uses {
		if use.ListsSessions() && d.isSigned(name) {
			return true
		}
	}
	return false
}
