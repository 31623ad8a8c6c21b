package leak

import "testing"

// Clients that log in to different databases share backends, and still get the same responses as on
// direct connections.
func TestLeakOracleAcrossDatabases(t *testing.T) {
	markAsVariant(t)
	if *flagServer != "" {
		t.Skip("the namesakes are the sandbox's")
	}
	x := trial{clients: *flagClients, backends: *flagBackends, steps: *flagSteps, statements: *flagStatements, seed: *flagSeed, acrossDatabases: true}
	x.run(t)
}
