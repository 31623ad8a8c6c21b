package statement

import (
	"bytes"

	"sluice.internal/sluice.git/analysis/utf16word"
)

// These effects mean that the client's #tables cannot be replaced by copies. Module summaries pass them on.
const (
	exposesTempdb      Effects = 1 << (52 + iota) // a value from tempdb's catalog may be fetched or stored, or that catalog changed
	usesTextPointer                               // TEXTPTR, or a statement that takes its result
	makesTempProcedure                            // CREATE PROCEDURE #p
)

// tempdbScan finds what a text has to do with #tables, apart from creating and dropping them. A restored table has
// another object ID, so an ID or a row of tempdb's catalog may only be tested in a condition.
type tempdbScan struct {
	dots   uint8
	awaits tempdbPart
}

// tempdbPart is the next token of a construct that may expose tempdb's catalog.
type tempdbPart uint8

const (
	awaitsNothing     tempdbPart = iota
	awaitsObject                 // the rest of tempdb.schema.object
	awaitsParenthesis            // after OBJECT_ID
	awaitsArgument
	awaitsArgumentEnd // after a literal that names no temporary object
)

// metadataFunctions take an object's name or ID as a value, so they can reach a #table that the text does not name.
var metadataFunctions = newWordTable(map[bool]string{true: `OBJECT_ID OBJECT_NAME OBJECT_SCHEMA_NAME OBJECT_DEFINITION
	OBJECTPROPERTY OBJECTPROPERTYEX COL_LENGTH COL_NAME COLUMNPROPERTY INDEX_COL INDEXPROPERTY INDEXKEY_PROPERTY STATS_DATE
	IDENT_CURRENT IDENT_INCR IDENT_SEED HAS_PERMS_BY_NAME PERMISSIONS TEXTVALID`})

func (s *tempdbScan) step(sc *scope, t *token) {
	if s.awaits != awaitsNothing || (t.isName() || t.isText()) && (!sc.lex.unlisted || hasShortPrefix(t)) {
		s.follow(sc, t)
	}
}

func (s *tempdbScan) follow(sc *scope, t *token) {
	if s.awaits == awaitsNothing && !isNotable(t) {
		return
	}
	f := &sc.v.reads
	if !f.TempTables && !f.Settled() && mayReachTempTable(t) {
		f.TempTables = true
	}
	if s.awaits != awaitsNothing && s.exposes(t) {
		sc.v.Effects |= exposesTempdb
	}
	switch {
	case t.kw == kwReadtext, t.kw == kwWritetext, t.kw == kwUpdatetext, t.isWord("TEXTPTR"):
		sc.v.Effects |= usesTextPointer
	case sc.inCondition:
	case t.kw == kwObjectID:
		s.awaits = awaitsParenthesis
	case equalsWord(t.text, "tempdb") && t.isName():
		s.awaits, s.dots = awaitsObject, 0
	}
}

// isNotable is false only if t means nothing to tempdbScan.
func isNotable(t *token) bool {
	if t.kind == tokWord || t.kind == tokBracket {
		return t.hasPrefix("#") || tempdbWords.find(t.text) || isMetadataName(t)
	}
	return t.isText()
}

var tempdbWords = newWordTable(map[bool]string{true: "TEMPDB TEXTPTR READTEXT WRITETEXT UPDATETEXT"})

// mayReachTempTable reports whether a query with this token may depend on the session's #tables.
func mayReachTempTable(t *token) bool {
	switch {
	case t.isText():
		return mentionsTempdb(t.text) || t.kind == tokDouble && isMetadataName(t)
	case t.isName():
		return t.hasPrefix("#") || equalsWord(t.text, "tempdb") || isMetadataName(t)
	}
	return false
}

// isMetadataName includes the dynamic management views, and system functions that do the same.
func isMetadataName(t *token) bool {
	if hasShortPrefix(t) {
		return utf16word.HasPrefix(t.text, "DM_") || utf16word.HasPrefix(t.text, "FN_MY_") || utf16word.HasPrefix(t.text, "FN_LISTEXT")
	}
	return metadataFunctions.find(t.text)
}

// hasShortPrefix reports whether a name begins like dm_ or fn_.
func hasShortPrefix(t *token) bool { return len(t.text) > 4 && t.text[4] == '_' }

// mentionsTempdb reports whether a string may name tempdb or a temporary object. Half of another character may
// pass for a number sign.
func mentionsTempdb(text []byte) bool {
	return bytes.IndexByte(text, '#') >= 0 || utf16word.HasPrefix(text, "tempdb") || utf16word.HasPrefix(text, "[tempdb")
}

// exposes consumes a token of the construct that is being read.
func (s *tempdbScan) exposes(t *token) bool {
	part := s.awaits
	s.awaits = awaitsNothing
	switch part {
	case awaitsParenthesis:
		if t.is('(') { // otherwise it is a column
			s.awaits = awaitsArgument
		}
		return false
	case awaitsArgument:
		if t.kind == tokString && !t.incomplete && !mentionsTempdb(t.text) {
			s.awaits = awaitsArgumentEnd
			return false
		}
		return true
	case awaitsArgumentEnd:
		return !t.is(')') && !t.is(',')
	}
	switch {
	case t.is('.'):
		s.dots++
	case s.dots == 0: // tempdb is not followed by an object, as in USE tempdb
		return false
	case s.dots > 1:
		return !t.isName() || isTempdbCatalog(t.text)
	}
	s.awaits = awaitsObject
	return false
}

// isTempdbCatalog reports whether the name of an object in tempdb may be that of a catalog view or procedure.
// Drivers ask for the collations before each bulk load, and a restored table has the same ones.
func isTempdbCatalog(name []byte) bool {
	return !utf16word.HasPrefix(name, "#") && !utf16word.HasPrefix(name, "sp_tablecollations")
}

// noteTempdbCall checks the name of a procedure that an RPC calls.
func noteTempdbCall(sc *scope, n ObjectName) {
	if equalsWord(n.Database, "tempdb") && isTempdbCatalog(n.Name) {
		sc.v.Effects |= exposesTempdb
	}
}
