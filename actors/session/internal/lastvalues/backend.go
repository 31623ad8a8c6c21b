package lastvalues

// Backend records which of the client's values, such as @@IDENTITY, a server session has. The zero
// value is a session that has just logged in.
type Backend struct {
	// requestSeq equals Client.requestSeq if nothing has run on this backend since the client's last
	// request. Otherwise it is 0 or an older number.
	requestSeq    uint64
	identity      identityVersions
	writes        uint32 // the value of Client.writes that this backend's identity values reflect
	wrongRowCount bool   // @@ROWCOUNT and @@ERROR are not those of the client's last request
	resetDue      bool   // the next message resets the session
}

// ResetDue records that the next message will reset the session.
func (b *Backend) ResetDue() { b.resetDue, b.identity = true, identityVersions{} }

// Cleaned records that the bucket has reset the session.
func (b *Backend) Cleaned() { *b = Backend{writes: b.writes} }

// Queried records that the node sends a query of its own. selects means that it leaves a
// @@ROWCOUNT other than 0.
func (b *Backend) Queried(selects bool) {
	b.requestSeq, b.wrongRowCount = 0, b.wrongRowCount || selects
}

// SettingsApplied records that a batch of SET statements has left @@ROWCOUNT and @@ERROR at 0.
func (b *Backend) SettingsApplied() { b.wrongRowCount = false }

// TakeOver records that the client gets a backend that is unused, or that another client used last.
func (c *Client) TakeOver(b *Backend) { b.requestSeq, b.writes = 0, c.writes }

// BackendReset records that the server has reset the session of the client's backend.
func (c *Client) BackendReset(b *Backend) { *b = Backend{requestSeq: b.requestSeq, writes: c.writes} }

// Outdated reports whether the client has written elsewhere since it last wrote on the backend.
// The backend must then be reset, because its identity values are not the client's latest.
func (c *Client) Outdated(b *Backend) bool { return b.writes != c.writes }

// Probe calls query, which runs an internal query and reports whether it has preserved @@ROWCOUNT.
func (c *Client) Probe(b *Backend, query func() (preserved bool)) {
	turn := b.requestSeq
	if query() && !c.last.hasError() { // any query clears @@ERROR
		b.requestSeq, b.wrongRowCount = turn, false
	}
}

// isCurrent reports whether nothing has run on a backend since the client's last request, so that
// it has that request's @@ROWCOUNT and @@ERROR.
func (c *Client) isCurrent(b *Backend) bool {
	return !b.resetDue && b.requestSeq != 0 && b.requestSeq == c.requestSeq
}
