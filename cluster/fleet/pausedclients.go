package fleet

import (
	"sluice.internal/sluice.git/actors/keeper"
	"sluice.internal/sluice.git/limits"
)

// SetPausedClients sets how many of this process's clients wait for the end of a pause, by bucket ID. The caller must
// not change counts afterward.
func (f *Fleet) SetPausedClients(counts map[string]int) { f.pausedClients.Store(&counts) }

// pausedClientsOf returns the count for a bucket, given its name in the slot protocol.
func (f *Fleet) pausedClientsOf(name string) int {
	counts := f.pausedClients.Load()
	if counts == nil {
		return 0
	}
	return (*counts)[f.names.id(name)]
}

// ownStatus returns this process's status of a bucket.
func (f *Fleet) ownStatus(b limits.BucketView) keeper.Status {
	s := keeper.StatusOf(b)
	s.Paused = f.pausedClientsOf(b.Bucket)
	return s
}
