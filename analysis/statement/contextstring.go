package statement

import (
	"encoding/binary"
	"slices"
	"strconv"
	"strings"
	"time"

	"sluice.internal/sluice.git/internal/sqlquote"
	"sluice.internal/sluice.git/tds"
)

// A string or binary value in the session context keeps its maximum length, and a string keeps its collation. So its
// literal has a type prefix, unless the client wrote a plain literal itself. A string without COLLATE has the collation of the
// session's current database.

// lengthOf returns the maximum length of a string or binary type, in the unit of its declaration. It is 0 if the
// type is another one, or does not show its length.
func lengthOf(t tds.TypeInfo) int {
	switch {
	case t.PLP():
	case t.ID == tds.TypeNVarChar, t.ID == tds.TypeNChar:
		return t.Size / 2
	case t.ID == tds.TypeBigVarChar, t.ID == tds.TypeBigChar, t.ID == tds.TypeBigVarBinary, t.ID == tds.TypeBigBinary:
		return t.Size
	}
	return 0
}

// lengthOfValue is lengthOf for a column value, which may be a sql_variant. Its properties end with the length.
func lengthOfValue(v tds.Value) int {
	const header = 4 + 2 // the size of the value, its base type, and the size of its properties
	if v.Type.ID != tds.TypeVariant {
		return lengthOf(v.Type)
	}
	if len(v.Raw) < header || v.Raw[header-1] < 2 || len(v.Raw) < header+int(v.Raw[header-1]) {
		return 0
	}
	size := binary.LittleEndian.Uint16(v.Raw[header+int(v.Raw[header-1])-2:])
	return lengthOf(tds.TypeInfo{ID: tds.TypeID(v.Raw[header-2]), Size: int(size)})
}

// lengthAs returns the maximum length that the argument has in a parameter of the declared type, or 0.
func (a *argument) lengthAs(typ string) int {
	if typ == "sql_variant" {
		return a.length
	}
	_, length, _ := strings.Cut(strings.TrimSuffix(typ, ")"), "(")
	n, _ := strconv.Atoi(length) // MAX has no number
	return n
}

// withLength returns the literal of a string or binary argument, given its variable-length type and its plain literal. It
// returns false if the maximum length is unknown.
func (a *argument) withLength(typ, plain string, size int) (string, bool) {
	switch a.value.origin {
	case fromText:
		return plain, true
	case fromFixed:
		return strings.Replace(typ, "var", "", 1) + "(" + itoa(int64(size)) + ") " + plain, true
	}
	return typ + "(" + itoa(int64(a.length)) + ") " + plain, a.length >= max(size, 1)
}

// collationProbe returns a query for the collation of a key's value. It selects NULL for the current database's collation,
// and for a value that is no string.
func collationProbe(key string) string {
	return "SELECT NULLIF(CAST(SQL_VARIANT_PROPERTY(SESSION_CONTEXT(" + sqlquote.Unicode(key) + "), 'Collation') AS nvarchar(128)), " +
		"CAST(DATABASEPROPERTYEX(DB_NAME(), 'Collation') AS nvarchar(128)))"
}

// withCollation adds the result of collationProbe to a literal with a type prefix.
func withCollation(literal string, collation tds.Value) (string, bool) {
	t := valueOf(collation)
	if t.kw == kwNull {
		return literal, true
	}
	name := t.value()
	typ, value, _ := strings.Cut(literal, " ")
	isName := t.kind == tokString && name != "" && !strings.ContainsFunc(name, func(c rune) bool {
		return c != '_' && (c < '0' || c > '9') && (c < 'A' || c > 'Z') && (c < 'a' || c > 'z')
	})
	return "sql_variant CAST(" + value + " AS " + typ + ") COLLATE " + name, isName && usesDatabaseCollation(literal)
}

// usesDatabaseCollation reports whether a stored literal is a string without COLLATE.
func usesDatabaseCollation(literal string) bool {
	typ, _, _ := strings.Cut(literal, "(")
	isPlain := strings.HasPrefix(literal, "'") || strings.HasPrefix(literal, "N'")
	return isPlain || slices.Contains([]string{"char", "nchar", "varchar", "nvarchar"}, typ)
}

// doubtCollations makes ContextQuestion read the strings that have the collation of a database which the session has left.
func (st *State) doubtCollations(digest string, now time.Time) {
	for _, e := range splitKeys(st.Settings.keys) {
		key, literal, _ := strings.Cut(e, keyEnd)
		reason := SessionContext
		if rest, readOnly := strings.CutPrefix(literal, readOnlyMark); readOnly {
			literal, reason = rest, SessionContextReadOnly
		}
		if usesDatabaseCollation(literal) {
			st.pin(reason, key, digest, now).probed = false
		}
	}
}
