package passing

import (
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"syscall"

	"sluice.internal/sluice.git/cluster/handover/tlsrelay"
	"sluice.internal/sluice.git/internal/panics"
	"sluice.internal/sluice.git/internal/platform/descriptors"
)

// Arrival is a client that the new process is ready to serve. The Receiver calls exactly one of its methods.
type Arrival interface {
	// Commit starts to serve the client.
	Commit()
	// Abort forgets the client, and closes this process's descriptor of its socket.
	Abort()
}

// Totals count the offers of clients to a Receiver, by their outcome.
type Totals struct {
	Passed    atomic.Uint64
	Declined  atomic.Uint64
	Withdrawn atomic.Uint64 // accepted, but not committed
}

// Receiver receives clients in the new process.
type Receiver struct {
	Conn *net.UnixConn
	// Arrive restores a client's session without reading or writing its socket. An error declines the client, and
	// must not quote its state. Calls run concurrently.
	Arrive func(state []byte, socket net.Conn) (Arrival, error)
	Relays *tlsrelay.ConnCounts
	Totals *Totals
	Panics *panics.Reporter // makes a panic in Arrive decline the client; may be nil
}

// Run receives clients until ctx ends or the old process closes the connection. When it returns, every Arrival is
// committed or aborted, and the connection is closed.
func (r *Receiver) Run(ctx context.Context) error {
	defer r.Conn.Close()
	defer context.AfterFunc(ctx, func() { r.Conn.Close() })()
	for number := uint64(1); ; number++ {
		err := r.receiveBatch(number)
		if ctx.Err() != nil || Ended(err) {
			return nil
		}
		if err != nil {
			return err
		}
	}
}

// Ended reports whether err only means that the other process has closed the connection.
func Ended(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, syscall.EPIPE) || errors.Is(err, syscall.ECONNRESET)
}

// receiveBatch runs the offer, accept and commit steps of one batch.
func (r *Receiver) receiveBatch(number uint64) error {
	offer, fds, err := read(r.Conn, stepOffer, number)
	if err != nil {
		return err
	}
	arrivals, accept := r.restoreSessions(offer, fds)
	var commit message
	if _, err = r.Conn.Write(accept.encode()); err == nil {
		commit, err = accept.readNextStep(r.Conn, stepCommit)
	}
	for i, a := range arrivals {
		switch {
		case a == nil:
			r.Totals.Declined.Add(1)
		case err == nil && commit.Clients[i].OK:
			a.Commit()
			r.Totals.Passed.Add(1)
		default:
			a.Abort()
			r.Totals.Withdrawn.Add(1)
		}
	}
	return err
}

// restoreSessions restores the sessions of an offer, and returns the accept message. The Arrival of a declined client is
// nil.
func (r *Receiver) restoreSessions(offer message, fds []int) ([]Arrival, message) {
	arrivals := make([]Arrival, len(offer.Clients))
	accept := offer.nextStep(stepAccept)
	if len(fds) != len(offer.Clients) { // sockets are matched to states only by position
		descriptors.Close(fds...)
		for i := range accept.Clients {
			accept.Clients[i].Reason = "the new process is out of file descriptors"
		}
		return arrivals, accept
	}
	var building sync.WaitGroup
	for i, e := range offer.Clients {
		building.Go(func() {
			a, err := r.restoreSession(e, fds[i])
			if err != nil {
				why := err.Error()
				accept.Clients[i].Reason = why[:min(len(why), maxReasonBytes)]
				return
			}
			arrivals[i] = a
			accept.Clients[i].OK = true
		})
	}
	building.Wait()
	return arrivals, accept
}

func (r *Receiver) restoreSession(e entry, fd int) (Arrival, error) {
	socket, err := descriptors.Conn(fd)
	if err != nil {
		return nil, err
	}
	if inner, ok := socket.(*net.UnixConn); ok && e.Relay != nil {
		socket = r.Relays.Conn(inner, *e.Relay)
	}
	var a Arrival
	err = r.Panics.Guard(panics.Arrival, func() (err error) {
		a, err = r.Arrive(e.state, socket)
		return err
	})
	if err != nil {
		socket.Close()
	}
	return a, err
}
