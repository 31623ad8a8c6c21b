package prepared

// NotRun ends a request that the server received but did not start. All handles stay as
// they were, and Prepare may be called again with another connection's cache.
func (p *Plan) NotRun() {
	p.responseBegan, p.handleRejected = false, false
	p.End()
}
