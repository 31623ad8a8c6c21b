// Package query builds the requests that the node itself sends on a client's backend, and parses their
// results. It does no I/O: a Runner does.
package query

import (
	"errors"
	"fmt"

	"sluice.internal/sluice.git/actors/session/internal/response"
	"sluice.internal/sluice.git/actors/session/packets"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
	"sluice.internal/sluice.git/tds"
)

// Runner sends a request to a backend and reads the whole response. Its error is about the
// connection, or ErrCancelled. Errors that the server reports are in the Result.
type Runner interface {
	Run(Request) (Result, error)
}

// ErrCancelled means that the client has stopped waiting for its own request. The backend can
// still be used, but the node's request may have run in part.
var ErrCancelled = errors.New("session: preparation cancelled")

// ErrBeganTransaction means that a query has left a transaction open.
var ErrBeganTransaction = errors.New("session: an internal query left a transaction open")

// Request is one of the node's own requests to a server.
type Request struct {
	Kind roundtrip.Kind
	Type tds.PacketType
	Body []byte
	// Reset has the bits of a client's reset that the request carries; usually 0.
	Reset tds.Status
	// EndsSpare means that the batch starts by rolling back the transaction that was begun in advance.
	EndsSpare bool
	// InSpare means that the batch runs in that transaction, and leaves it as it is.
	InSpare bool
	// MayBegin means that the batch may begin an implicit transaction, which it then commits.
	MayBegin bool
	// Keep is how many bytes of the response to return. It is 0 for requests without results.
	Keep int
	// Token is called with each token up to the acknowledgement of an attention; it may be nil.
	Token func(t tds.Token, body []byte) error
}

// Cancelable reports whether the request may get an attention. A request that may begin a
// transaction must reach its COMMIT.
func (q *Request) Cancelable() bool { return q.Kind.Cancelable() && !q.MayBegin }

// Batch returns the request for a batch outside a transaction.
func Batch(kind roundtrip.Kind, text string, v tds.Version) Request {
	return Request{Kind: kind, Type: tds.PacketSQLBatch, Body: tds.SQLBatch{Text: text}.Append(nil, v)}
}

// Result is the response to a Request.
type Result struct {
	response.Summary
	Payload   []byte
	Truncated bool // the response was longer than Request.Keep
}

// AddPacket passes a packet of the response to w, and stores its payload. keep is Request.Keep.
func (r *Result) AddPacket(w *tds.Walker, h tds.Header, packet []byte, keep int) error {
	if h.Type != tds.PacketReply {
		return fmt.Errorf("%w: %v from the server", packets.ErrMalformed, h.Type)
	}
	payload := packet[tds.HeaderSize:]
	if keep > 0 {
		r.Truncated = r.Truncated || len(r.Payload)+len(payload) > keep
		if !r.Truncated {
			r.Payload = append(r.Payload, payload...)
		}
	}
	if err := w.Walk(payload); err != nil || !h.EOM() {
		return err
	}
	return w.EndOfMessage()
}

// Err returns why a request that should begin no transaction has failed, or nil.
func (r *Result) Err() error {
	switch {
	case r.Transaction.Opened():
		return ErrBeganTransaction
	case r.Error != nil:
		return r.Error
	}
	return nil
}

// IsServerError reports whether err is an error message of the server.
func IsServerError(err error) bool {
	serverErr := (*tds.ServerError)(nil)
	return errors.As(err, &serverErr)
}

// MayHaveRolledBack reports whether err is an error with which the server may have ended a transaction. That excludes
// the refusal to start a query that lacks the transaction's descriptor. The client's own requests get that refusal too,
// until it resets its session, so waiting would not help.
func MayHaveRolledBack(err error) bool {
	const missingDescriptor = 3989
	e, ok := errors.AsType[*tds.ServerError](err)
	return ok && e.Number != missingDescriptor
}
