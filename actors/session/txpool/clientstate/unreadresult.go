package clientstate

import (
	"cmp"
	"time"

	"sluice.internal/sluice.git/actors/bucket/holding"
	"sluice.internal/sluice.git/actors/session/txpool/idlepolicy"
	"sluice.internal/sluice.git/analysis/statement"
)

// HoldingWhileUnread returns what the client would hold its backend for if its unread result were buffered, as it is in a
// full pool. The request, whose verdict is v, has not ended on the server, so no inspection is possible. leased is how
// long the client has had the backend. The result is holding.Running if nothing suggests that it would keep it.
func (s *State) HoldingWhileUnread(v *statement.Verdict, leased time.Duration) holding.Kind {
	open := s.machine.Open() || s.session.Settings.MayBe(statement.ImplicitTransactions, false)
	switch {
	case s.hasLastingPin():
		return holding.Pin
	case !open:
		return holding.Running
	case s.server.Open.Edited, EditsDirectly(v):
		return holding.Edit
	case leased < idlepolicy.ProlongedHold:
		return holding.Running
	}
	inCode, _ := s.calls.code.CheckReads(&s.server.Open.Reads)
	if cmp.Or(s.obstacle, s.currentObstacle()).Temporary() && inCode.Temporary() && v.Obstacle().Temporary() {
		return holding.Running
	}
	return holding.Prolonged
}
