// Package atomicity tests that a successful commit stores the whole transaction. Run it with
// `make atomicity`.
//
//	program, neighbors ──> node ──> relay ──> server <── auditor
//
// A seed chooses a client program's behavior, its transfers of money, and a fault for some of its requests. With
// ignores_errors, the program ignores every error of Sluice. Without that setting, it abandons the transfer after
// an error. It always rolls back after its own cancel. Neighbors are other clients, which compete for its
// connections.
//
// The auditor checks by SQL that every acknowledged transfer is stored, that no abandoned one is, and
// that none is stored in part. The relay checks that the node never rolls back the write of a client
// that stays connected. Neither depends on the node's analyzer or on the emulator, so `make external`
// runs the same checks on any server.
//
// Further runs set pool.inspect_transactions. Their programs also send requests whose effects only the server
// knows, and then stay idle in a full pool until the node has inspected the transaction. Some send their next
// request while the relay delays the inspection's result. A lock from a hint or a change to a #table counts as a
// write. The server must see the release of some of the transactions without a write.
//
// These properties hold for any timing. Timing decides only whether a fault takes effect, so the test
// runs further seeds until each has. A failure prints the messages on both sides of the node.
package atomicity
