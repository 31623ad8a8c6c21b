package session

import (
	"encoding/binary"

	"sluice.internal/sluice.git/tds"
)

// These constants copy limits and texts of the internal packages, for black-box tests.
const (
	maxLogin         = 20 << 10 // maximum bytes of a LOGIN7
	maxLoginLegs     = 16       // maximum messages of a relayed login
	maxReadAhead     = 64 << 10 // bytes of a request that are always read before it gets a backend
	maxProbeResponse = 16 << 10 // maximum bytes of the response to a probe
	emptyResetBatch  = "IF 1 = 0 SELECT 1"
	whyEmpty         = "no statement has run in its transaction yet"

	dbLibrary = "DB-Library"
	freeTDS   = 0xf8f28306
)

// clearEOM clears the EOM bit of a message's last packet.
func clearEOM(msg []byte) {
	for n := 0; n < len(msg); n = int(binary.BigEndian.Uint16(msg[2:])) {
		msg = msg[n:]
	}
	msg[1] &^= byte(tds.StatusEOM)
}
