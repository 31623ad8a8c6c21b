package catalogconn

import (
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/tds"
)

// resetSuffices reports whether a connection passes between its users with only a reset bit, as it does
// in transaction pooling on SQL Server. Other connections need backend.Conn.Clean.
func resetSuffices(c *backend.Conn) bool {
	resetIsComplete := !c.Answer.Traits.Leaves() && !c.VerifiesResets() && !c.SingleClient()
	return c.Key.Transaction && resetIsComplete && !c.Kept
}

// queryCanReset reports whether a catalog query can carry the reset of a connection that a client has
// used. The server must acknowledge resets, and nothing may be left for Clean to read, end or verify.
func queryCanReset(c *backend.Conn) bool {
	leftForClean := c.Keys || c.Session.Unread || c.Session.Transaction != 0
	return resetSuffices(c) && c.Version.AtLeast(tds.V72) && !leftForClean
}

// takeOver records that a catalog query is about to run, and returns the status bits for its message.
// If they ask for a reset that the server does not acknowledge, the caller must close the connection.
func takeOver(c *backend.Conn) (status tds.Status) {
	s := &c.Session
	if s.HasClientState() {
		if status = tds.StatusReset; s.State != nil {
			s.State.Resetting()
		}
		s.Print = 0
		s.SetDatabase("")
	}
	s.Owner = backend.CatalogOwner
	return status
}

// acknowledgesReset reports whether a response acknowledges a reset before its first result set.
func acknowledgesReset(payload []byte, v tds.Version) bool {
	for {
		t, body, rest, err := tds.NextToken(payload, v)
		if err != nil {
			return false
		}
		if t == tds.TokenEnvChange && len(body) > 0 && tds.EnvType(body[0]) == tds.EnvResetConnection {
			return true
		}
		payload = rest
	}
}
