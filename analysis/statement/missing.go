package statement

// A call of a procedure that does not exist changes nothing. But the request may create that procedure
// first, after the catalog was read. So a request that has both of these effects pins its client.
// Module summaries pass both effects on to their callers.
const (
	callsMissing Effects = 1 << 30
	createsCode  Effects = 1 << 29 // CREATE or ALTER of a procedure or synonym
)

// Missing returns the summary of a procedure that provably does not exist.
func Missing() *Module { return &Module{effects: callsMissing} }

// CallsMissing reports whether the module is, or calls, a procedure that does not exist.
func (m *Module) CallsMissing() bool { return m.effects&callsMissing != 0 }
