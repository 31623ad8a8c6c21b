package status

import (
	"fmt"

	"sluice.internal/sluice.git/cluster/conversionreview"
)

// Mismatch adds the explanations to a conflict that a review has found.
type Mismatch conversionreview.Mismatch

// causes returns the findings with their remedies. The remedies contain no counts, so that they are equal on all
// nodes and sluice status lists each only once.
func (m Mismatch) causes() (all []cause) {
	if m.Exceeded {
		all = append(all, cause{
			limitLowered.newFinding("connected clients hold %d connections, but max_connections is now %d, so other clients get none", m.Held, m.Limit),
			"Restore max_connections and reload. Lower it only after these applications have been restarted, or their pins have ended.",
		})
	}
	if m.Unconverted {
		all = append(all, m.explainUnconverted())
	}
	return all
}

func (m Mismatch) explainUnconverted() cause {
	const keep = "connected clients keep their earlier pooling settings"
	switch {
	case m.Missing != "":
		return cause{
			unconverted.newFinding("%s, because not all nodes have reported their clients (%s)", keep, m.Missing),
			"They are converted once all nodes respond and run the current version, if they fit. Or restart the applications.",
		}
	case !m.Settled:
		return cause{
			unconverted.newFinding("%s, because the nodes differ in routes, pooling, pins or max_connections", keep),
			"Reload the same settings on all nodes. The clients are then converted, if they fit.",
		}
	}
	return cause{
		unconverted.newFinding("%d %s, because converting them needs a max_connections of %d instead of %d", m.Affected, keep, m.Needed, m.Limit),
		"Raise max_connections, or restore the earlier settings, and reload. New clients can otherwise take every connection.",
	}
}

// Warnings returns the warnings that a reload reports for a bucket with this mismatch.
func (m Mismatch) Warnings(bucket string) (all []string) {
	for _, c := range m.causes() {
		all = append(all, fmt.Sprintf("bucket %s: %s. %s", bucket, c.why.text, c.help))
	}
	return all
}

func (n *Node) mismatchOf(bucket string) Mismatch {
	if n.Conversions != nil {
		return Mismatch(n.Conversions.Mismatches()[bucket])
	}
	return Mismatch{}
}

// explain returns all findings about a bucket. If clients exceed a lowered limit, it skips diagnose, which would
// mistake the clients that connected under the old limit for blockers.
func (l *load) explain(c circumstances, m Mismatch) []cause {
	if m.Exceeded {
		return m.causes()
	}
	return append(l.diagnose(c), m.causes()...)
}
