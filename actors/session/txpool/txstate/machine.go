// Package txstate is the state machine of a client in transaction pooling. It decides when a
// backend is acquired, kept and released, and what an attention or a disconnect does at each stage
// of a request. It has no sockets, goroutines or clock: an Event goes in, a Decision comes out.
package txstate

import "sluice.internal/sluice.git/actors/bucket"

// Machine is the state of one client. The zero value is an idle client without a backend.
type Machine struct {
	tran             uint64 // descriptor of the open transaction, 0 if there is none
	stage            Stage
	hasBackend       bool // the session has a backend
	hadBackend       bool // the session had the backend before the current request
	unannounced      bool // a transaction is open that the server does not announce
	deferred         bool // the client has a transaction that no server has begun
	begun            bool // the deferred transaction was begun for the current request
	pinned           bool // the backend holds state of the client
	inIdentityHold   bool // identity hold: the next request may read a value such as @@IDENTITY
	suspect          bool // the last response requires cleaning the backend before another client gets it
	failing          bool // the last response requires closing the backend
	attentionPending bool // the client's attention has not been acknowledged yet
	completes        bool // the current request is not canceled once it has been sent
	clientGone       bool // the client is gone
}

// Stage returns the stage of the current request.
func (m *Machine) Stage() Stage { return m.stage }

// Held reports whether the session has a backend, for any reason.
func (m *Machine) Held() bool { return m.hasBackend }

// Kept reports whether the session had its backend before the current request.
func (m *Machine) Kept() bool { return m.hadBackend }

// Transaction returns the server's descriptor of the open transaction, 0 if it announced none.
func (m *Machine) Transaction() uint64 { return m.tran }

// Unannounced reports whether a transaction is open that the server has not announced.
func (m *Machine) Unannounced() bool { return m.unannounced }

// Open reports whether a transaction is open at the server.
func (m *Machine) Open() bool { return m.tran != 0 || m.unannounced }

// Deferred reports whether the client has a transaction that no server has begun.
func (m *Machine) Deferred() bool { return m.deferred }

// Begun reports whether the deferred transaction was begun for the current request.
func (m *Machine) Begun() bool { return m.begun }

// Pinned reports whether the backend holds state of the client, apart from a transaction.
func (m *Machine) Pinned() bool { return m.pinned }

// AwaitsNext reports whether the backend is kept for the client's next request (identity hold).
func (m *Machine) AwaitsNext() bool { return m.inIdentityHold }

// Healthy reports whether the last response gave no reason to clean or close the backend.
func (m *Machine) Healthy() bool { return !m.suspect && !m.failing }

// Free reports whether the client could release its backend without losing a pin or a transaction. A
// transaction in which nothing has run yet can be begun on another backend.
func (m *Machine) Free() bool { return !m.pinned && (m.begun || !m.Open()) }

// Left reports whether the client is gone.
func (m *Machine) Left() bool { return m.clientGone }

// Wanted reports whether the client still waits for the result of its request.
func (m *Machine) Wanted() bool { return !m.attentionPending && !m.clientGone }

// Stage is the step that a request has reached.
type Stage uint8

// The stages, in the order in which a request passes them.
const (
	Idle       Stage = iota // there is no request
	Waiting                 // a backend was requested
	Preparing               // the backend is being reset and restored
	Running                 // the request is being sent or executed
	Concluding              // the response was read; the node determines the resulting session state
	Replying                // the end of the response is on its way to the client
	Over                    // the session has ended
)

// String returns the name that operators see.
func (s Stage) String() string {
	return [...]string{"at rest", "waiting", "preparing", "running", "asking", "closing", "over"}[s]
}

// Kind is the type of an Event.
type Kind uint8

// The kinds of events.
const (
	EvRequest       Kind = iota // the client sent a request
	EvGranted                   // the bucket granted a backend
	EvRefused                   // the bucket granted no backend
	EvReady                     // the backend is ready for the request
	EvUnready                   // the backend could not be prepared, and must be closed
	EvAnswered                  // preparing the backend has produced the whole response
	EvBegan                     // a transaction began
	EvEnded                     // the transaction ended
	EvDeferred                  // the client was told of a transaction that no server has begun
	EvReset                     // the client's reset reached no server
	EvResponseRead              // the response was read, with the acknowledgement of any attention
	EvDone                      // the session state after the request is known
	EvWritten                   // the client was sent the end of the response
	EvAttention                 // the client sent an attention
	EvLeft                      // the client is gone
	EvDied                      // the server has closed the connection
	EvHoldOver                  // the identity hold has ended
	EvNotRun                    // the server has not started the request; the backend must be closed
	EvPostponed                 // the request gives up its backend and acquires another
	EvUnpinned                  // the last pin of an idle client has ended
	EvDeferredAgain             // an idle client's transaction, which has only read, has ended on the server
	EvFoundEnded                // between requests, the node has found that the transaction has ended
	EvClosed                    // the session was ended for a reason outside this machine
	EvDiscarded                 // the client's attention has made the node tell the server to discard the request
	EvAbandoned                 // the node ends the transaction by closing the backend, on which the client has no other state
	EvSetAside                  // the node is to cancel a blocked message and give up its backend; EvPostponed or EvUnready follows
)

// Event is an input to the state machine.
type Event struct {
	Transaction uint64 // EvRequest, EvBegan: the transaction descriptor
	Kind        Kind

	Bulk        bool // EvRequest: the message has the rows of a bulk load
	Ignored     bool // EvRequest: the client ended the message with the IGNORE bit
	Completes   bool // EvRequest: an attention must not reach the server
	Unannounced bool // EvDone, EvBegan: a transaction is open that the server does not announce
	Pinned      bool // EvDone, EvAnswered: the backend holds state of the client
	AwaitsNext  bool // EvDone: the next request may read a value that this one set
	OutOfSync   bool // EvDone: the server sent more or less data than expected
	Suspect     bool // EvDone: the backend must pass a check before another client gets it
	Failing     bool // EvDone: the backend must be closed
	Interrupted bool // EvReady: an attention or a disconnect has interrupted the preparation
	Cancelled   bool // EvNotRun: the client has sent an attention
}

// Action is the operation that the caller must perform after an event.
type Action uint8

// The values of Action.
const (
	ActNone     Action = iota
	ActAcquire         // ask the bucket for a backend
	ActWithdraw        // withdraw the request for a backend
	ActPrepare         // prepare the backend for the request
	ActSend            // send the request
	ActConclude        // record the resulting session state, and send the client the end of the response
	ActForward         // forward the attention
	ActBreakOff        // cancel the node's own query, or end its wait
	ActAck             // acknowledge an attention that was not forwarded
	ActDropped         // answer a cancelled request that was never sent, and acknowledge its attention
	ActIgnored         // answer a request that has the IGNORE bit
	ActStray           // refuse a request that names a transaction which is not open
	ActRefuse          // answer the request with the error that occurred
	ActDiscard         // cancel the request, and read and drop its response
	ActProtocol        // end the session: the client broke the protocol
	ActEnd             // end the session
	ActCut             // end the session: the backend is gone, and the client's state with it
	ActSetAside        // cancel the running message, and discard its response
)

// Decision is the result of an event. The caller releases the backend if Release is set, and then
// performs Act.
type Decision struct {
	Act     Action
	Release bool
	How     bucket.GiveBack // valid if Release is set
}
