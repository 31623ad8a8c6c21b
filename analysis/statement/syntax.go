package statement

// T-SQL needs no separator between statements, so only its grammar shows where one ends. syntax knows the few places
// where a statement's keyword is a part of another statement. It has no lookahead, and never fails on a text.

// boundary says whether a token starts a statement. Each reader of a text chooses its safe side of startsMaybe.
type boundary uint8

const (
	startsNo boundary = iota
	startsMaybe
	startsYes // also for a semicolon between statements
)

// syntax is the stage after the lexer. It streams a text, and describes the place of the current token.
type syntax struct {
	lex lexer
	tok token // the current token; its field starts is set

	prev   keyword // the previous token's keyword
	role   role
	depth  int     // the parentheses around the token; a parenthesis is not inside itself
	cases  int     // the open CASE expressions outside parentheses
	verb   keyword // the kind of the statement, if startsMaybe counts as startsYes
	isVerb bool    // the token has set verb

	clauses
	nameState

	malformed bool // the text is invalid T-SQL as this package parses it

	placed    bool // place has been called for the token
	last      role // the previous token's role
	count     int  // the statement's tokens after its verb, before the current one
	awaits    awaitedPart
	mayDefine bool // a CREATE or ALTER may not have ended yet
	loose     bool // the open parentheses follow each other, and may begin a statement
	afterAs   bool // the outermost parenthesis follows AS
	setUntil  int  // the highest count at which SET continues an ALTER DATABASE
}

// awaitedPart is what the current statement still lacks, and could be mistaken for another statement.
type awaitedPart uint8

const (
	awaitsNoPart      awaitedPart = iota
	awaitsSet                     // of an UPDATE
	awaitsRows                    // the SELECT, VALUES or EXEC of an INSERT
	awaitsPermissions             // the rest of the list in a GRANT, DENY or REVOKE
)

// newSyntax returns the stage for a whole text.
func newSyntax(text []byte) syntax { return syntax{lex: newLexer(text)} }

// isOrdinary reports whether the current token is an unlisted word and no keyword. Most names are.
func (s *syntax) isOrdinary() bool { return s.lex.unlisted && s.tok.kw == noKeyword }

// next reads and places a token. It returns false at the end of the available text.
func (s *syntax) next() bool {
	if s.read() {
		s.place()
		return true
	}
	if s.lex.final {
		s.endText()
	}
	return false
}

// read is the first half of next. A token for which the caller omits place has no effect on the places of others.
func (s *syntax) read() bool {
	if s.placed {
		s.leaveToken()
	}
	if s.tok.kind > tokCut {
		s.prev = s.tok.kw
	}
	s.lex.next(&s.tok)
	return s.tok.kind > tokCut
}

// leaveToken applies the effects that a token has only on later ones.
func (s *syntax) leaveToken() {
	s.extendName()
	if s.tok.is('(') {
		s.openParenthesis()
	}
	s.last, s.role = s.role, noRole
	s.placed, s.isVerb = false, false
}

// endText ends the name at the end of a text. No token is current afterwards.
func (s *syntax) endText() {
	if s.placed {
		s.leaveToken()
	}
	s.tok = token{}
	s.nameEnded = s.name.parts > 0
}

// place is the second half of next.
func (s *syntax) place() {
	t := &s.tok
	s.placed = true
	s.role = s.roleOf(t)
	switch {
	case t.kind == tokPunct:
		s.placePunct(t)
	case t.kw != noKeyword:
		s.placeKeyword(t)
	case s.count == 1 && s.setUntil > 0 && t.isWord("SCOPED"):
		s.setUntil = 5 // ALTER DATABASE SCOPED CONFIGURATION FOR SECONDARY SET
	}
	if !s.isVerb && t.starts != startsYes {
		s.count++
	}
	s.loose = s.loose && t.is('(')
	s.placeInName(t)
	s.placeInClause(t)
}

