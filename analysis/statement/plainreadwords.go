package statement

import (
	"slices"
	"strings"

	"sluice.internal/sluice.git/analysis/readonly"
	"sluice.internal/sluice.git/analysis/utf16word"
)

// readScan is the state of the search for a readonly.Obstacle in one text. It looks at tokens at any
// depth, and does not depend on where the reader thinks that a statement ends.
type readScan struct {
	statements statementFilter
	clauses    clauseFilter
	position   tablePosition
	name       copiedName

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
	f.afterRows = f.hasOffset && (equalsWord(t.text, "ROWS") || equalsWord(t.text, "ROW"))
	f.hasNamedBegin = f.hasNamedBegin || f.afterBegin && t.kind != tokPunct && (t.kw == noKeyword || t.kw > lastStarter)
	f.afterBegin = t.kw == kwTransaction && prev == kwBegin
	f.hasBegin = f.hasBegin || f.afterBegin
	switch {
	case f.hasBegin && prev == kwWith && equalsWord(t.text, "MARK"):
		return readonly.Nested
	case label && !t.is(':'):
		return readonly.OtherStatement
	case t.kw == kwFetch && afterRows:
		f.hasOffset = false
	case t.kw > noKeyword && t.kw < lastStarter:
		f.hasUse = f.hasUse || t.kw == kwUse
		f.hasLoop = f.hasLoop || t.kw == kwWhile || t.kw == kwGoto
		return obstacleOfStatement(t.kw)
	case first && !inCall && t.kind != tokPunct && t.kw != kwWith:
		f.wantsColon = true
	case t.kw != noKeyword:
		return obstacleOfKeyword(t.kw, prev)
	case t.kind == tokWord && equalsWord(t.text, "OFFSET"):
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
		k == kwConversation && (prev == kwBegin || prev == kwEnd || prev == kwGet || prev == kwMove || prev == kwOn):
		return readonly.OtherStatement
	}
	return readonly.None
}

// clauseFilter finds the hints, functions and options that make a query more than a plain read.
type clauseFilter struct {
	depth     int  // nesting of parentheses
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
var lockingHints = strings.Fields("UPDLOCK XLOCK HOLDLOCK TABLOCK TABLOCKX SERIALIZABLE REPEATABLEREAD SNAPSHOT")

func (t *token) isOneOf(words []string) bool {
	return slices.ContainsFunc(words, func(w string) bool { return len(t.text) == 2*len(w) && equalsWord(t.text, w) })
}

func (f *clauseFilter) step(t *token, prev keyword) readonly.Obstacle {
	punct, before := f.lastPunct, f.phrase
	f.lastPunct = t.punct
	f.phrase = noPhrase
	switch {
	case before == afterIsolationLevel && !equalsWord(t.text, "READ"):
		return readonly.Isolation
	case t.is('('):
		f.depth++
		if before == afterTableWith {
			f.hintDepth = f.depth
		}
	case t.is(')'):
		if f.depth == f.hintDepth {
			f.hintDepth = 0
		}
		f.depth = max(f.depth-1, 0)
	case isSPID(t):
		return readonly.SessionID
	case !t.isName():
	case f.depth > 0 && f.depth == f.hintDepth && punct != '=' && !t.isOneOf(plainHints),
		f.depth > 0 && punct != '.' && t.isOneOf(lockingHints):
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

var (
	remoteFunctions  = []string{"OPENQUERY", "OPENROWSET", "OPENDATASOURCE"}
	transactionNames = []string{"CURRENT_TRANSACTION_ID", "GET_FILESTREAM_TRANSACTION_CONTEXT", "DM_EXEC_REQUESTS"}
)

func obstacleOfName(t *token) readonly.Obstacle {
	switch {
	case len(t.text) < 2*len("TEXTPTR"):
	case equalsWord(t.text, "HOLDLOCK"): // the oldest syntax needs no parentheses
		return readonly.LockHint
	case equalsWord(t.text, "TEXTPTR"): // a pointer to text in a row is valid until the transaction ends
		return readonly.OtherStatement
	case t.isOneOf(remoteFunctions):
		return readonly.Remote
	case t.isOneOf(transactionNames), utf16word.HasPrefix(t.text, "dm_tran_"):
		return readonly.TransactionID
	}
	return readonly.None
}

// followSources records the names that may be tables, views or user-defined functions.
func (r *reader) followSources(t *token) {
	n, position := &r.reads.name, &r.reads.position
	switch {
	case t.is('.'):
		if position.next && !n.table { // as in FROM ..t
			n.parts = 0
			n.table = true
		}
		if n.dot && n.parts > 0 {
			n.add(nil)
		}
		n.dot = true
		return
	case n.dot && t.isName():
		position.next = false
	default:
		r.endSource(t.is('('))
		n.table = position.step(t)
		position.next = position.next || t.kind == tokWord && equalsWord(t.text, "APPLY")
		if !t.isName() || t.kw == kwSelect {
			return
		}
	}
	n.dot = false
	if t.doubled {
		n.add(toUTF16(t.value()))
	} else {
		n.add(t.text)
	}
}

// typeMethods are common methods of built-in types. They tell alias.column.method() from database.schema.function().
var typeMethods = strings.Fields("value query exist nodes ToString GetLevel GetAncestor IsDescendantOf STAsText STAsBinary STDistance STIntersects")

// endSource ends the multi-part name that is being read. isCall means that a parenthesis follows it.
func (r *reader) endSource(isCall bool) {
	n := &r.reads.name
	parts, table := n.parts, n.table
	n.parts = 0
	n.dot = false
	n.table = false
	if parts == 0 || !table && (!isCall || parts == 1) { // a user-defined scalar function is always called with its schema
		return
	}
	o := ObjectName{Database: n.part(parts - 3), Schema: n.part(parts - 2), Name: n.part(parts - 1)}
	last := token{text: o.Name}
	switch {
	case parts > 3:
		r.v.reads.Note(readonly.Remote)
	case last.hasPrefix("#"), equalsWord(o.Schema, "SYS"), equalsWord(o.Schema, "INFORMATION_SCHEMA"):
	case isCall && parts == 3 && !equalsWord(o.Schema, "DBO") && last.isOneOf(typeMethods):
	case isCall:
		r.addSource(readonly.Applies, o)
	default:
		r.addSource(readonly.Selects, o)
	}
}

func (r *reader) addSource(a readonly.Access, o ObjectName) {
	database, known := o.Database, true
	if len(database) == 0 {
		database, known = r.database()
	}
	if !known {
		r.v.reads.Note(readonly.UnreadableCode)
	}
	if len(o.Schema) == 0 && r.defaultSchemaUnknown() {
		o.Schema = []byte(anyName)
	}
	o.Database = database
	r.addToFootprint(a, o)
}
