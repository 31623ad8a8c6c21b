package statement

// A column may have the name of a view or a function. So a name stands for such an object only in a table's position,
// or before a parenthesis.

// objectPosition tracks the places where a name may be an object, although no parenthesis follows it.
type objectPosition struct {
	begun   bool
	isFirst bool // the name begins the text, as does the target of a synonym or a call without EXEC
	inCall  bool // EXEC can call a scalar function, and its arguments are never columns
	unknown bool // an unknown part of dynamic SQL may have begun a FROM clause
}

// step consumes the current token, and reports whether it is in such a place.
func (p *objectPosition) step(at *syntax) bool {
	if at.link == outsideName {
		p.isFirst = !p.begun
		p.inCall = at.tok.kw.in(kwExec, kwCall) || p.inCall && at.tok.kw != kwSelect && !startsWrite(at.tok.kw)
	}
	p.isFirst, p.begun = p.isFirst || !p.begun, true
	isTable := at.position != elsewhere && !at.reserved
	return isTable || p.isFirst || p.inCall || p.unknown
}
