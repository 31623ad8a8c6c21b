package console

import (
	"math/rand/v2"

	"sluice.internal/sluice.git/actors/actor"
)

const (
	// firstID is where client ids start. It is above the highest SPID, 32767.
	firstID actor.ID = 100_000
	// Client ids in a fleet have 15 digits, which JavaScript and spreadsheets represent exactly. Nodes
	// before 0.6.0 count from firstID and never reach this range.
	firstFleetID, lastFleetStart actor.ID = 1e14, 9e14
)

// ClientIDsAbove returns the number above which a process assigns client ids. It is chosen so that KILL
// with a SPID or with another node's id matches no client. last is the highest id of the process that it
// replaces, or 0. In a fleet the number is random, which also works without Redis and across restarts.
func ClientIDsAbove(fleet bool, last actor.ID) actor.ID {
	if fleet && last < firstFleetID {
		return firstFleetID + rand.N(lastFleetStart-firstFleetID)
	}
	return max(firstID, last)
}
