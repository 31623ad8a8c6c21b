package txpool

// discardIfRejected reports whether the server has rejected the whole request for its syntax. If so, it replaces
// the verdict with that of a request that does nothing. Call it after the response. It may be called again.
func (r *request) discardIfRejected() bool {
	a := &r.analysis
	if !r.response.summary.NotCompiled(r.msg.typ) || r.response.unparsable || !a.hasVerdict {
		return false
	}
	nothing, rejected := a.verdict.Rejected()
	if rejected {
		a.verdict = nothing
		a.streamed = false
	}
	return rejected
}
