package statement

// role is what a token means for the grammar of a query. Most of these words are not keywords.
type role uint8

const (
	noRole      role = iota
	roleOperand      // a literal, a variable, a delimited name or NULL
	roleClose        // a closing parenthesis
	roleJoinType
	roleOrder
	roleGroup
	roleOffsetEnd // the last word of OFFSET n ROWS
	rolePercent
	roleOuterJoin // ODBC's {oj ...}

	// A value or a table must follow these.
	roleBeforeValue // an operator, or a word such as AND
	roleSetOperator
	roleAll
	roleFilter // WHERE and HAVING
	roleWhen
	roleThen
	roleJoin
	roleApply
	roleUsing
	roleTop
)

// takesSubquery reports whether a query in parentheses after such a token cannot be a new statement.
func (r role) takesSubquery() bool { return r >= roleBeforeValue }

var roleWords = newWordTable(map[role]string{
	roleJoinType: "INNER OUTER LEFT RIGHT FULL", roleOrder: "ORDER", roleGroup: "GROUP", roleOffsetEnd: "ROW ROWS",
	rolePercent: "PERCENT", roleOuterJoin: "OJ", roleBeforeValue: "DISTINCT BY AND IN ANY SOME LIKE BETWEEN",
	roleSetOperator: "UNION EXCEPT INTERSECT", roleAll: "ALL", roleFilter: "WHERE HAVING", roleWhen: "WHEN", roleThen: "THEN",
	roleJoin: "JOIN", roleApply: "APPLY", roleUsing: "USING", roleTop: "TOP",
})

func (s *syntax) roleOf(t *token) role {
	switch {
	case s.isOrdinary():
		return noRole
	case t.kind == tokWord && t.kw == noKeyword:
		return s.roleOfWord(t.text)
	case t.is(')'):
		return roleClose
	case t.is(';'):
		return noRole
	case t.kind == tokPunct && t.punct != '?':
		return roleBeforeValue
	case t.kind != tokWord:
		return roleOperand
	}
	switch t.kw {
	case kwNull:
		return roleOperand
	case kwSelect, kwFrom, kwOn, kwIf, kwWhile, kwPrint, kwAs, kwOr, kwNot, kwExists, kwCase, kwElse:
		return roleBeforeValue
	}
	return noRole
}

func (s *syntax) roleOfWord(text []byte) role {
	r := roleWords.find(text)
	switch {
	case r == roleAll && s.last == roleSetOperator:
		return roleSetOperator
	case r == roleOffsetEnd && (s.clause != orderClause || s.last.takesSubquery()): // a column or an alias
		return noRole
	}
	return r
}

// clause is a part of a statement. Parentheses have their own.
type clause uint8

const (
	noClause clause = iota
	selectList
	fromClause   // with its joins and their conditions
	filterClause // WHERE, GROUP BY or HAVING
	orderClause
	valuesClause // the rows of an INSERT
)

// maxClauseDepth limits the parentheses whose clauses are tracked. Deeper ones count as a FROM clause.
const maxClauseDepth = 63

// tablePlace says whether a table may stand at a token. In doubt, it may.
type tablePlace uint8

const (
	elsewhere tablePlace = iota
	asApplied            // after APPLY
	asSource             // in a FROM clause; the target of a write may be an alias for it
	asTarget             // after INSERT, UPDATE, DELETE, MERGE or INTO
)

// mayBeWritten reports whether the statement may write a table at this position.
func (p tablePlace) mayBeWritten() bool { return p >= asSource }

// isRead reports whether a query reads a table at this position.
func (p tablePlace) isRead() bool { return p == asSource || p == asApplied }

// clauses is the part of syntax that follows the clauses of a statement.
type clauses struct {
	clause   clause
	position tablePlace
	// inCondition is true after IF, WHILE, WHERE, ON, WHEN and HAVING, also in subqueries. In doubt, it is false.
	inCondition bool

	nextPosition   tablePlace
	conditionDepth int // the depth at which the outermost open condition began
	topDepth       int // inside the parentheses of TOP (n) before a target, 1 + the depth of that clause
	outer          [maxClauseDepth]clause
}

