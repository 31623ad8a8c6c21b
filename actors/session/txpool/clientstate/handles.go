package clientstate

import (
	"sluice.internal/sluice.git/analysis/prepared"
	"sluice.internal/sluice.git/analysis/statement"
)

// recordHandles pins the client for each cursor or server handle that it has received, and ends
// the pins of those that it has freed.
func (c *Conclusion) recordHandles() {
	s := c.state
	if !c.Unparsed && c.Needs.Any(NeedsHandles) { // the response replaces the analyzer's provisional pins
		s.session.NameCursor(0)
		s.session.NamePreparedCursor(0)
	}
	for _, change := range c.Plan.Changes() {
		reason := statement.Prepared
		if change.Pin == prepared.PinCursor {
			reason = statement.Cursor
		}
		if change.Freed {
			s.session.FreeHandle(reason, change.Handle)
		} else {
			s.session.HoldHandle(reason, change.Handle, string(change.Pin), c.Verdict.Digest, c.Now)
		}
	}
	if c.Response.Cancelled && c.Plan.MissesCursor() {
		s.server.RequireCleaning() // the cursor may exist although its handle never arrived
	}
}

// pinPrepared adds a pin for state that is not tied to a known handle.
func (c *Conclusion) pinPrepared(pin prepared.Pin) {
	switch {
	case !pin.Lasts(), c.Rejected:
	case pin == prepared.PinNotUnderstood:
		c.pin(statement.NotUnderstood, string(pin))
	case pin == prepared.PinUntracked:
		c.pin(statement.TooLong, string(pin))
	case !c.Verdict.CreatesHandles(): // otherwise the analyzer has already decided whether to pin
		c.pin(statement.Prepared, string(pin))
	}
}
