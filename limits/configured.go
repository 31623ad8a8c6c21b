package limits

import "time"

// configuredLimits holds this node's configured max_connections, and tracks the changes
// that the ledger has yet to receive.
//
// An operator's change applies only to the buckets that were edited, not to others in
// the same file: another node may have received a newer value for those.
type configuredLimits struct {
	limits     Counts          // limit per bucket; negative if this node no longer serves the bucket
	declareAll bool            // every limit must be declared to the ledger, not only the changed ones
	changed    map[string]bool // buckets with an operator's change that the ledger has not acknowledged
	declareSeq uint64          // sequence number of the last Declare

	nextRepeat time.Duration
}

// set applies a new configuration. buckets lists every bucket that the node knows.
func (c *configuredLimits) set(e Configure, buckets []string) {
	c.limits, c.declareAll = e.Declared.clone(), true
	for _, b := range buckets {
		if _, served := c.limits[b]; !served {
			c.limits[b] = -1
		}
	}
	for _, b := range e.Changed {
		c.changed[b] = true
	}
}

// repeat schedules another Declare of all limits. It does so at most once per interval.
func (c *configuredLimits) repeat(now, interval time.Duration) {
	if now >= c.nextRepeat {
		c.declareAll, c.nextRepeat = true, now+interval
	}
}

func (c *configuredLimits) pending() bool { return c.declareAll || len(c.changed) > 0 }

// declare builds the next Declare. It has only the limits that an operator has changed, if there are any.
// They go first, because until then each reply can ask for a repeat. Otherwise it has all limits, and
// c.declareAll is cleared.
func (c *configuredLimits) declare(e Epoch, s Session) Declare {
	c.declareSeq++
	if len(c.changed) == 0 {
		c.declareAll = false
		return Declare{e, s, c.declareSeq, c.limits, false}
	}
	changed := Counts{}
	for b := range c.changed {
		changed[b] = c.limits[b]
	}
	return Declare{e, s, c.declareSeq, changed, true}
}

// acknowledge clears the changes that the ledger has acknowledged, except for buckets that
// have changed again since.
func (c *configuredLimits) acknowledge(op Declare) {
	if !op.Change {
		return
	}
	for b, limit := range op.Declared {
		if c.limits[b] == limit {
			delete(c.changed, b)
		}
	}
}
