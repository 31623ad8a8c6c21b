package statement

import (
	"bytes"
	"math"
	"slices"
	"strings"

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
	depth          int32 // nesting of parentheses
	conditionDepth int32 // the depth at which the outermost open condition began
	inCondition    bool
	afterOperand   bool // the last token ended an operand, so a parenthesis begins a statement
	dots           uint8
	awaits         tempdbPart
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
// The prefixes are those of the dynamic management views, and of system functions that do the same.
var (
	metadataFunctions = strings.Fields(`OBJECT_ID OBJECT_NAME OBJECT_SCHEMA_NAME OBJECT_DEFINITION OBJECTPROPERTY OBJECTPROPERTYEX
COL_LENGTH COL_NAME COLUMNPROPERTY INDEX_COL INDEXPROPERTY INDEXKEY_PROPERTY STATS_DATE IDENT_CURRENT IDENT_INCR IDENT_SEED
HAS_PERMS_BY_NAME PERMISSIONS TEXTVALID`)
	metadataPrefixes = []string{"DM_", "FN_MY_", "FN_LISTEXT"}

	// Words other than keywords that begin or end a condition.
	conditionOpeners = []string{"WHERE", "WHEN", "HAVING"}
	conditionClosers = []string{"THEN", "JOIN", "APPLY"}
)

// notableNames has a bit for the length of each name that tempdbScan looks for, by its first two characters. It lets
// the scan pass over other names with one test.
var notableNames = func() (lengths [1 << 10]uint32) {
	for _, w := range slices.Concat(metadataFunctions, conditionOpeners, conditionClosers, []string{"TEMPDB", "TEXTPTR"}) {
		lengths[initials(w[0], w[1])] |= 1 << len(w)
	}
	for _, w := range metadataPrefixes {
		lengths[initials(w[0], w[1])] = math.MaxUint32
	}
	return lengths
}()

// isNotable is false only if name, in UTF-16LE, means nothing to tempdbScan.
func isNotable(name []byte) bool {
	return len(name) > 0 && name[0] == '#' || len(name) >= 4 && notableNames[initials(name[0], name[2])]>>min(len(name)/2, 31)&1 != 0
}

// followTempdb checks a token, after the reader has handled it.
func (r *reader) followTempdb(t *token) {
	s := &r.tempdb
	switch {
	case s.awaits != awaitsNothing, t.kw != noKeyword:
	case t.kind == tokWord || t.kind == tokBracket:
		if !isNotable(t.text) {
			s.afterOperand = t.kind == tokBracket
			return
		}
	case t.kind == tokPunct && t.punct != '(' && t.punct != ')' && (!s.inCondition || t.punct != ',' && t.punct != ';'):
		s.afterOperand = false
		return
	}
	r.scanTempdb(t)
}

func (r *reader) scanTempdb(t *token) {
	s, f := &r.tempdb, &r.v.reads
	if !f.TempTables && !f.Settled() && mayReachTempTable(t) {
		f.TempTables = true
	}
	if s.awaits != awaitsNothing && s.exposes(t) {
		r.v.Effects |= exposesTempdb
	}
	s.followCondition(t)
	switch {
	case t.kw == kwReadtext, t.kw == kwWritetext, t.kw == kwUpdatetext, t.kind == tokWord && equalsWord(t.text, "TEXTPTR"):
		r.v.Effects |= usesTextPointer
	case s.inCondition:
	case t.kw == kwObjectID:
		s.awaits = awaitsParenthesis
	case equalsWord(t.text, "tempdb") && t.isName():
		s.awaits, s.dots = awaitsObject, 0
	}
}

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

func isMetadataName(t *token) bool {
	hasPrefix := func(prefix string) bool { return utf16word.HasPrefix(t.text, prefix) }
	return isNotable(t.text) && (t.isOneOf(metadataFunctions) || slices.ContainsFunc(metadataPrefixes, hasPrefix))
}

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

// followCondition tracks whether the tokens are part of a condition, including its subqueries. In doubt, the
// condition has ended.
func (s *tempdbScan) followCondition(t *token) {
	afterOperand := s.afterOperand
	s.afterOperand = t.is(')') || t.kw == kwNull || t.kind != tokPunct && t.kind != tokWord
	if t.is(')') {
		s.depth--
	}
	switch {
	case !s.inCondition:
		s.inCondition, s.conditionDepth = opensCondition(t), s.depth
	case s.depth < s.conditionDepth:
		s.inCondition = false
	case s.depth == s.conditionDepth && !opensCondition(t):
		s.inCondition = !closesCondition(t) && (!t.is('(') || !afterOperand)
	}
	if t.is('(') {
		s.depth++
	}
}

func opensCondition(t *token) bool {
	if t.kw != noKeyword {
		return t.kw == kwIf || t.kw == kwWhile || t.kw == kwOn
	}
	return t.kind == tokWord && t.isOneOf(conditionOpeners)
}

func closesCondition(t *token) bool {
	if t.kw != noKeyword {
		return t.kw < lastStarter || canStartStatement(t.kw)
	}
	return t.is(';') || t.is(',') || t.kind == tokWord && t.isOneOf(conditionClosers)
}

// noteTempdbCall checks the name of a procedure that an RPC calls.
func (r *reader) noteTempdbCall(n ObjectName) {
	if equalsWord(n.Database, "tempdb") && isTempdbCatalog(n.Name) {
		r.v.Effects |= exposesTempdb
	}
}
