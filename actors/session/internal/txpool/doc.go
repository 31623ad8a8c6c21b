// Package txpool serves a client in transaction pooling. The client has a backend only during a
// request or a transaction, or while a pin keeps its state there.
//
// Receive (serve.go) reads a request and takes it through these steps. Package txstate decides which
// comes next, because an attention, a disconnect or a dead backend can interrupt any of them.
//
//  1. Analyze (analyze.go) predicts what the request does to its session, and decides which
//     mechanisms it needs. The node answers some requests itself, such as BEGIN (begin.go).
//  2. Acquire (a checkout, acquire.go) waits for pauses and for lookups of stored code. It then
//     resumes the client's last backend, or asks the bucket for one.
//  3. Prepare (a preparation, prepare.go) resets a backend that another client has used, and
//     restores what the request needs: settings, transaction, prepared statements, earlier values.
//  4. Relay (relay.go) sends the request, and forwards all of the response but its last packets.
//  5. Conclude (a conclusion, conclude.go) records what the request has left, and asks the server
//     where that is uncertain. txstate.Machine.Fate then decides what becomes of the backend.
//  6. Release (release.go) returns the backend if that is its fate. Only then does the client get
//     the end of its response.
//
// A Client is the state that lasts between requests, and a request the state of one. The types of the
// steps exist only during their step. The server's session is a serversession.Session.
//
// A Client's fields belong to one goroutine at a time (owner.go), which therefore takes no lock.
// Attentions, disconnects and timeouts reach a running request through control.go.
package txpool
