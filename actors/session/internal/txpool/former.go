package txpool

import (
	"sluice.internal/sluice.git/actors/session/internal/response"
	"sluice.internal/sluice.git/actors/statement"
)

// nestingBefore returns the count of transaction levels with which the request starts.
func (r *request) nestingBefore() response.Nesting {
	var v *statement.Verdict
	if r.analysis.hasVerdict {
		v = &r.analysis.verdict
	}
	return r.client.state.NestingBefore(v, &r.analysis.want, r.client.machine.Open() && !r.msg.resetsTransaction())
}
