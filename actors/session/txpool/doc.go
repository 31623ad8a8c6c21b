// Package txpool serves a client in transaction pooling. The client has a backend (a server
// connection, leased from the bucket) only during a request or a transaction, while a pin keeps its
// session state there, or during the identity hold after a request (review.go). "The node" is Sluice
// itself.
//
// # Steps of a request
//
// Receive (serve.go) reads a request, waits for CPU time on a saturated node (admission.go), and
// analyzes the request. Then carryOut runs the other steps. Each step reports an event to package
// txstate and gets the next action, because an attention (a cancel), a disconnect or a dead backend can
// interrupt any step.
//
//  1. Analyze (analyze.go) predicts what the request does to its session. The node answers some
//     requests itself, such as BEGIN (begin.go). For the others, clientstate decides which optional
//     mechanisms apply.
//  2. Acquire (ActAcquire, acquire.go) waits for pauses (gate.go) and for
//     definitions of stored code (code.go). It then resumes the client's last backend, or asks the
//     bucket for one. A client that still has a backend skips this step.
//  3. Prepare (ActPrepare, type preparation, prepare.go) restores what the request needs: settings,
//     saved #tables (tablerestore.go), transaction, prepared statements, and values of earlier requests such as @@IDENTITY.
//  4. Relay (ActSend, relay.go) sends the request, and forwards the response except for its last
//     packets. If the client stalls while others wait, the rest is buffered (backlog.go).
//  5. Conclude (ActConclude, type conclusion, conclude.go) records the resulting session state, and
//     queries the server where that is uncertain. txstate.Machine.Fate then decides
//     whether the client keeps the backend.
//  6. Release (release.go) returns the backend unless the client keeps it. Only then does finish
//     (serve.go) send the client the last packets, unless they have preceded a query for @@TRANCOUNT.
//
// # Examples
//
// SELECT 1 on a backend that another client has used: in step 2, serversession.Session.Claim marks
// the session for a reset. The next message carries the reset bit. That message is the setup batch
// of step 3 if settings must be restored, and otherwise the request itself. In the latter case,
// checkReset (resetcheck.go) forwards no result until the server has acknowledged the reset. The previous
// client may also have sent the reset in advance (serversession.Link.SendAhead).
//
// INSERT with autocommit off: answerTransaction (begin.go) has answered the driver's BEGIN with a
// descriptor that the node issued, and without a backend. In step 3 of the INSERT, beginDeferred
// begins the transaction on the server, or adopts the one that the setup batch has begun. The two
// descriptors are translated from then on. The client keeps the backend until COMMIT or ROLLBACK,
// and after a COMMIT for the identity hold, in case it reads the identity value.
//
// A cancelled request: while a request waits, a second goroutine reads the client
// (client.Conn.Watch). It passes the attention through Receive to handleAttention (cancel.go) and
// control.interrupt. In step 2 the request leaves the queue, and in step 3 the node cancels its own
// query, except a BEGIN. In both cases the node answers the client (ActDropped, dropped.go). In step 4 the attention is
// forwarded, and the relay reads up to the server's acknowledgement. After that, the node
// acknowledges the attention itself, following the response (ActAck).
//
// # State
//
// A Client is the state that lasts between requests, and a request is the state of one request.
// Each step's own state exists only during that step. The server's session is a
// serversession.Session, and the state that the client has left in it is a clientstate.State.
//
// A Client's fields belong to one goroutine at a time (owner.go), which therefore takes no lock.
// Attentions, disconnects and timeouts reach a running request through control.go.
//
// Observe mode runs a Client without sockets (shadow.go).
//
// # Tests
//
// Most tests of this package are in actors/session, in the files transaction_*_test.go. They drive a
// Client through a session.Server, as a real client does. The few tests in this directory cover single
// types, and most subpackages have tests of their own.
package txpool
