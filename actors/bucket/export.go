package bucket

import (
	"sluice.internal/sluice.git/actors/backend"
	"sluice.internal/sluice.git/tds"
)

// Export asks for the stored login of a session that moves to another bucket.
type Export struct {
	Key    backend.Key
	Digest Digest
	// Reply is called once, with nil if the login is not stored. It must not block.
	Reply func(*tds.Login7)
}

func (Export) bucketMsg() {}

// Discarded replies with nil if the governor stopped without reading the message.
func (e Export) Discarded() { e.Reply(nil) }
