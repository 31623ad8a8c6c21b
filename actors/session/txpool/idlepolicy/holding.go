package idlepolicy

import (
	"time"

	"sluice.internal/sluice.git/actors/bucket/holding"
	"sluice.internal/sluice.git/analysis/readonly"
)

// Holding returns what an idle client would hold its backend for if another request waited for it. asked means that
// an inspection of its transaction is pending. The result changes with time only where Next schedules a review.
func Holding(c *Client, idle time.Duration, asked bool) holding.Kind {
	switch {
	case c.Reason == NotKept:
		return holding.Running
	case c.Reason == UnreadCode:
		return holding.Other
	case c.Reason == Pinned && savesOnDemand(c, idle):
		return holding.Available
	case c.heldByPin():
		return holding.Pin
	case c.Reason == InTransaction && c.InDoubt:
		return holdingInDoubt(c, idle)
	case c.Reason == InTransaction && c.Edited:
		return holding.Edit
	case c.Reason == InTransaction:
		return holdingInTransaction(c, idle, asked)
	case c.Reason == AwaitsNextRead && (c.LastValue == UnsavedLastValue || c.Due == 0):
		return holding.Available
	}
	return holding.Other
}

// Purpose returns what an idle client holds its backend for now.
func Purpose(c *Client) holding.Purpose {
	switch {
	case c.Reason == NotKept:
		return holding.ForRequest
	case c.heldByPin():
		return holding.ForPin
	case c.Reason == InTransaction:
		return holding.ForTransaction
	}
	return holding.ForNextRequest
}

// heldByPin is false for a pin that ends with the client's transaction.
func (c *Client) heldByPin() bool { return c.Pinned && (c.Reason != InTransaction || c.LastingPin) }

func holdingInDoubt(c *Client, idle time.Duration) holding.Kind {
	switch delay := c.AskAfter.InDemand; {
	case delay > MaxInterval: // the transaction is probably open, and could not be released
		return holding.Edit
	case idle < delay:
		return holding.Other
	case delay == 0, c.Obstacle == readonly.Failed, c.Obstacle.Temporary(): // there is probably no transaction, or it has only read
		return holding.Available
	case c.Obstacle.Inspectable() && !c.InspectionOff:
		return holdingUninspected(c)
	}
	return holding.Edit
}

func holdingInTransaction(c *Client, idle time.Duration, asked bool) holding.Kind {
	switch {
	case asked && !c.InspectionOff && c.Continued:
		return holdingUninspected(c)
	case asked && !c.InspectionOff:
		return holding.Inspectable
	case c.Obstacle.Temporary():
		return holdingOfReader(c, idle)
	case c.Inspection == NoInspection || c.InspectionOff:
		return holding.Edit
	case idle < MinIdle || c.LastValue == NoLastValue: // the client may still be busy, or its code is being read
		return holding.Other
	}
	return holdingUninspected(c)
}

func holdingOfReader(c *Client, idle time.Duration) holding.Kind {
	switch {
	case c.LastValue == UnsavedLastValue && idle >= MinIdle:
		return holding.Available
	case c.LastValue == NoLastValue && c.Obstacle == readonly.None && idle >= c.ReadPauses.Grace():
		return holding.Available
	}
	return holding.Other
}

// ProlongedHold is how long a transaction must keep its backend to count as holding.Prolonged. A burst of requests and
// the routine inspection after it take less time.
const ProlongedHold = 10 * time.Second

// holdingUninspected classifies a transaction for which no answer can be expected in a pool with room: its client
// continues before a routine inspection, or its backend has the only copy of a value.
func holdingUninspected(c *Client) holding.Kind {
	switch {
	case c.Continued && c.Leased >= ProlongedHold:
		return holding.Prolonged
	case c.Continued:
		return holding.Uninspected
	case c.Obstacle == readonly.Writes, c.Obstacle == readonly.LockHint:
		return holding.Edit
	}
	return holding.Inspectable
}