func (s *syntax) placePunct(t *token) {
	switch {
	case t.punct == '(' && s.depth == 0:
		s.loose, s.afterAs = !s.last.takesSubquery(), s.prev == kwAs
		if s.prev == kwUpdate { // the function in IF UPDATE(column)
			s.awaits = awaitsNoPart
		}
	case t.punct == ')' && s.depth == 0:
		s.malformed = true
	case t.punct == ')':
		s.closeParenthesis()
	case s.depth > 0:
	case t.punct == ';':
		t.starts = startsYes
		s.mayDefine = false
		s.beginStatement(noKeyword)
	case t.punct == ':': // a label, or half of the operator ::
		t.starts = startsMaybe
	}
}

func (s *syntax) placeKeyword(t *token) {
	switch k := t.kw; {
	case s.depth > 0:
		if k == kwSelect && s.loose {
			t.starts = startsMaybe
		}
	case !t.isStarter():
		s.placeInnerKeyword(t)
	case s.continuesStatement(t):
	default:
		t.starts = s.certainty(t)
		s.mayDefine = k == kwCreate || k == kwAlter || s.mayDefine && t.starts == startsMaybe
		s.beginStatement(k)
	}
}

func (s *syntax) beginStatement(k keyword) {
	if s.cases > 0 && (k == noKeyword || k == kwBegin) {
		s.cases, s.malformed = 0, true
	}
	s.verb, s.isVerb = k, k != noKeyword
	s.count, s.setUntil = 0, 0
	switch k {
	case kwUpdate:
		s.awaits = awaitsSet
	case kwInsert:
		s.awaits = awaitsRows
	case kwGrant, kwDeny, kwRevoke:
		s.awaits = awaitsPermissions
	default:
		s.awaits = awaitsNoPart
	}
}

// placeInnerKeyword handles a keyword outside parentheses that is no starter.
func (s *syntax) placeInnerKeyword(t *token) {
	switch t.kw {
	case kwCase:
		s.cases++
	case kwValues, kwDefault:
		if s.take(awaitsRows) {
			s.clause = valuesClause
		}
	case kwOn, kwTo, kwFrom:
		s.take(awaitsPermissions)
	case kwStatistics:
		if s.prev == kwUpdate {
			s.take(awaitsSet)
		}
	case kwDatabase:
		if s.verb == kwAlter && s.count == 0 {
			s.setUntil = 2
		}
	}
	if s.verb == noKeyword && s.count == 0 && canStartStatement(t.kw) {
		t.starts = startsYes
		s.verb = t.kw
	}
}

// take reports whether the statement has awaited the part, which it now has.
func (s *syntax) take(part awaitedPart) bool {
	if s.awaits != part {
		return false
	}
	s.awaits = awaitsNoPart
	return true
}

// continuesStatement reports whether a starter outside parentheses is certainly a part of the current statement.
func (s *syntax) continuesStatement(t *token) bool {
	switch {
	case s.prev == kwExec: // a name follows
		return true
	case t.isUnreservedStarter():
		return s.expectsName()
	case s.verb == kwWith && (t.kw == kwSelect || startsWrite(t.kw)):
		s.beginStatement(t.kw)
		return true
	}
	switch t.kw {
	case kwElse:
		return s.cases > 0
	case kwEnd:
		inCase := s.cases > 0
		s.cases = max(s.cases-1, 0)
		return inCase
	case kwSet:
		return s.continuesWithSet()
	case kwSelect:
		return s.continuesWithSelect()
	case kwInsert, kwUpdate, kwDelete:
		return s.continuesWithWrite(t.kw)
	case kwIf: // DROP TABLE IF EXISTS
		return s.verb == kwDrop && s.count == 1
	case kwFetch:
		return s.last == roleOffsetEnd
	case kwAlter:
		return s.listsPermissions() || s.verb == kwCreate && s.prev == kwOr
	case kwExec, kwCreate, kwBackup:
		return s.listsPermissions()
	case kwGrant:
		return s.listsPermissions() || s.prev == kwWith
	case kwRollback: // ALTER DATABASE ... WITH ROLLBACK IMMEDIATE
		return s.prev == kwWith
	case kwBulk:
		return s.prev == kwInsert || s.verb == kwWritetext || s.verb == kwUpdatetext
	}
	return false
}

