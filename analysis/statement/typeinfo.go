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
	l := newLexer(utf16)
	toks := l.fill(make(tokenList, maxTokens))
	if len(toks) == maxTokens {
		return false
	}
	if toks.kw(0) == kwExec {
		toks = toks[1:]
	}
	name := parseName(toks)
	isSystemCall := name.last() != nil && name.last().isSystem() && name.n <= 3
	if !isSystemCall || !l.isClear() {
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
