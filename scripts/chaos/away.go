package main

import (
	"fmt"
	"time"
)

// serverRecoveryBound is how soon after a server's recovery clients must be able to use the full limit
// again.
const serverRecoveryBound = 2 * time.Second

// hadServerSession reports whether the client was probably using a server session when the server
// failed. The argument is the time of the server's failure.
//
// Such a client cannot be spared an error, and gets it right away. A later error does not qualify,
// because the node should have made that client wait.
func (f failure) hadServerSession(gone time.Time) bool {
	const noticed = 100 * time.Millisecond // for this long, a node assumes that a recently used connection is alive
	return f.began.Before(gone.Add(noticed)) && f.at.Before(gone.Add(serverDetectionTime))
}

// judgeServerOutages reports the client errors and the recovery time of each server outage. missed lists
// the violations: errors for clients without a server session, refusals and slow recovery.
func judgeServerOutages(list []Sample, failures []failure, refused int, done []Mark, limit int, end time.Time) (lines, missed []string) {
	for _, m := range done {
		if m.Step.Fault != ServerAway {
			continue
		}
		hit, others := 0, refused
		for _, f := range failures {
			switch {
			case f.at.Before(m.From):
			case f.hadServerSession(m.From):
				hit++
			default:
				others++
			}
		}
		took, ok := timeUntilFull(list, limit, m.To, end)
		text := fmt.Sprintf("%s for %.1fs: errors of %d clients that had a session there, and of %d others; clients held %d%% of the limit %.2fs after its return",
			m.Step.Fault, m.To.Sub(m.From).Seconds(), hit, others, requiredPercent, took.Seconds())
		if lines = append(lines, text); others > 0 || !ok || took > serverRecoveryBound {
			missed = append(missed, text)
		}
	}
	return lines, missed
}
