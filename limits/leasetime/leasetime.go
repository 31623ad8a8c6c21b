// Package leasetime estimates how quickly a node's connections turn over. A governor reports that with its usage, and the
// simulator of package limits uses the same estimate.
package leasetime

import "time"

// MinPatience is the lowest result of [Estimate.Patience].
const MinPatience = time.Second

// Estimate is a moving average of the length of leases. The zero value stands for short leases.
type Estimate struct{ mean time.Duration }

// Add records a lease that has ended. A long one counts as at most twice the patience, so that a single report among
// short requests changes little.
func (e *Estimate) Add(leased time.Duration) {
	e.mean += (min(leased, 2*e.Patience()) - e.mean) / 8
}

// Patience returns the time within which most leases end. A connection that has been leased for longer does not turn
// over, whatever holds it.
func (e *Estimate) Patience() time.Duration { return max(2*e.mean, MinPatience) }
