package console

import (
	"math/rand/v2"

	"sluice.internal/sluice.git/actors/actor"
)

const (
	// firstID is where client ids start. It is above the highest SPID, 32767.
	firstID actor.ID = 100_000
	// In a fleet, a process starts its client ids at a random number between firstFleetID and
	// lastFleetStart. These ids have 15 digits, so JavaScript and spreadsheets do not round them.
	firstFleetID, lastFleetStart actor.ID = 1e14, 9e14
)

// ClientIDsAbove returns the number after which this process starts its client ids. In an upgrade,
// last is the old process's highest id; otherwise it is 0.
//
// An operator may pass KILL a SPID or another node's client id by mistake, and that must match no
// client. So ids start above all SPIDs, and each node of a fleet starts at a random number. A random
// start needs no Redis, and differs after a restart.
func ClientIDsAbove(fleet bool, last actor.ID) actor.ID {
	if fleet && last < firstFleetID {
		return firstFleetID + rand.N(lastFleetStart-firstFleetID)
	}
	return max(firstID, last)
}
