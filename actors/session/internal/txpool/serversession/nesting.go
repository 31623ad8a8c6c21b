package serversession

import "math"

// Nesting distinguishes an unannounced transaction from the next one, when a single request ends the first and begins
// the second. In doubt, it assumes that the first one is still open.
type Nesting struct {
	inner  int    // an upper bound of @@TRANCOUNT - 1
	serial uint64 // counts the outermost transactions that have ended
}

// ID returns a nonzero number that takes the place of the transaction's descriptor.
func (n *Nesting) ID() uint64 { return n.serial + 1 }

// EndedBy reports whether that many COMMIT statements end the outermost transaction.
func (n *Nesting) EndedBy(commits int) bool { return commits > n.inner }

// Add records a change of @@TRANCOUNT within the transaction.
func (n *Nesting) Add(levels int) { n.inner += levels }

// Restart records a new transaction, in which that many BEGIN statements have not been committed. Under
// IMPLICIT_TRANSACTIONS, even the first one is nested.
func (n *Nesting) Restart(begins int, implicit bool) {
	n.serial++
	n.inner = begins
	if !implicit {
		n.inner = max(begins-1, 0)
	}
}

// LoseCount records that @@TRANCOUNT has changed by an unknown amount.
func (n *Nesting) LoseCount() { n.inner = math.MaxInt16 }
