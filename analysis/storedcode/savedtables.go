package storedcode

import (
	"time"

	"sluice.internal/sluice.git/analysis/readonly"
	"sluice.internal/sluice.git/analysis/statement"
)

// NeedsTables reports whether a client's saved #tables must be restored before a request. The result is false only
// for a plain read or a SET whose text, views, functions and synonyms cannot reach them. It does not block.
//
// If the only doubt is code that has not been read, the Lookup is not nil. The caller may wait for it and ask again.
func (k *Client) NeedsTables(v *statement.Verdict) (bool, *Lookup) {
	if v.NeedsTables() {
		return true, nil
	}
	footprint, withCode := v.Footprint()
	if !withCode || k.view == nil { // any name may be a synonym
		return footprint.Has(readonly.Selects) || footprint.Has(readonly.Applies), nil
	}
	read := k.newNameRead(k.event)
	read.firstUse = time.Now().Add(dateResolution) // the request has not run, so no earlier version of the code has either
	var pending progress
	unknown := false
	for read.Object = range footprint.Objects() {
		w := read.walk(requestAll, false)
		if w.obstacle != readonly.None || w.tempTables {
			return true, nil
		}
		unknown, pending = unknown || w.unknown, pending.or(w.pending)
	}
	if !unknown || pending.done == nil {
		return unknown, nil
	}
	return true, &Lookup{view: k.view, event: k.event, pending: pending, footprint: *footprint, read: read, mode: requestAll}
}
