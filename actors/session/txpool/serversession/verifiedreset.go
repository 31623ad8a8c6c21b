package serversession

import (
	"sluice.internal/sluice.git/actors/session/txpool/query"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
)

// maxCleanupResponse limits the response to a cleanup batch, in bytes.
const maxCleanupResponse = 16 << 10

// VerifyReset runs a reset that is due, if the server's resets are not trusted. It returns
// backend.ErrKept unless the session is then in its login state.
func (l *Link) VerifyReset() error {
	s := l.Session
	if !s.needsReset || !s.conn.VerifiesResets() {
		return nil
	}
	q := query.Batch(roundtrip.SetupBatch, s.conn.CleanupBatch(), l.version())
	q.Keep = maxCleanupResponse
	result, err := l.Run(q)
	if err == nil {
		err = s.conn.VerifyCleanup(result.Payload)
	}
	if err != nil {
		s.RequireReset() // a cancelled batch does not confirm the reset
		return err
	}
	s.settings = statement.Settings{}
	return nil
}
