package statement

import (
	"strings"
	"unicode"

	"sluice.internal/sluice.git/tds"
)

// maxTransactionName is the longest transaction name that SQL Server accepts, in characters.
const maxTransactionName = 32

// ReadTransactionBatch is ReadTransactionText for the SQL of applications. It also accepts a single
// BEGIN, COMMIT or ROLLBACK with comments or a name. The name keeps its case, because SQL Server
// compares transaction names exactly. It rejects a name in a variable, and WITH MARK.
func ReadTransactionBatch(utf16 []byte) (m TransactionText, ok bool) {
	var first [1]token
	if len(utf16)%2 != 0 || lexInto(first[:], utf16) == 0 {
		return m, false
	}
	switch first[0].kw {
	case kwBegin:
		m.Type = tds.TMBegin
	case kwCommit:
		m.Type = tds.TMCommit
	case kwRollback:
		m.Type = tds.TMRollback
	case kwIf:
		return ReadTransactionText(utf16)
	default:
		return m, false
	}
	if m.Name, ok = readTransactionStatement(utf16); ok {
		return m, true
	}
	return ReadTransactionText(utf16)
}

// readTransactionStatement parses a text of the form "verb TRAN [name] [;]".
func readTransactionStatement(utf16 []byte) (name string, ok bool) {
	var toks [5]token
	l, n := lexer{b: utf16, final: true}, 0
	for l.next(&toks[0]); toks[n].kind != tokEnd; l.next(&toks[n]) {
		if n++; n == len(toks) {
			return "", false
		}
	}
	if last := &toks[n-1]; last.kind == tokPunct && last.punct == ';' {
		n--
	}
	switch {
	case l.unterminated, l.ambiguous, toks[1].kw != kwTransaction, n > 3:
		return "", false
	case n == 2:
		return "", true
	}
	return toks[2].value(), isTransactionName(&toks[2])
}

// isTransactionName reports whether the server would certainly accept t as a transaction's name.
func isTransactionName(t *token) bool {
	if t.incomplete || len(t.text) == 0 || len(t.text) > 2*maxTransactionName {
		return false
	}
	name := t.value()
	if t.kind == tokBracket {
		return name[0] != '@' && !strings.ContainsFunc(name, func(r rune) bool { return !unicode.IsPrint(r) || r == unicode.ReplacementChar })
	}
	irregular := func(r rune) bool { return r != '_' && !unicode.IsLetter(r) && !unicode.IsDigit(r) }
	return t.kind == tokWord && (t.kw == noKeyword || t.kw > lastStarter) && !strings.ContainsFunc(name, irregular) &&
		!strings.Contains(nonStarterReservedWords, " "+strings.ToLower(name)+" ")
}

// nonStarterReservedWords are the reserved words of T-SQL that start no statement.
const nonStarterReservedWords = " add all and any as asc authorization between browse by cascade case check clustered coalesce collate column compute" +
	" constraint contains containstable convert cross current current_date current_time current_timestamp current_user cursor database default" +
	" desc disk distinct distributed double dump errlvl escape except exists exit external file fillfactor for foreign freetext freetexttable" +
	" from full function group having holdlock identity identity_insert identitycol in index inner intersect into is join key left like lineno" +
	" load national nocheck nonclustered not null nullif of off offsets on opendatasource openquery openrowset openxml option or order outer" +
	" over percent pivot plan precision primary proc procedure public read references replication restrict right rowcount rowguidcol rule schema" +
	" securityaudit semantickeyphrasetable semanticsimilaritydetailstable semanticsimilaritytable session_user some statistics system_user table" +
	" tablesample textsize then to top tran transaction trigger try_convert tsequal union unique unpivot user values varying view when where with "
