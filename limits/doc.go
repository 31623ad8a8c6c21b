// Package limits implements the slot protocol, by which the nodes of a fleet share each
// bucket's max_connections and stay within it despite failures.
//
// A slot is the right to have one backend connection open. Every slot has one owner: a
// node or the ledger. Nodes receive most slots in advance, so taking one is a local
// decision. [Ledger] is the authority on ownership, and [Node] is a node's side of the
// protocol. [Witness] records recent heartbeats, so that a fleet survives the loss of
// its ledger.
//
// All three are pure state machines: they take messages and the time, and return
// effects. They have no goroutines, clocks, sockets or randomness, so the same code
// runs in production and in this package's simulator.
//
// DESIGN.md defines the terms, the rules R1 to R20 that comments cite, and the limits
// of the guarantee.
//
// It may import only tds. The fields of the ledger in Redis are in package redisledger.
package limits
