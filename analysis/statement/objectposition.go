package statement

// A column may have the name of a view or a function. So a name stands for such an object only in a table's position,
// or before a parenthesis.

// objectPosition tracks the places where a name may be an object, although it is neither a table nor called with
// parentheses.
type objectPosition struct {
	begun   bool
	applies bool // the last token was APPLY
	isFirst bool // the name follows APPLY, or begins the text, as does the target of a synonym or a call without EXEC
	inCall  bool // EXEC can call a scalar function, and its arguments are never columns
	unknown bool // an unknown part of dynamic SQL may have begun a FROM clause
}

// step consumes the next token. For a multi-part name, the caller passes only the first part.
func (p *objectPosition) step(t *token) {
	p.isFirst = !p.begun || p.applies
	p.begun, p.applies = true, t.isWord("APPLY")
	switch t.kw {
	case kwExec, kwCall:
		p.inCall = true
	case kwSelect, kwInsert, kwUpdate, kwDelete, kwMerge:
		p.inCall = false
	}
}

// allowsObject reports whether the current name may be an object.
func (p *objectPosition) allowsObject() bool { return p.isFirst || p.inCall || p.unknown }

// objectNames finds the names in a definition that may be objects.
type objectNames struct {
	tables  tablePosition
	others  objectPosition
	isTable bool
	last    token
}

// step consumes the next token, and returns a name that may be an object, or nil. The name precedes t if t is a
// parenthesis.
func (f *objectNames) step(t *token) *token {
	last := f.last
	f.last = *t
	if !t.is('.') && !last.is('.') {
		f.isTable = f.tables.step(t)
		f.others.step(t)
	}
	switch {
	case t.is('(') && last.isName():
		return &last
	case t.isName() && (f.isTable || f.others.allowsObject()):
		return t
	}
	return nil
}
