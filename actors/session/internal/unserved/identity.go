package unserved

// After a skipped insert, @@IDENTITY and SCOPE_IDENTITY() would return the number of an earlier row, so a read of them is
// refused. A program that sends that read has ignored the failure, and will use a wrong number however long it pauses. So
// its next save is refused too.

// identityStage follows lostIdentity.
type identityStage uint8

const (
	notAsked    identityStage = iota
	asked                     // a read was refused, and no write since
	saveRefused               // further reads cost no further save, or a program that reads each identity would never recover
)

// owesSave reports whether the next write is refused, even if it is new work.
func (m *Mark) owesSave() bool { return m.has(lostIdentity) && m.identity == asked }

// withholdsIdentity reports whether a request is refused because it may read the identity of a skipped insert. A write
// may generate that value itself, so it is refused only once.
func (m *Mark) withholdsIdentity(a *Action) bool {
	return m.has(lostIdentity) && a.ReadsIdentity && (!a.Writes || m.identity != saveRefused)
}

// followIdentity records a request that the mark has refused.
func (m *Mark) followIdentity(a *Action) {
	switch {
	case a.Writes && (m.owesSave() || m.withholdsIdentity(a)):
		m.identity = saveRefused
	case m.withholdsIdentity(a):
		m.identity = max(m.identity, asked)
	}
}
