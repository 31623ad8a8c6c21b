package session

import (
	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session/resident"
	"sluice.internal/sluice.git/internal/refusal"
)

// ForcedEncryption reports which servers force encryption. Their clients must encrypt all traffic, as on a direct
// connection.
type ForcedEncryption interface {
	// Anywhere reports whether any server forces encryption. It may wait briefly.
	Anywhere() bool
	// Everywhere reports whether every bucket's server does. It may wait briefly.
	Everywhere() bool
	// In reports whether a bucket's server is known to force encryption. That is known once the bucket has opened a
	// connection.
	In(bucket string) bool
}

// checkEncryption refuses a routed login that is less encrypted than its server demands.
func (s *Session) checkEncryption() *refusal.Error {
	security, servers := s.conn.Security(), s.srv.Routing.Load().ForcedEncryption
	if security&resident.Encrypted != 0 || servers == nil || !servers.In(s.conn.Bucket().ID) {
		return nil
	}
	if security.UsesTLS() { // the client's PRELOGIN was answered before the server's
		return s.conn.Error(refusal.EncryptionRequired, nil, "the node has only now found that SQL Server forces encryption, so a new connection will be encrypted")
	}
	return s.conn.Error(refusal.EncryptionRequired, nil, "SQL Server forces encryption, and the client uses no TLS")
}

// refuseUnencrypted runs checkEncryption when the bucket has accepted a login, and not earlier, because that login may
// have brought the server's first or changed answer. A relayed login is checked once it has a connection.
// The result is true if the login was refused, and the grant returned.
func (s *Session) refuseUnencrypted(c *actor.Context[Msg], g *granted) bool {
	if g.Err != nil || s.state.stage != stageAcquiring || g.Lease != nil && g.Lease.Conn == nil {
		return false
	}
	err := s.checkEncryption()
	if err == nil {
		return false
	}
	g.Discarded()
	if g.Lease != nil {
		s.do(c, doRelease{g.Lease, bucket.Unused})
	}
	s.refuse(c, err)
	return true
}
