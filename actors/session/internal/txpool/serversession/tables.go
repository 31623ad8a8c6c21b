package serversession

import (
	"math"

	"sluice.internal/sluice.git/actors/session/internal/txpool/serverstate"
)

// Tables is what a save or a restore of the owner's #tables has left in a session. A reset clears it.
type Tables struct {
	// Copy identifies the saved copy whose tables the session has, unchanged. It is 0 if the session has only the tables
	// that its owner's pins show.
	Copy uint64
	// Revert is a batch that gives the session its owner's options again. Unless it is "", the options and the identity
	// values are the node's, and no request may run.
	Revert string
	// Reports is Session.Reports from before the node changed the options. It is set with Revert.
	Reports *serverstate.Tracker
}

// PartialCopy is the Tables.Copy of a session in which a restore has begun and has not ended.
const PartialCopy = math.MaxUint64
