package storedcode

import (
	"time"

	"sluice.internal/sluice.git/analysis/readonly"
	"sluice.internal/sluice.git/analysis/statement"
)

// ReachesTables reports whether a view, function or synonym that a request with verdict v uses, even through its
// procedures and triggers, may depend on the client's #tables. It does not block.
//
// If the only doubt is code that has not been read, the Lookup is not nil. The caller may wait for it and ask again.
func (k *Client) ReachesTables(reach *statement.TableReach, v *statement.Verdict) (bool, *Lookup) {
	if _, withCode := v.Footprint(); !withCode || k.view == nil {
		for range reach.Sources() {
			return true, nil // any name may be a synonym
		}
		return false, nil
	}
	if k.callsPartial { // another database may hide a trigger
		return true, nil
	}
	read := k.newNameRead(k.event)
	read.firstUse = time.Now().Add(dateResolution) // the request has not run, so no earlier version of the code has either
	var pending progress
	var unread readonly.Footprint
	unknown := false
	for read.Object = range reach.Sources() {
		w := read.walk(requestAll, true)
		if w.beyondLocks || w.tempTables {
			return true, nil
		}
		if w.unknown {
			unread.Add(read.Access, utf16Of(read.Database), utf16Of(read.Schema), utf16Of(read.Name))
			unknown, pending = true, pending.or(w.pending)
		}
	}
	if pending.done == nil {
		return unknown, nil
	}
	return true, &Lookup{view: k.view, event: k.event, pending: pending, footprint: unread, read: read, mode: requestAll}
}
