package session

import (
	"sluice.internal/sluice.git/actors/backend"
	"sluice.internal/sluice.git/actors/session/internal/trial"
	"sluice.internal/sluice.git/internal/pooling/roundtrip"
)

// Try sends the requests of one kind that transaction pooling uses on a new connection, for sluice
// verify, and checks the responses. The connection must be closed afterwards. Aborting it ends Try.
func Try(c *backend.Conn, kind roundtrip.Kind, timings *roundtrip.Timings) error {
	return trial.Try(c, kind, timings)
}
