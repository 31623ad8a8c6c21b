package statement

import (
	"bytes"
	"slices"
	"strings"
	"unicode"

	"sluice.internal/sluice.git/tds"
)

// Limits on a TransactionText.
const (
	maxDriverText        = 200 // bytes of the text that a driver sends
	maxTransactionTokens = 20
	maxTransactionName   = 32 // characters; SQL Server accepts no more
)

var transactionKeywords = []keyword{noKeyword, kwBegin, kwCommit, kwRollback, kwIf, kwTransaction}

// TransactionText is a batch that only begins or ends a transaction,
// represented as the equivalent transaction manager request.
type TransactionText struct {
	tds.TransMgr
	Guarded bool // the batch ends a transaction only if one is open
	First   int  // with BeginNext, the length in bytes of the part that ends the first transaction
}

// ReadTransactionText is ReadTransactionBatch for the texts that drivers send when autocommit is off, if they
// do not use transaction manager requests. It rejects texts with names or comments, which no driver sends.
func ReadTransactionText(utf16 []byte) (m TransactionText, ok bool) {
	if len(utf16) > maxDriverText {
		return m, false
	}
	m, ok = ReadTransactionBatch(utf16)
	return m, ok && m.Name == "" && !bytes.ContainsAny(utf16, "-/")
}

// ReadTransactionBatch parses a batch that only begins or ends a transaction, or ends one and begins the next. Only a
// lone statement may have a name. The name keeps its case, because SQL Server compares transaction names exactly. It
// rejects a name in a variable, and WITH MARK.
func ReadTransactionBatch(utf16 []byte) (m TransactionText, ok bool) {
	if len(utf16)%2 != 0 || !beginsWith(utf16, kwBegin, kwCommit, kwRollback, kwIf) {
		return m, false
	}
	toks := make(tokenList, 0, maxTransactionTokens)
	s := newSyntax(utf16)
	for s.next() {
		isOtherKeyword := s.prev != kwTransaction && !slices.Contains(transactionKeywords, s.tok.kw) // a name may be one
		if isOtherKeyword || len(toks) == maxTransactionTokens {
			return m, false
		}
		toks = append(toks, s.tok)
	}
	if s.malformed || s.depth > 0 || !s.lex.isClear() {
		return m, false
	}
	return toks.transactionText(utf16)
}

// beginsWith reports whether the first token of a text, apart from semicolons, is one of the keywords.
func beginsWith(utf16 []byte, keywords ...keyword) bool {
	s := NewScanner(utf16)
	for s.Next() && s.Is(';') {
	}
	return s.tok.kw.in(keywords...)
}

// transactionText parses the tokens of a whole text.
func (toks tokenList) transactionText(utf16 []byte) (m TransactionText, ok bool) {
	at := toks.skipSemicolons(0)
	if toks.kw(at) == kwIf { // a WHILE may commit several times
		at, m.Guarded = toks.skipGuard(at)
	}
	s, ok := toks.transactionAt(at)
	m.Type, at = s.kind, toks.skipSemicolons(s.next)
	isLone := at == len(toks) && !m.Guarded
	switch {
	case !ok:
		return m, false
	case s.named:
		m.Name = toks[s.next-1].value()
		return m, isLone && isTransactionName(&toks[s.next-1])
	case s.kind == tds.TMBegin:
		return m, isLone
	}
	if next, ok := toks.transactionAt(at); ok && next.kind == tds.TMBegin && !next.named {
		m.BeginNext, m.First = true, toks[at].offsetIn(utf16)
		at = toks.skipSemicolons(next.next)
	}
	return m, at == len(toks)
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
	return t.kind == tokWord && !t.isStarter() && !strings.ContainsFunc(name, irregular) &&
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
