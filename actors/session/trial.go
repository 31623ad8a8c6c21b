package session

import (
	"sluice.internal/sluice.git/actors/session/txpool/trial"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
)

// Try checks that a server supports one kind of request that Sluice itself sends in transaction
// pooling. The command "sluice verify" uses it. c must be a new connection, and the caller must close
// c afterwards. To interrupt Try, abort c.
func Try(c *backend.Conn, kind roundtrip.Kind, timings *roundtrip.Timings) error {
	return trial.Try(c, kind, timings)
}
