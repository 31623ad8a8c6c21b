package client

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"time"

	"sluice.internal/sluice.git/actors/admission"
	"sluice.internal/sluice.git/internal/netio/idle"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/internal/wait"
	"sluice.internal/sluice.git/tds"
)

// ErrLeftQueue means that a client has disconnected while its login waited for admission. It wraps io.EOF.
var ErrLeftQueue = fmt.Errorf("%w while the login waited for CPU time", io.EOF)

// LoginGate implements login.Admitter for one client.
type LoginGate struct {
	Conn        *Conn
	Unencrypted bool // the login has had no TLS handshake
	waiters     []*admission.Waiter
}

// Admit waits until the admission queue lets the client proceed. It returns ErrLeftQueue if the client
// disconnects while it waits, and os.ErrDeadlineExceeded at the deadline.
func (g *LoginGate) Admit(k admission.Kind, socket net.Conn, deadline time.Time) error {
	h := g.Conn.Host()
	if h.Admission.Enter(k) {
		return nil
	}
	g.Conn.Usage.BeginWaitFor(wait.CPU)
	defer g.Conn.Usage.DiscardWait()
	left := make(chan struct{})
	ticket, _ := h.Poller.Add(socket, idle.HungUp, idle.Func(func() { close(left) }))
	defer h.Poller.Remove(ticket)
	w := &admission.Waiter{Kind: k, Since: g.Conn.Born(), Deadline: deadline, Unencrypted: g.Unencrypted}
	g.waiters = append(g.waiters, w)
	switch err := h.Admission.Wait(w, left); {
	case errors.Is(err, admission.ErrTimeout):
		return os.ErrDeadlineExceeded
	case err != nil:
		return ErrLeftQueue
	}
	return nil
}

// EndHandshake tells the admission queue whether the client has completed the handshake for which it
// was admitted.
func (g *LoginGate) EndHandshake(completed bool) {
	queue := g.Conn.Host().Admission
	for _, w := range g.waiters {
		if completed {
			queue.Answered(w)
		} else {
			queue.GaveUp(w)
		}
	}
	g.waiters = nil
}

// AdmitRequest waits in the admission queue for a request that the caller has read completely. It returns
// admission.ErrTimeout at the deadline, and admission.ErrWithdrawn if the client sends an attention, which
// stays buffered. Any other error means that the client cannot be read any more.
//
// On an overloaded node most waiting requests are abandoned, so a wait must be cheap and starts no goroutine.
// The caller's goroutine blocks in a read from the client, and the admission queue interrupts that read by
// setting a deadline in the past.
func (h *Host) AdmitRequest(c *Conn, w *admission.Waiter) error {
	var (
		next tds.Header
		err  error
	)
	_ = c.socket.SetReadDeadline(w.Deadline)
	admitted := h.Admission.WaitIn(w,
		func() { next, _, err = c.Wire.stream.Next() },
		func() { _ = c.socket.SetReadDeadline(time.Unix(1, 0)) })
	if next.Type == tds.PacketAttention {
		c.bufferRepeatedAttentions()
	}
	_ = c.socket.SetReadDeadline(time.Time{})
	c.Lane().StayAwake()
	switch {
	case err != nil && !errors.Is(err, os.ErrDeadlineExceeded):
		return err
	case next.Type == tds.PacketAttention:
		return admission.ErrWithdrawn
	case admitted:
		return nil
	case !time.Now().Before(w.Deadline):
		return admission.ErrTimeout
	}
	return h.Admission.Wait(w, nil) // the client has sent its next request already
}

// bufferRepeatedAttentions buffers a few more packets, such as repeated attentions, if the TLS layer has already
// received them. A TLS read returns only one record at a time. It leaves the read deadline in the past.
func (c *Conn) bufferRepeatedAttentions() {
	const most = 8 * tds.HeaderSize
	_ = c.socket.SetReadDeadline(time.Unix(1, 0))
	for len(c.Wire.stream.Buffered()) < most {
		if c.Wire.stream.More() != nil { // the next read reports a lasting error again
			return
		}
	}
}

// ShortOfCPU returns the error for a login or request whose wait for admission has timed out.
func ShortOfCPU(waited time.Duration) *refusal.Error {
	return wait.CPU.Explain().Refusal(waited)
}

// HungUp reports, without reading, whether the client has closed its connection.
func (*LoginGate) HungUp(socket net.Conn) bool { return hungUp(socket) }
