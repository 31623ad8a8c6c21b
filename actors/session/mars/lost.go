package mars

// Lost records session state that branches left on server connections that the client
// will not get again. A later request that reads such state would get a plausible but
// wrong result. A nil *Lost stands for a client without MARS.
type Lost struct {
	Identity bool // a branch changed rows, and no main-lane request has changed any since
	Count    bool // the last request changed rows on a branch, and its row count is unknown
}

// Add records which values were lost on branches.
func (l *Lost) Add(identity, count bool) {
	if l != nil {
		l.Identity, l.Count = l.Identity || identity, count
	}
}

// Ended records the end of a request. wrote means that it may have changed rows.
func (l *Lost) Ended(wrote bool) {
	if l != nil {
		l.Identity, l.Count = l.Identity && !wrote, false
	}
}

// Reset clears the record when the client's session is reset for its next user.
func (l *Lost) Reset() {
	if l != nil {
		*l = Lost{}
	}
}