func (s *syntax) openParenthesis() {
	if s.depth < maxClauseDepth {
		s.outer[s.depth] = s.clause
	}
	s.depth++
	s.setClause(noClause)
}

func (s *syntax) closeParenthesis() {
	if s.depth--; s.depth < maxClauseDepth {
		s.clause = s.outer[s.depth]
	}
}

func (s *syntax) setClause(c clause) {
	s.clause = c
	if s.depth >= maxClauseDepth {
		s.clause = fromClause
	}
}

func (s *syntax) placeInClause(t *token) {
	if t.kind == tokPunct || t.kw != noKeyword || s.role > roleOperand {
		s.followCondition(t)
	}
	s.position, s.nextPosition = s.nextPosition, elsewhere
	switch {
	case s.link == linkSuffix:
		s.position, s.nextPosition = s.name.position, s.position
	case s.link != outsideName:
		s.position = s.name.position
	case t.kind == tokPunct:
		s.punctInClause(t.punct)
	case t.kw != noKeyword:
		s.keywordInClause(t.kw)
	case s.role > roleOperand:
		s.roleInClause()
	}
}

func (s *syntax) punctInClause(c byte) {
	switch c {
	case '(', '{':
		s.nextPosition = s.position
	case ')':
		if s.topDepth == s.depth+1 {
			s.topDepth, s.nextPosition = 0, asTarget
		}
	case ',':
		if s.clause == fromClause {
			s.nextPosition = asSource
		}
	case ';':
		s.clause, s.topDepth = noClause, 0
	}
}

func (s *syntax) keywordInClause(k keyword) {
	switch k {
	case kwInsert, kwUpdate, kwDelete:
		s.nextPosition = asTarget
		s.setClause(noClause)
	case kwMerge, kwInto, kwBulk: // INNER MERGE JOIN does not end a FROM clause
		s.nextPosition = asTarget
	case kwFrom:
		s.nextPosition, s.clause = asSource, fromClause
	case kwSelect:
		s.setClause(selectList)
	case kwSet, kwDeclare, kwExec:
		s.setClause(noClause)
	case kwValues, kwDefault, kwStatistics, kwWith, kwAs:
	default: // most keywords that this package knows are not reserved, so they can name a table
		if s.tok.starts == startsYes {
			s.clause = noClause
		}
		return
	}
	s.reserved = true
}

func (s *syntax) roleInClause() {
	atTable := s.position != elsewhere
	switch {
	case s.role == roleJoin:
		s.nextPosition, s.reserved = asSource, true
	case s.role == roleFilter, s.role == roleGroup:
		s.setClause(filterClause)
		s.reserved = true
	case s.role == roleOrder:
		s.setClause(orderClause)
		s.reserved = true
	case s.role == roleTop && atTable:
		s.topDepth, s.reserved = s.depth+1, true
	case s.role == rolePercent && atTable:
		s.nextPosition, s.reserved = s.position, true
	case s.role == roleUsing, s.role == roleOuterJoin && atTable: // not reserved, so they may also be a table's name
		s.nextPosition = asSource
	case s.role == roleApply:
		s.nextPosition = asApplied
	}
}

func (s *syntax) followCondition(t *token) {
	opens := s.role == roleFilter || s.role == roleWhen || t.kw == kwIf || t.kw == kwWhile || t.kw == kwOn
	switch {
	case !s.inCondition:
		s.inCondition, s.conditionDepth = opens, s.depth
	case s.depth < s.conditionDepth:
		s.inCondition = false
	case s.depth == s.conditionDepth && !opens:
		s.inCondition = !s.mayEndCondition(t)
	}
}

func (s *syntax) mayEndCondition(t *token) bool {
	switch {
	case t.kw != noKeyword:
		return t.isStarter() || canStartStatement(t.kw)
	case t.is('('): // after an operand, it begins a statement
		return s.last == roleOperand || s.last == roleClose
	case t.kind == tokPunct:
		return t.punct == ';' || t.punct == ','
	}
	return s.role == roleThen || s.role == roleJoin || s.role == roleApply
}
