package session

import (
	"sluice.internal/sluice.git/actors/backend"
	"sluice.internal/sluice.git/actors/session/internal/trial"
	"sluice.internal/sluice.git/internal/pooling/roundtrip"
)

// Try tests one kind of transaction pooling's internal requests on a new connection, for sluice
// verify. The connection must be closed afterwards. Aborting it ends Try.
func Try(c *backend.Conn, kind roundtrip.Kind, timings *roundtrip.Timings) error {
	return trial.Try(c, kind, timings)
}
