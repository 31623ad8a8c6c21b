package storedcode

import (
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"

	"sluice.internal/sluice.git/analysis/statement"
)

// scope says in which schemas a name is looked up.
type scope byte

const (
	inSchema     scope = 's' // the schema that qualifies the name
	inDefault    scope = 'd' // the default schema of the caller, and dbo
	inAnySchema  scope = 'a'
	inSystemCode scope = 'y' // the system's own procedures, which every database lists
	inMaster     scope = 'm' // users' procedures in master, which every database can call
)

// lookupKind says which definitions a lookup finds, and what it derives from them. The values are bits, so
// that a set of kinds has the same type.
type lookupKind byte

const (
	callSummary  lookupKind = 1 << iota // a procedure
	writeSummary                        // the code that a write to a table runs
	querySummary                        // the code that a query of an object runs; see unsearched.go and byname.go
	callFootprints
	queryFootprints
	writeFootprints // all that a write to a table runs or changes; see undo.go
)

// indirect reports whether the lookup summarizes code that runs without an EXEC.
func (l *lookup) indirect() bool { return l.kind == writeSummary || l.kind == querySummary }

func (l *lookup) wantsFootprints() bool { return l.kind >= callFootprints }

// lookup is a name to be resolved.
type lookup struct {
	kind  lookupKind
	scope scope
	// anyUser is set with inDefault if schema is a module's, and the user who runs that module may have
	// another default schema. Otherwise schema is also the user's default schema.
	anyUser  bool
	database string // "" means the catalog's own database
	schema   string
	name     string
}

// newLookup returns the lookup for a reference. The parameter "home" is the referring
// code's default schema, or "" if that is unknown.
func newLookup(ref statement.Reference, home string) lookup {
	l := lookup{kind: callSummary, scope: inSchema, database: ref.Database, schema: ref.Schema, name: ref.Name}
	if ref.Queried {
		l.kind = querySummary
	} else if ref.Triggers {
		l.kind = writeSummary
	}
	switch {
	case l.schema == statement.AnyName, l.schema == "" && home == "":
		l.scope, l.schema = inAnySchema, ""
	case l.schema == "":
		l.scope, l.schema = inDefault, home
	}
	return l
}

// sharesQueryWith reports whether one query can fetch the definitions for both lookups.
func (l *lookup) sharesQueryWith(o *lookup) bool {
	const batchableKinds = callSummary | writeSummary
	return l.database == o.database && l.systemScope() == o.systemScope() && (l.kind == o.kind || l.kind|o.kind == batchableKinds)
}

// appendKey appends the lookup's cache key, up to the end of the schema.
func (l *lookup) appendKey(b []byte) []byte {
	b = append(append(b, byte(l.kind), byte(l.scope)), l.database...)
	if l.anyUser {
		b = append(b, 0)
	}
	return append(append(b, 0), l.schema...)
}

func (l *lookup) key() string { return string(l.appendKey(nil)) + "\x00" + l.name }

// databaseOfKey extracts the database name from a lookup's cache key.
func databaseOfKey(key string) string { return key[2:strings.IndexByte(key, 0)] }

// appendKeyOf appends newLookup(...).key() for a name of the catalog's own database,
// without allocating.
func appendKeyOf(b []byte, triggers bool, n statement.ObjectName, home string) []byte {
	ref := statement.Reference{Triggers: triggers, Queried: n.Queried}
	if string(n.Schema) == statement.AnyName+"\x00" {
		ref.Schema, n.Schema = statement.AnyName, nil
	}
	l := newLookup(ref, home)
	if len(n.Schema) > 0 {
		l.scope, l.schema = inSchema, ""
	}
	b = appendUTF8(l.appendKey(b), n.Schema)
	return appendUTF8(append(b, 0), n.Name)
}

// appendUTF8 appends UTF-16LE text as UTF-8.
func appendUTF8(b, text []byte) []byte {
	unit := func(i int) rune { return rune(text[i]) | rune(text[i+1])<<8 }
	for i := 0; i+1 < len(text); i += 2 {
		r := unit(i)
		if utf16.IsSurrogate(r) && i+3 < len(text) {
			if pair := utf16.DecodeRune(r, unit(i+2)); pair != utf8.RuneError {
				r, i = pair, i+2
			}
		}
		b = utf8.AppendRune(b, r)
	}
	return b
}

// inCatalog reports whether a catalog query can resolve the lookup. Temporary
// procedures are not in the database's catalog, and a string literal does not preserve
// every name: invalid UTF-16 is replaced, and a backslash can join two lines.
func (l *lookup) inCatalog() bool {
	odd := func(r rune) bool { return r == utf8.RuneError || unicode.IsControl(r) }
	return l.name != "" && (l.indirect() || l.name[0] != '#') && !strings.ContainsFunc(l.database+l.schema+l.name, odd)
}

// mayBeSystemCode reports whether the server looks for the procedure in master too.
func (l *lookup) mayBeSystemCode() bool {
	prefix := strings.ToLower(l.name[:min(len(l.name), 3)])
	return prefix == "sp_" || prefix == "xp_" || strings.EqualFold(l.schema, "sys")
}

// systemScope returns the lookup's scope if that is inSystemCode or inMaster. It returns 0 for a
// lookup among the database's own objects.
func (l *lookup) systemScope() scope {
	if l.scope == inSystemCode || l.scope == inMaster {
		return l.scope
	}
	return 0
}

// inManifest reports whether the database's manifest can tell which definitions the lookup finds.
// The lookup must be for an object of the catalog's own database, and the name must be ASCII. For
// other names, only the server knows which spellings its collation treats as equal.
func (l *lookup) inManifest() bool {
	return l.isCallOrWrite() && l.database == "" && l.systemScope() == 0 && printableASCII(l.schema+l.name)
}

// isCallOrWrite reports whether the lookup is for the code of a call or of a write to a table, and not of a query or DDL.
func (l *lookup) isCallOrWrite() bool { return l.kind != querySummary && !l.isDDL() }
