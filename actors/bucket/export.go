package bucket

import (
	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/actors/bucket/logins"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/tds"
)

// Export asks for the stored login of a session that moves to another bucket or process.
type Export struct {
	Session actor.ID
	Key     backend.Key
	Digest  Digest
	// Reply is called once, with nil if the login is not stored. It must not block.
	Reply func(*tds.Login7)
	// Current asks for the login that would open the session's next connection. It may have a newer
	// password than Digest, and Reply gets nil if the server has stopped accepting that password, or has yet to check it.
	Current bool
}

// Import stores the login of a session that comes from another process of the node. The login is not used
// to verify another client's password.
type Import struct {
	Key    backend.Key
	Digest Digest
	Login  *tds.Login7
	// Reply is called once, with the value for Left.Kept, or 0 after a failure. It must not block.
	Reply func(kept uint64)
}

func (Export) bucketMsg() {}
func (Import) bucketMsg() {}

// Discarded replies with nil if the governor stopped without reading the message.
func (e Export) Discarded() { e.Reply(nil) }

// Discarded replies with 0 if the governor stopped without reading the message.
func (i Import) Discarded() { i.Reply(0) }

func (s *state) exportLogin(m Export) *tds.Login7 {
	id := logins.ID{Key: m.Key, Digest: m.Digest}
	if m.Current {
		id, _ = s.credentials(&Request{Key: m.Key, Digest: m.Digest, Trusted: true})
		if s.lockout.ForNode(id, s.now) == logins.Never || s.passwords.checkOwedBy(m.Session) != nil {
			return nil
		}
	}
	return s.logins.Load(id)
}

func (s *state) importLogin(m Import) (kept uint64) {
	s.reach.hasResponded = true // the server has responded to the other process, so a failed login means an outage; see shouldRetry
	return s.logins.Import(logins.ID{Key: m.Key, Digest: m.Digest}, m.Login)
}
