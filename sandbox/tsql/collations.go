package tsql

import (
	"strings"
	"unique"
)

// namedCollation is the collation that a column was declared with. The zero value is the server's collation.
// It shows in the catalog and in result metadata, but changes neither comparisons nor the code page.
type namedCollation struct{ name unique.Handle[string] }

func collationNamed(name string) namedCollation {
	if strings.EqualFold(name, collationName) || strings.EqualFold(name, "database_default") {
		return namedCollation{}
	}
	return namedCollation{unique.Make(name)}
}

func (c namedCollation) String() string {
	if c == (namedCollation{}) {
		return collationName
	}
	return c.name.Value()
}

// wire returns the collation as in TYPE_INFO (MS-TDS 2.2.5.1.2), always with the locale 1033.
func (c namedCollation) wire() [5]byte {
	if c == (namedCollation{}) {
		return collation
	}
	name := strings.ToUpper(c.name.Value())
	switch {
	case strings.Contains(name, "_BIN2"):
		return [5]byte{0x09, 0x04, 0x00, 0x02}
	case strings.Contains(name, "_BIN"):
		return [5]byte{0x09, 0x04, 0x00, 0x01}
	}
	flags := byte(0xC0) // ignore kana and width
	if strings.Contains(name, "_CI") {
		flags |= 0x10
	}
	if strings.Contains(name, "_AI") {
		flags |= 0x20
	}
	return [5]byte{0x09, 0x04, flags}
}

// collationValue is collation_name in the catalog: NULL for a type without a collation.
func (t typ) collationValue() Value {
	if !t.isString() || t.kind == kXML {
		return nil
	}
	return t.collation.String()
}
