package status

import (
	"fmt"

	"sluice.internal/sluice.git/internal/sqlquote"
)

// ConfirmServerCommand returns the command that declares a bucket's new address a different server.
func ConfirmServerCommand(bucket, address string, inFleet bool) string {
	return BucketCommand("CONFIRM SERVER", bucket, inFleet) + " " + sqlquote.String(address)
}

// formerServerProblems reports the connections that a reload has left at addresses that the bucket no longer has.
func (b Bucket) formerServerProblems(inFleet bool) (all []Problem) {
	census := b.Gauges.Census.Load()
	if census == nil {
		return nil
	}
	for _, address := range census.FormerAddresses(b.Configured) {
		if b.Places != nil && b.Places.IsFormerName(address) {
			continue
		}
		text := fmt.Sprintf("clients of bucket %s still hold connections to its former server %s, where they can only finish an open transaction. FLEET SHOW BACKENDS lists them", b.ID, address)
		if b.cannotTestNewServer() {
			text += fmt.Sprintf(". They wait, because no connection is free to test the new address. Undo the change, KILL one of them, or, if it is a different server, run %s",
				ConfirmServerCommand(b.ID, b.Configured[0], inFleet))
		}
		all = append(all, Problem{Kind: "reload", Text: text})
	}
	return all
}

func (b Bucket) cannotTestNewServer() bool {
	g := b.Gauges
	return b.Places != nil && b.Places.AwaitsAnswer() && g.Failure.Load() == nil && g.Dialing.Load() == 0 && g.Open.Load() >= g.Slots.Load()
}
