// Package prepared makes prepared statement handles work when each request of a session
// may run on a different connection.
//
// SQL Server numbers the handles of each connection from 1. A client that prepared on
// one connection and executed on another would get an error at best, and another
// client's statement at worst. So clients get the node's own handles ([Handles]), which
// refer to statements ([Store]). Each connection records its server handle for each
// statement ([Cache]), and a [Plan] translates between the two.
//
// For each RPC message from a client:
//
//	r, err := Inspect(payload, whole, v) // on error, pin and relay unchanged
//	d := Decide(&r, &handles, nil)       // before acquiring a connection
//	if d.Answer != nil { ... }           // answered locally
//	// Acquire a connection and apply the client's settings.
//	plan.Prepare(payload, &r, &handles, cache, scope, tran)
//	if b := plan.Before(); b != nil {
//		// Run b as a separate RPC message. Pass the tokens of its response
//		// to plan.BeforeToken, not to the client.
//		answer, err := plan.BeforeEnd(payload, &r)
//	}
//	// Send payload. Feed the response to plan.Walk, and its tokens to plan.Token.
//	// Pin the client while it holds a server handle: see plan.Changes and plan.Pin.
//	plan.End()
//
// PrepareCombined, used instead of Prepare, usually saves the round trip of Before. The
// caller then sends Plan.Combined instead of the payload, and removes the tokens that
// Plan.Omit identifies.
//
// For each SQL batch, call DecideText. A caller that already parses the message with a
// tds.RPCWalker can skip Inspect and pass each step to Request.Take, or to Plan.Take
// for the rest of a long request. The package owns no goroutines or connections. Only
// the Store is safe for concurrent use.
package prepared
