package storedcode

import (
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/tds"
)

// LastKnown is a Client that also returns a procedure's cached summary if the catalog has not been checked recently. It
// is for analyzing a request that will not run, because the server is unavailable for both the request and the check.
type LastKnown struct{ *Client }

// Procedure implements statement.Code.
func (k LastKnown) Procedure(name statement.ObjectName) *statement.Module {
	if m := k.Client.Procedure(name); m != nil {
		return m
	}
	v := k.view.forDatabase(tds.DecodeUTF16(name.Database))
	return v.storedSummary(v.current.Load(), false, name)
}
