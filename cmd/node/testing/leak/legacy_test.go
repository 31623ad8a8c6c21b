package leak

import "testing"

// Servers report neither resets nor transactions to TDS 7.1 clients. Here such clients share their
// backends with each other.
func TestLeakOracleWithTDS71(t *testing.T) {
	markAsVariant(t)
	x := trial{clients: 6, backends: 2, steps: 100, statements: *flagStatements, seed: *flagSeed, faults: *flagFaults, legacy: true}
	x.run(t)
}
