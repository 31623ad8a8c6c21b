package readonly

// Hazards is a set of things that code may have done to a transaction, and that an inspection (package inspect)
// does not show. An Obstacle is only the first that was found, whereas hazards accumulate.
type Hazards uint8

// The hazards.
const (
	// UnknownCode is code that was not read, or SQL that was built at run time. It may have set a savepoint.
	UnknownCode Hazards = 1 << iota
	// Unbalanced means that a text may end a transaction that it has not begun, or leave one open.
	Unbalanced
	// LeavesNamed means that a text may leave a named transaction open.
	LeavesNamed
	// ReadsSPID means that a definition has @@SPID. That is the obstacle SessionID, unless its caller's pin is silenced.
	ReadsSPID
)

// Hazards returns the hazards that the obstacle implies.
func (o Obstacle) Hazards() Hazards {
	if o == UnreadableCode || o == DynamicSQL || o == CodeUnconfirmed {
		return UnknownCode
	}
	return 0
}
