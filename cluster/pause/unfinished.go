package pause

import (
	"context"
	"fmt"
	"strings"
	"time"

	"sluice.internal/sluice.git/actors/session"
)

// This file lets RESUME notice a tenant that was moved although its PAUSE had not completed.

// settleTime is how long RESUME waits for active clients. A request that is only on its way to the gate
// is active for a moment too.
const settleTime = time.Second

// changesServer reports whether this node routes a paused tenant to a server other than its last one.
func (c *resumePlan) changesServer(pause entry) bool {
	source, home := c.record.source(c.before, pause), c.before.HomeOf(pause.Pause)
	if !isTenant(pause.Pause) || source == "" || home.Bucket == "" || source == home.Bucket {
		return false
	}
	old := c.before.Buckets[source]
	return old == nil || old.Server != home.Server
}

// findUnfinished returns the pauses that some node does not confirm as quiet, each with the reason.
func (p *Pauses) findUnfinished(ctx context.Context, pauses []session.Pause) map[session.Pause]string {
	if len(pauses) == 0 {
		return nil
	}
	reasons := map[session.Pause]string{}
	for i, problems := range p.confirmQuiet(ctx, newBatch(pauses), settleTime, true) {
		reasons[pauses[i]] = strings.Join(problems, "; ")
	}
	return reasons
}

// judgeUnfinished returns an error for a list. RESUME of one name gets only a warning, because scripts
// rely on its success.
func (c ResumeCommand) judgeUnfinished(why string) (warning string, err error) {
	why = "the tenant has moved, but may still write to its old server: " + why
	if len(c.Names) == 1 {
		return why + ". Check the old copy for writes that the new one lacks", nil
	}
	return "", fmt.Errorf("nothing was changed, because %s. Repeat PAUSE until it succeeds and copy the tenant again, or add FORCE", why)
}
