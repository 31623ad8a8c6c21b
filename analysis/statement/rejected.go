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
func (r *reader) isInvalid() bool {
	open := r.frameCount > 0 || r.overflowFrames > 0 || r.paren != 0
	return r.malformed || r.lex.unterminated || open && !r.inModuleBody && r.v.Effects&Cut == 0
}

// mayCall reports whether the text may compile, and then run a procedure or dynamic SQL.
func (r *reader) mayCall() bool {
	return r.v.Effects&Cut != 0 || r.calls > 0 && !r.isInvalid()
}

// mayCall is false only for a message that passes a single text to the server, if that text cannot call anything.
func (c *rpc) mayCall() bool {
	oneText := c.calls == 1 && c.call.textAnalyzed && !c.unparsable && !c.truncated
	return !oneText || c.inner.v.mayCall
}
