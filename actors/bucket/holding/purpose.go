package holding

// Purpose is what an operator sees a connection used for, as in SHOW HOLDERS. Unlike Kind, it does not depend on
// whether a waiting request would get the connection.
type Purpose uint32

// The purposes.
const (
	ForRequest     Purpose = iota // a request or a login
	ForTransaction                // an idle transaction
	ForNextRequest                // the next request may read a value, or the code of the last one is not read yet
	ForPin                        // also while the pinned client runs a request
	ForSession                    // session pooling, or a dedicated connection
	ForNode                       // a query of the node
	purposes
)

// Purposes has the number of connections in use for each Purpose.
type Purposes [purposes]int

// duringRequest returns the purpose of a lease whose client is no longer idle.
func (p Purpose) duringRequest() Purpose {
	if p == ForTransaction || p == ForNextRequest {
		return ForRequest
	}
	return p
}

// Purposes counts the leases in use. It visits them all, so that requests need not update further counters.
func (c *Counts) Purposes() (all Purposes) {
	c.roster.mu.Lock()
	defer c.roster.mu.Unlock()
	for _, m := range c.roster.marks {
		if s := state(m.state.Load()); s.kind() != Resting && s.kind() != ended {
			all[s.purpose()]++
		}
	}
	return all
}
