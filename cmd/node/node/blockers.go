package node

import (
	"sluice.internal/sluice.git/cluster/blockers"
	"sluice.internal/sluice.git/cluster/fleet"
)

// attachBlockers creates the monitor of head blockers, and lets other nodes call it.
func attachBlockers(n *Node) {
	inspected := func() (all []blockers.Bucket) {
		for _, b := range n.bucketList() {
			if p := b.pool; p.inspector.Enabled() {
				all = append(all, blockers.Bucket{
					ID: b.ID, Governor: b.Governor, Gauges: &b.metrics.Governor.Gauges, Ask: p.inspector.AskBlockers, LockQueue: p.lockQueue, Watch: &p.blockers,
				})
			}
		}
		return all
	}
	n.blockers = &blockers.Monitor{Buckets: inspected, Sessions: n.sessions, CallAll: n.fleet.CallAll, Log: n.log.Logger}
	n.fleet.Handle(blockers.AnswersTopic, fleet.JSONHandler(n.blockers.ServeAnswers))
	n.fleet.Handle(blockers.CensusTopic, fleet.JSONHandler(n.blockers.ServeCensus))
}
