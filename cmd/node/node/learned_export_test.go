package node

import "sluice.internal/sluice.git/actors/session/reclaim"

// ResetHabit returns the record of an application's resets in the node's first bucket.
func (n *Node) ResetHabit(a reclaim.Application) *reclaim.Habit {
	return n.bucketList()[0].pool.learned.idle.HabitOf(a)
}
