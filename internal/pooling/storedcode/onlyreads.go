package storedcode

import (
	"time"

	"sluice.internal/sluice.git/actors/statement"
	"sluice.internal/sluice.git/internal/pooling/readonly"
)

// OnlyReads reports whether the stored code of a request is a plain read, from the cached footprints. It does not
// block. A procedure must be known to be one. A table, view or function cannot write, so it counts
// unless its footprint has an obstacle, such as a lock hint.
func (k *Client) OnlyReads(v *statement.Verdict) bool {
	footprint, withCode := v.Footprint()
	if !withCode || k.view == nil {
		return !footprint.Has(readonly.Calls)
	}
	read := k.newNameRead(k.event)
	read.firstUse = time.Now().Add(dateResolution) // the request has not run, so no earlier version of the code has either
	for read.Object = range footprint.Objects() {
		if calls := read.walk(requestCalls, false); calls.unknown || calls.obstacle != readonly.None {
			return false
		}
		if all := read.walk(requestNothing, false); !all.refused && all.obstacle != readonly.None {
			return false
		}
	}
	return true
}