// expectsName reports whether no statement can start here, so that an unreserved word is a name.
func (s *syntax) expectsName() bool {
	incomplete := s.awaits != awaitsNoPart || s.verb == kwWith || s.cases > 0
	return incomplete || s.name.dot || s.nextPosition != elsewhere || s.prev == kwCall
}

func (s *syntax) listsPermissions() bool { return s.awaits == awaitsPermissions }

func (s *syntax) inDefinition() bool { return s.verb == kwCreate || s.verb == kwAlter }

// isMergeAction reports whether the token is the INSERT, UPDATE or DELETE after a THEN of a MERGE.
func (s *syntax) isMergeAction() bool {
	return s.last == roleThen && s.verb == kwMerge && startsWrite(s.tok.kw)
}

func (s *syntax) continuesWithSet() bool {
	if s.count >= 2 && s.count <= s.setUntil {
		s.setUntil = 0
		return true
	}
	isForeignKeyAction := s.inDefinition() && (s.prev == kwDelete || s.prev == kwUpdate)
	return isForeignKeyAction || s.take(awaitsSet)
}

func (s *syntax) continuesWithSelect() bool {
	if s.last != roleSetOperator {
		return s.take(awaitsRows) || s.listsPermissions()
	}
	if s.verb != kwSelect && s.verb != kwInsert { // the first query was in parentheses
		s.beginStatement(kwSelect)
	}
	s.take(awaitsRows)
	return true
}

func (s *syntax) continuesWithWrite(k keyword) bool {
	if s.isMergeAction() {
		if k == kwUpdate {
			s.awaits = awaitsSet
		}
		return true
	}
	isForeignKeyEvent := s.prev == kwOn && k != kwInsert && s.inDefinition() // unlike SET NOCOUNT ON DELETE ...
	return isForeignKeyEvent || s.prev == kwFor || s.listsPermissions()
}

// certainty classifies a starter for which continuesStatement is false.
func (s *syntax) certainty(t *token) boundary {
	var mayContinue bool
	switch k := t.kw; {
	case s.verb == noKeyword && s.count == 0:
	case t.isUnreservedStarter(): // a complete condition takes no alias
		mayContinue = s.verb != kwIf && s.verb != kwWhile || s.last.takesSubquery()
	case s.name.dot, s.cases > 0, s.last == roleThen:
		mayContinue = true
	case k == kwExec:
		mayContinue = s.awaits == awaitsRows
	case k == kwSelect, startsWrite(k):
		mayContinue = s.mayContinueQuery(k)
	case k == kwAlter, k == kwDrop, k == kwSet: // a clause, as in ALTER TABLE t DROP COLUMN c
		mayContinue = s.mayDefine && (s.verb != kwCreate || s.last != roleClose)
	}
	if mayContinue {
		return startsMaybe
	}
	return startsYes
}

// mayContinueQuery is certainty for SELECT and the words that begin a write.
func (s *syntax) mayContinueQuery(k keyword) bool {
	switch {
	case s.last == roleClose: // a common table expression may have ended
		return s.afterAs
	case s.prev == kwFor, s.prev == kwBulk, s.mayDefine:
		return true
	case k == kwUpdate: // IF UPDATE(column)
		return s.verb == kwIf && s.last == roleBeforeValue
	}
	return k == kwMerge && s.last == roleJoinType
}

// canStartStatement reports whether k starts a statement only where the previous one has certainly ended.
func canStartStatement(k keyword) bool { return k >= kwWith && k <= kwSend }

func startsWrite(k keyword) bool {
	return k == kwInsert || k == kwUpdate || k == kwDelete || k == kwMerge
}
