// Package txpool serves a client in transaction pooling. The client has a backend (a server
// connection, leased from the bucket) only during a request or a transaction, while a pin keeps its
// session state there, or during the identity hold after a request (review.go). "The node" is Sluice
// itself. The DESIGN.md of package session has the invariants.
//
// # Steps of a request
//
// Receive (serve.go) reads a request, and takes it through these steps. From step 3 on, each reports
// an event to package txstate and gets the next action, because an attention (a cancel), a disconnect
// or a dead backend can interrupt any of them.
//
//  1. Arrive (type arrival) reviews any backend that the client has kept, and waits for CPU time.
//  2. Accept (analyze.go) predicts what the request does to its session. The node answers some
//     requests itself, such as BEGIN (begin.go).
//  3. Acquire (type checkout) waits for pauses and for definitions of stored code. It then resumes the
//     client's last backend, or asks the bucket. A client that still has a backend skips this step.
//  4. Prepare (type preparation) restores what the request needs: settings, saved #tables,
//     transaction, prepared statements, and values of earlier requests such as @@IDENTITY.
//  5. Relay (relay.go) sends the request, and forwards the response except for its last packets.
//  6. Conclude (type conclusion) records the resulting session state, and queries the server where
//     that is uncertain. txstate.Machine.Fate then decides whether the client keeps the backend.
//  7. Release (release.go) returns the backend. Only then does the client get the last packets.
//
// Steps 3 to 7 are one attempt, and a request that has not run, or that is set aside while it waits for
// a lock (aside.go), needs several. To add to a step:
//
//   - Keep what describes a backend in type attempt, which starts empty each time.
//   - Call request.analyze after anything that may have changed the text, the settings or stored code.
//   - Block only in request.wait.
//
// # Examples
//
// SELECT 1 on a backend that another client has used: step 3 marks the server's session for a reset,
// which the next message carries. That is the setup batch of step 4 if settings must be restored, and
// otherwise the request itself. checkReset then forwards no result until the reset is acknowledged.
//
// INSERT with autocommit off: answerTransaction has answered the driver's BEGIN without a backend,
// with a descriptor that the node issued. In step 4 of the INSERT, beginDeferred begins the transaction
// on the server. The two descriptors are translated from then on. The client keeps the backend until
// its COMMIT, and then for the identity hold, in case it reads the identity value.
//
// A cancelled request: while a request waits, a second goroutine reads the client, and passes the
// attention to control.interrupt. In step 3 the request leaves the queue, and in step 4 the node cancels
// its own query. In both cases the node answers the client (dropped.go). In step 5 the attention is
// forwarded. After that, the node acknowledges the attention itself, following the response.
//
// # State
//
// A Client lasts between requests, a request through all of its attempts. The server's session is a
// serversession.Session, and the state that the client has left in it is a clientstate.State.
//
// A Client's fields belong to one goroutine at a time (owner.go), which therefore takes no lock.
// Observe mode runs a Client without sockets (shadow.go).
//
// Most tests of this package are in actors/session, in the files transaction_*_test.go.
package txpool
