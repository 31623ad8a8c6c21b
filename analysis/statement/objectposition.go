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
	if k := at.tok.kw; at.link == outsideName {
		p.isFirst = !p.begun
		p.inCall = k == kwExec || k == kwCall || p.inCall && k != kwSelect && !startsWrite(k)
	}
	p.isFirst, p.begun = p.isFirst || !p.begun, true
	isTable := at.position != elsewhere && !at.reserved
	return isTable || p.isFirst || p.inCall || p.unknown
}
