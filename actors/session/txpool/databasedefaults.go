package txpool

import "sluice.internal/sluice.git/analysis/statement"

// forgetDefaultsBeforeUse lets a request that changes the database run without the options that the node has only read
// back in the current one. If they were restored by SET, they would override the next database's defaults.
func (r *request) forgetDefaultsBeforeUse() {
	c, a := r.client, &r.analysis
	if c.lease != nil || !a.verdict.Changes().Has(statement.Database) {
		return
	}
	if forgotten := c.state.ForgetDatabaseDefaults(); forgotten != 0 {
		a.want = a.want.Adopt(statement.Settings{}, forgotten)
		r.analyzeAgain(false)
	}
}
