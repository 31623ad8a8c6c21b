package statement

// spidCopy finds a text that returns @@SPID through a variable, as in SET @id = @@SPID SELECT @id. No alias can take
// the place of that number. It knows variables by their hashes, and follows only the latest copy.
type spidCopy struct {
	lastVariable, holder uint32
	returned             bool
}

// step consumes a variable. q is the innermost open query, or nil.
func (c *spidCopy) step(sc *scope, t *token, q *spidQuery) {
	inOuterList := q != nil && sc.stmt == kwSelect && q.depth == 0 && q.clause == selectList
	if isSPID(t) {
		if inOuterList && q.stored || q == nil && sc.stmt.in(kwSet, kwDeclare) {
			c.holder = c.lastVariable
		}
		return
	}
	c.lastVariable = foldedHash(t.text, false)
	if c.lastVariable == c.holder && inOuterList && sc.depth == 0 && !sc.inCatch() {
		q.hasCopy = true
	}
}
