package statement

import (
	"strings"

	"sluice.internal/sluice.git/analysis/readonly"
	"sluice.internal/sluice.git/analysis/utf16word"
)

// readScan is the state of the search for a readonly.Obstacle in one text. It looks at tokens at any
// depth, and does not depend on where the reader thinks that a statement ends.
type readScan struct {
	statements statementFilter
	queries    clauseFilter

	scratch       scratchFilter
	impersonation impersonationFilter
}

// statementFilter accepts only the statements that leave no write, lock or other state in a transaction.
type statementFilter struct {
	inStatement     bool // a token has been read since the last semicolon or label
	wantsColon      bool // the statement began with an unknown word, which must be a label
	afterColon      bool
	hasOffset       bool // the query has an OFFSET clause
	afterRows       bool // the last token ended that clause
	hasBegin        bool // the text has BEGIN TRANSACTION
	afterBegin      bool // the last token ended those words
	hasNamedBegin   bool // a name may have followed them
	hasUse, hasLoop bool // the text has USE; it has WHILE or GOTO
}

// step consumes a token. inCall means that the reader considers the token part of a procedure call.
func (f *statementFilter) step(t *token, prev keyword, inCall bool) readonly.Obstacle {
	first, label, afterRows := !f.inStatement, f.wantsColon, f.afterRows
	f.inStatement = !t.is(';') && (!t.is(':') || f.afterColon) // two colons are an operator
	f.afterColon = t.is(':')
	f.wantsColon = false
	f.afterRows = f.hasOffset && isAmong(t.text, "ROWS", "ROW")
	f.hasNamedBegin = f.hasNamedBegin || f.afterBegin && t.kind != tokPunct && !t.isStarter()
	f.afterBegin = t.kw == kwTransaction && prev == kwBegin
	f.hasBegin = f.hasBegin || f.afterBegin
	switch {
	case f.hasBegin && prev == kwWith && equalsWord(t.text, "MARK"):
		return readonly.Nested
	case label && !t.is(':'):
		return readonly.OtherStatement
	case t.kw == kwFetch && afterRows:
		f.hasOffset = false
	case t.isStarter():
		f.hasUse = f.hasUse || t.kw == kwUse
		f.hasLoop = f.hasLoop || t.kw == kwWhile || t.kw == kwGoto
		return obstacleOfStatement(t.kw)
	case first && !inCall && t.kind != tokPunct && t.kw != kwWith:
		f.wantsColon = true
	case t.kw != noKeyword:
		return obstacleOfKeyword(t.kw, prev)
	case t.isWord("OFFSET"):
		f.hasOffset = true
	}
	return readonly.None
}

func (f *statementFilter) end() readonly.Obstacle {
	if f.wantsColon || f.hasUse && f.hasLoop { // in a loop, a name may resolve in several databases
		return readonly.OtherStatement
	}
	return readonly.None
}

func obstacleOfStatement(k keyword) readonly.Obstacle {
	switch k {
	case kwSelect, kwDeclare, kwSet, kwUse, kwPrint, kwRaiserror, kwThrow, kwWaitfor,
		kwIf, kwElse, kwBegin, kwEnd, kwWhile, kwBreak, kwContinue, kwGoto, kwReturn:
		return readonly.None
	case kwExec: // the call is checked when it is complete
		return readonly.None
	case kwInsert, kwUpdate, kwDelete, kwMerge, kwTruncate, kwCreate, kwDrop: // followWrites checks the target
		return readonly.None
	case kwBulk, kwWritetext, kwUpdatetext, kwAlter:
		return readonly.Writes
	case kwCommit, kwRollback:
		return readonly.ControlsTransaction
	case kwSave:
		return readonly.Nested
	}
	return readonly.OtherStatement
}

// obstacleOfKeyword returns the obstacle for statements that their first word does not identify, such as BEGIN
// TRANSACTION, and for those that begin with an unreserved word, such as RECEIVE.
func obstacleOfKeyword(k, prev keyword) readonly.Obstacle {
	switch {
	case k == kwTransaction && (prev == kwBegin || prev == kwCommit || prev == kwRollback):
		return readonly.ControlsTransaction
	case k == kwTransaction && prev != kwSet:
		return readonly.Nested
	case k == kwAdd, k == kwTrigger, k == kwReceive, k == kwCursor, k == kwAs && prev == kwExec, k == kwDialog && prev == kwBegin,
		k == kwConversation && prev.in(kwBegin, kwEnd, kwGet, kwMove, kwOn):
		return readonly.OtherStatement
	}
	return readonly.None
}

// clauseFilter finds the hints, functions and options that make a query more than a plain read.
type clauseFilter struct {
	hintDepth int  // the depth of the open list of table hints, or 0
	lastPunct byte // the last token, if it was a punctuation mark
	phrase    phrase
}

