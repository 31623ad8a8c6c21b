// Package actors holds the actor runtime (actor), the four actors with their parts (session, bucket, queue and
// keeper), and the admission of new work (admission).
//
// It may import observation, backend, analysis, auth, internal, limits and tds. The node passes settings to the actors
// in their own types.
package actors
