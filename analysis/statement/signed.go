package statement

// Signed returns the summary of m if its module has a signature, which may let it see sessions that its caller cannot.
func (m *Module) Signed() *Module {
	if m.OtherSessions()&(ListsSessionIDs|ListsUsers) == 0 {
		return m
	}
	signed := *m
	signed.sessionInfo |= ListsAsOwner.reads(0)
	return &signed
}

// ListsSessions reports whether the object counts or lists other sessions.
func (use BackendUse) ListsSessions() bool { return use&(bySessionIDs|byUserList) != 0 }
