package statement

import "strings"

// OnlyDescribesServer reports whether a batch, or the procedure name of an RPC, is a single
// call of sp_datatype_info or sp_server_info, in any version, with numbers as arguments. ODBC
// drivers send these when they connect. They read no user data, so they need not run in the
// client's transaction.
func OnlyDescribesServer(utf16 []byte) bool {
	const longest = 200 // bytes
	if len(utf16) > longest {
		return false
	}
	l := lexer{b: utf16[:len(utf16)&^1], final: true}
	var all [maxTokens]token
	n := l.fill(all[:])
	if n == len(all) {
		return false
	}
	toks := all[:n]
	if n > 0 && toks[0].kw == kwExec {
		toks = toks[1:]
	}
	name := parseName(toks)
	isSystemCall := name.last() != nil && name.last().isSystem() && name.n <= 3
	if !isSystemCall || l.unterminated || l.ambiguous {
		return false
	}
	for _, t := range toks[name.size:] {
		if t.kind != tokNumber && t.kind != tokVar && !t.isMark("-,=;") {
			return false
		}
	}
	family := unversionedName(strings.ToLower(name.last().value()), name.objectName().Schema)
	return family == "sp_datatype_info" || family == "sp_server_info"
}
