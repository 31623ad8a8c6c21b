package statement

// These functions predicted when a reset between two clients could be skipped.
// Nothing in this module calls them.

const (
	// lasting are the effects that persist beyond the next statement.
	lasting = BatchIdentity | Remembered
	// others are lasting effects that an earlier client left.
	others = OthersBatchIdentity | OthersRemembered
)

// Left returns the state that a request with effects e leaves in its server
// session for the next user.
//
// Deprecated: a connection is reset at every change of clients.
func (e Effects) Left() Effects {
	left := e & (Identity | Writes | Unseen | lasting)
	if e&Private != 0 {
		left |= Unseen
	}
	return left
}

// HandOver returns the effects left in a session as the next client sees them.
//
// Deprecated: a connection is reset at every change of clients.
func (left Effects) HandOver() Effects {
	if left&BatchIdentity != 0 {
		left |= OthersBatchIdentity
	}
	if left&Remembered != 0 {
		left |= OthersRemembered
	}
	return left &^ lasting
}

// ShowsOthers reports whether a request with effects e may see a value, such as @@IDENTITY, that
// another client left in the session. The first argument is the result of HandOver.
//
// Set keeps if the client may keep the session, and so could read the value in a later request. Set
// asked if clients are known to read @@IDENTITY and similar values. A later read of those values
// counts only if both are set, because every parameterized INSERT leaves them.
//
// Deprecated: a connection is reset at every change of clients.
func (e Effects) ShowsOthers(left Effects, keeps, asked bool) bool {
	switch {
	case left&others == 0:
		return false
	case e&Unseen != 0:
		return true
	case left&OthersBatchIdentity != 0 && (keeps || e&ReadsScopeIdentity != 0):
		return true
	}
	return left&OthersRemembered != 0 && (keeps && asked || e&ReadsRemembered != 0)
}

// Keeps reports whether a client may keep the session after the request, for
// example for a transaction or for a setting that an error leaves unknown.
//
// Deprecated: a connection is reset at every change of clients.
func (v *Verdict) Keeps() bool {
	return v.Pins() || v.varied != 0 || v.Effects&Transactions != 0
}
