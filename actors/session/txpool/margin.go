package txpool

import (
	"slices"

	"sluice.internal/sluice.git/analysis/statement"
)

// willPin reports whether the request is known to leave its client pinned. Unanalyzed stored code does not
// count, because it might not pin. Nor does a bulk load or a transaction, which is temporary.
func (r *request) willPin() bool {
	if r.client.state.KeepsSession() {
		return true
	}
	v := r.verdictSoFar()
	if !v.Pins() {
		return false
	}
	exempt := r.client.state.Silenced() | statement.SetOf(statement.UnseenCode, statement.BulkLoad, statement.Transaction)
	return slices.ContainsFunc(v.Reasons(), func(reason statement.Reason) bool { return !exempt.Has(reason) })
}

// enforcePinMargin keeps pins off the bucket's last unpinned connections. If the request would pin
// one of them and can change backends, the result is errPostponed. The request then asks the bucket
// for a connection that it may pin.
func (w preparation) enforcePinMargin() error {
	if !w.c.machine.Free() || !w.r.willPin() || w.c.lease.TryPin() || !w.mayChangeBackend() {
		return nil
	}
	return w.moveToOtherBackend()
}
