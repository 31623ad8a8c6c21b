package statement

// A syntax error can mean that the server has rejected a request's text, so that nothing ran. It can also come from
// dynamic SQL that the request has called. Under NOCOUNT the two responses can be identical, as when a procedure
// writes and then rethrows such an error. Only the text can tell them apart.

// Rejected returns the verdict of a request that has done nothing, for a response that consists of a syntax
// error. ok is false if that error may come from code that the request has called.
//
// The result keeps the effect Implicit, so that only the server decides whether a transaction is open.
func (v *Verdict) Rejected() (nothing Verdict, ok bool) {
	nothing = Verdict{Settings: v.initial, Effects: v.Effects & Implicit, Digest: v.Digest, initial: v.initial}
	nothing.reads.Full = v.reads.Full
	nothing.reads.complete = v.reads.complete
	nothing.reads.withCode = v.reads.withCode
	return nothing, !v.mayCall
}

// isInvalid reports whether a text that has been read completely cannot compile, unless it is ambiguous.
func (sc *scope) isInvalid() bool {
	open := sc.frameCount > 0 || sc.overflowFrames > 0 || sc.depth > 0 || sc.cases > 0
	readToEnd := !sc.inModuleBody && sc.v.Effects&Cut == 0
	return sc.malformed || sc.lex.unterminated || open && readToEnd
}

// mayCall reports whether the text may compile, and then run a procedure or dynamic SQL.
func (sc *scope) mayCall() bool {
	return sc.v.Effects&Cut != 0 || sc.calls > 0 && !sc.isInvalid()
}

// mayCall is false only for a message that passes a single text to the server, if that text cannot call anything.
func (c *rpc) mayCall() bool {
	oneText := c.calls == 1 && c.call.textAnalyzed && !c.unparsable && !c.truncated
	return !oneText || c.inner.v.mayCall
}
