package connstring

import (
	"regexp"
	"strings"
)

// extendedKeyword is the OLE DB keyword in which ADO passes an ODBC string to the provider MSDASQL.
const extendedKeyword = "extendedproperties"

// spellingPrefix is the key prefix under which settings keeps each value by its own keyword, not the canonical one.
const spellingPrefix = "spelling "

// doubledQuote matches a quoted value that was copied from a string in Visual Basic.
var doubledQuote = regexp.MustCompile(`^""[A-Za-z]`)

// readODBCProvider applies the rules of MSDASQL: Data Source names a DSN, not a server, and Extended Properties has the
// values that the outer string lacks.
func (s settings) readODBCProvider() (mistake error) {
	_, isODBC := cutPrefixFold(s[spellingPrefix+"provider"], "MSDASQL")
	if name := s[spellingPrefix+"datasource"]; isODBC && name != "" {
		s["dsn"] = name
		s["server"] = s[spellingPrefix+"server"]
	}
	text, _ := cutPrefixFold(s[extendedKeyword], "ODBC;")
	if !strings.Contains(text, "=") { // in ADO.NET, the keyword names a database file
		return nil
	}
	inner := settings{}
	mistake = inner.readPairs(text + ";") // the semicolon keeps a # in the last value from being a comment
	for _, row := range synonyms {
		// The inner driver replaces MSDASQL, because it tells the database product.
		if keyword := row[0]; inner[keyword] != "" && (s[keyword] == "" || keyword == "provider" && isODBC) {
			s[keyword] = inner[keyword]
			s[literalPrefix+keyword] = inner[literalPrefix+keyword]
		}
	}
	return mistake
}
