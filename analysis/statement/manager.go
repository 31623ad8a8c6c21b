package statement

import "sluice.internal/sluice.git/tds"

// enlistment is the digest of a request that makes a transaction distributed, which has no SQL text.
const enlistment = "(the driver's request for a distributed transaction)"

// ApplyManager applies the effects of a transaction manager request.
func (st *State) ApplyManager(m *tds.TransMgr, o Outcome) {
	switch m.Type {
	case tds.TMBegin, tds.TMCommit, tds.TMRollback, tds.TMSave:
	case tds.TMGetDTCAddress:
		return // this request only returns the coordinator's address
	default:
		if none := len(m.Payload) == 2 && m.Payload[0]|m.Payload[1] == 0; m.Type == tds.TMPropagate && none && !o.Errors {
			st.Release(DTC, "") // the session is no longer enlisted in a transaction
			return
		}
		st.Pin(DTC, "", enlistment, o.Now)
		return
	}
	if m.Isolation != 0 {
		if o.Errors {
			st.Settle(st.Settings.Forget(1<<Isolation), o.Now)
		} else {
			st.Settle(st.Settings.WithIsolation(m.Isolation), o.Now)
		}
	}
	rollback := m.Type == tds.TMRollback
	succeeded := o.RolledBack && o.WasOpen && !o.Errors
	if succeeded && rollback && m.Name == "" {
		st.dropRolledBackPins()
	}
	// With BeginNext, the transaction that is open now is a new one.
	st.TransactionDone(o.RolledBack || rollback, o.IsOpen && !m.BeginNext)
}
