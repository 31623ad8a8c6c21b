package storedcode

import (
	"time"

	"sluice.internal/sluice.git/analysis/readonly"
	"sluice.internal/sluice.git/analysis/statement"
)

// OnlyReads reports whether the stored code of a request only reads and takes locks, from the cached footprints. It does
// not block. A procedure must be known to do no more. A table, view or function cannot write, so it counts
// unless its footprint has an obstacle other than a lock hint.
func (k *Client) OnlyReads(v *statement.Verdict) bool {
	footprint, withCode := v.Footprint()
	if !withCode || k.view == nil {
		return !footprint.Has(readonly.Calls)
	}
	read := k.newNameRead(k.event)
	read.firstUse = time.Now().Add(dateResolution) // the request has not run, so no earlier version of the code has either
	for read.Object = range footprint.Objects() {
		if calls := read.walk(requestCalls, true); calls.unknown || calls.beyondLocks {
			return false
		}
		if all := read.walk(requestNothing, true); !all.refused && all.beyondLocks {
			return false
		}
	}
	return true
}