// phrase tracks the progress through a sequence of words, such as NEXT VALUE FOR, as of the last token.
type phrase uint8

const (
	noPhrase phrase = iota
	afterNext
	afterNextValue
	afterIsolation
	afterIsolationLevel
	afterTableWith
)

// plainHints are the table hints that keep no lock after their statement.
var plainHints = strings.Fields(`NOLOCK READUNCOMMITTED READCOMMITTED READCOMMITTEDLOCK READPAST ROWLOCK PAGLOCK NOWAIT
INDEX FORCESEEK FORCESCAN NOEXPAND FASTFIRSTROW SPATIAL_WINDOW_MAX_CELLS`)

// lockingHints are the table hints that may keep locks. They are matched inside any parentheses, because a hint without
// WITH looks like a function's argument.
var lockingHints = newWordTable(map[bool]string{true: "UPDLOCK XLOCK HOLDLOCK TABLOCK TABLOCKX SERIALIZABLE REPEATABLEREAD SNAPSHOT"})

func (f *clauseFilter) step(t *token, prev keyword, depth int) readonly.Obstacle {
	punct, before := f.lastPunct, f.phrase
	f.lastPunct = t.punct
	f.phrase = noPhrase
	switch {
	case before == afterIsolationLevel && !equalsWord(t.text, "READ"):
		return readonly.Isolation
	case t.is('('):
		if before == afterTableWith {
			f.hintDepth = depth + 1
		}
	case t.is(')'):
		if depth+1 == f.hintDepth {
			f.hintDepth = 0
		}
	case isSPID(t):
		return readonly.SessionID
	case !t.isName():
	case depth > 0 && depth == f.hintDepth && punct != '=' && !isAmong(t.text, plainHints...),
		depth > 0 && punct != '.' && lockingHints.find(t.text):
		return readonly.LockHint
	case t.kw == kwWith && punct != ')': // OPENJSON (...) WITH lists columns
		f.phrase = afterTableWith
	case prev == kwTransaction && equalsWord(t.text, "ISOLATION"):
		f.phrase = afterIsolation
	case before == afterIsolation:
		f.phrase = afterIsolationLevel
	case before == afterNextValue && t.kw == kwFor:
		return readonly.Writes
	case before == afterNext && equalsWord(t.text, "VALUE"):
		f.phrase = afterNextValue
	case equalsWord(t.text, "NEXT"):
		f.phrase = afterNext
	default:
		return obstacleOfName(t)
	}
	return readonly.None
}

var nameObstacles = newWordTable(map[readonly.Obstacle]string{
	readonly.LockHint:       "HOLDLOCK", // the oldest syntax needs no parentheses
	readonly.OtherStatement: "TEXTPTR",  // a pointer to text in a row is valid until the transaction ends
	readonly.Remote:         "OPENQUERY OPENROWSET OPENDATASOURCE",
	readonly.TransactionID:  "CURRENT_TRANSACTION_ID GET_FILESTREAM_TRANSACTION_CONTEXT DM_EXEC_REQUESTS",
})

func obstacleOfName(t *token) readonly.Obstacle {
	if utf16word.HasPrefix(t.text, "dm_tran_") {
		return readonly.TransactionID
	}
	return nameObstacles.find(t.text)
}

// typeMethods are common methods of built-in types. They tell alias.column.method() from database.schema.function().
var typeMethods = strings.Fields("value query exist nodes ToString GetLevel GetAncestor IsDescendantOf STAsText STAsBinary STDistance STIntersects")

// noteSource records the name that has ended, if it may be a table, a view or a user-defined function.
func noteSource(sc *scope) {
	n := &sc.name
	parts, isCall := n.parts, sc.called() != nil
	if n.position == elsewhere && (!isCall || parts == 1) { // a user-defined scalar function is always called with its schema
		return
	}
	o := n.object()
	switch {
	case n.isRemote():
		sc.v.reads.Note(readonly.Remote)
	case n.isTemporary(), o.inSystemSchema():
	case isCall && parts == 3 && !equalsWord(o.Schema, "DBO") && isAmong(o.Name, typeMethods...):
	case isCall:
		addSource(sc, readonly.Applies, o)
	default:
		addSource(sc, readonly.Selects, o)
	}
}

func addSource(sc *scope, a readonly.Access, o ObjectName) {
	database, known := o.Database, true
	if len(database) == 0 {
		database, known = sc.database()
	}
	if !known {
		sc.v.reads.Note(readonly.UnreadableCode)
	}
	if len(o.Schema) == 0 && sc.defaultSchemaUnknown() {
		o.Schema = []byte(anyName)
	}
	o.Database = database
	sc.v.tables.addSource(o, sc.isModule, known)
	addToFootprint(sc, a, o)
}
