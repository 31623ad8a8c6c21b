package passing

import (
	"context"
	"crypto/tls"
	"net"
	"time"

	"sluice.internal/sluice.git/cluster/handover/tlsrelay"
	"sluice.internal/sluice.git/internal/platform/descriptors"
)

// Passing clients at full speed would leave no CPU time for requests. So a pause follows each batch, pauseFactor
// times as long as the batch took. maxPause limits the pause, because the next batch's clients are already suspended.
const (
	pauseFactor = 2
	maxPause    = 100 * time.Millisecond
)

// Client is a suspended client: the old process does not read its requests until the Decision.
type Client struct {
	Decision
	State  []byte
	Socket net.Conn
	TLS    *tls.Conn // nil unless this process encrypts the client's traffic
}

// Decision ends the suspension of a Client. The Sender calls exactly one of its methods.
type Decision interface {
	// Commit ends the session and leaves its socket open. It returns false if the session has already ended.
	Commit() bool
	// Decline and Resume keep the client in this process. After Resume, it may soon be offered again.
	Decline(why string)
	Resume()
}

// Sender passes clients from the old process. T is the type in which Ready delivers suspended clients.
type Sender[T any] struct {
	Conn   *net.UnixConn
	Ready  <-chan T
	Client func(T) Client
	// ResponseTimeout is how long clients stay suspended while the new process does not respond. It is extended by
	// the same amount for each full MiB of their states.
	ResponseTimeout time.Duration

	Relay *tlsrelay.Relay
	Self  tlsrelay.Process
	// CanRelay returns an error if this process cannot spare the descriptors for another relayed client.
	CanRelay func() error
}

// Run passes clients until ctx ends or the connection fails, and closes the connection. It returns the number of
// clients that have passed. By then, every client received from Ready has had its Decision.
func (s *Sender[T]) Run(ctx context.Context) (passed int, err error) {
	defer s.Conn.Close()
	for number := uint64(1); err == nil; number++ {
		b := s.collectBatch(ctx, number)
		if b == nil {
			break
		}
		began := time.Now()
		err = s.passBatch(ctx, b)
		passed += b.passed
		time.Sleep(min(pauseFactor*time.Since(began), maxPause))
	}
	if ctx.Err() != nil {
		err = nil
	}
	return passed, err
}

// collectBatch waits for one client, and adds those that are ready too. It returns nil if ctx ends first.
func (s *Sender[T]) collectBatch(ctx context.Context, number uint64) *batch {
	b := &batch{offer: message{Step: stepOffer, Batch: number}}
	for len(b.clients) == 0 || len(s.Ready) > 0 && !b.full() {
		select {
		case next := <-s.Ready:
			c := s.Client(next)
			if err := b.add(c, s.Self, s.CanRelay); err != nil {
				c.Decline(err.Error())
			}
		case <-ctx.Done():
			descriptors.Close(b.fds...)
			b.resume()
			return nil
		}
	}
	return b
}

// response is the outcome of an offer.
type response struct {
	accept message
	err    error
}

// passBatch runs the offer, accept and commit steps of one batch.
func (s *Sender[T]) passBatch(ctx context.Context, b *batch) error {
	offer := b.offer.encode() // a copy, because the clients may resume while it is being sent
	responded := make(chan response, 1)
	go func() {
		r := response{err: descriptors.Write(s.Conn, offer, b.fds)}
		clear(offer)
		descriptors.Close(b.fds...)
		if r.err == nil {
			r.accept, r.err = b.offer.readNextStep(s.Conn, stepAccept)
		}
		responded <- r
	}()
	r := s.awaitResponse(ctx, b, responded)
	if r.err != nil {
		b.resume()
		return r.err
	}
	// This write ignores ctx, because the committed clients would otherwise be lost. It does not block: the new
	// process has read all earlier messages.
	_, err := s.Conn.Write(b.commit(r.accept, s.Relay).encode())
	return err
}

// awaitResponse waits for the response to an offer. After ResponseTimeout it keeps waiting, but resumes the batch's clients
// and any that become ready.
func (s *Sender[T]) awaitResponse(ctx context.Context, b *batch, responded <-chan response) response {
	overdue := time.NewTimer(s.ResponseTimeout * time.Duration(1+b.stateBytes/fullBatchBytes))
	defer overdue.Stop()
	var others <-chan T
	for {
		select {
		case r := <-responded:
			return r
		case <-overdue.C:
			b.resume()
			others = s.Ready
		case next := <-others:
			s.Client(next).Resume()
		case <-ctx.Done():
			s.Conn.Close()
			<-responded
			return response{err: ctx.Err()}
		}
	}
}
