package lastvalues

// Backend records which of the client's values, such as @@IDENTITY, a server session has. The zero
// value is a session that has just logged in.
type Backend struct {
	// requestSeq equals Client.requestSeq if nothing has run on this backend since the client's last
	// request. Otherwise it is 0 or an older number.
	requestSeq    uint32
	lasting       versions
	writes        uint32 // the value of Client.writes that this backend's lasting values reflect
	wrongRowCount bool   // @@ROWCOUNT and @@ERROR are not those of the client's last request
	countExpected bool   // Outcome.expectsCount of the last request
	resetDue      bool   // the next message resets the session
}

// ResetDue records that the next message will reset the session.
func (b *Backend) ResetDue() { b.resetDue, b.lasting = true, versions{} }

// Cleaned records that the bucket has reset the session.
func (b *Backend) Cleaned() { *b = Backend{writes: b.writes} }

// Queried records that an internal query overwrites the client's @@ROWCOUNT and @@ERROR on this
// backend. Pass true if the query leaves a nonzero @@ROWCOUNT, as a SELECT does.
func (b *Backend) Queried(selects bool) {
	b.requestSeq, b.wrongRowCount = 0, b.wrongRowCount || selects
}

// CountExpected reports whether the last request's @@ROWCOUNT must be saved even if its client has never read one.
func (b *Backend) CountExpected() bool { return b.countExpected }

// SettingsApplied records that a batch of SET statements has left @@ROWCOUNT and @@ERROR at 0.
func (b *Backend) SettingsApplied() { b.wrongRowCount = false }

// TakeOver records that the client gets a backend that is unused, or that another client used last.
func (c *Client) TakeOver(b *Backend) { b.requestSeq, b.writes = 0, c.writes }

// BackendReset records that the server has reset the session of the client's backend.
func (c *Client) BackendReset(b *Backend) { *b = Backend{requestSeq: b.requestSeq, writes: c.writes} }

// Outdated reports whether the client has written on another backend since it last used b. If so, b
// still has older identity values of the client, and must be reset.
func (c *Client) Outdated(b *Backend) bool { return b.writes != c.writes }

// probe calls query, which must run an internal query on b and return true if it left @@ROWCOUNT
// unchanged. In that case Probe undoes the effect of Backend.Queried, so that @@ROWCOUNT need not
// be restored. The exception is a client whose @@ERROR may be nonzero.
func (c *Client) probe(b *Backend, query func() (preserved bool)) {
	before := *b
	if query() && !c.last.hasError() { // any query clears @@ERROR
		b.requestSeq, b.wrongRowCount = before.requestSeq, before.wrongRowCount
	}
}

// isCurrent reports whether nothing has run on a backend since the client's last request, so that
// it has that request's @@ROWCOUNT and @@ERROR.
func (c *Client) isCurrent(b *Backend) bool {
	return !b.resetDue && b.requestSeq != 0 && b.requestSeq == c.requestSeq
}
