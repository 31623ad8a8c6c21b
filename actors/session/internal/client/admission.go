package client

import (
	"errors"
	"io"
	"net"
	"os"
	"time"

	"sluice.internal/sluice.git/actors/idle"
	"sluice.internal/sluice.git/actors/refusal"
	"sluice.internal/sluice.git/internal/admission"
)

// Admit implements login.Gate. It returns io.EOF if the client disconnects while it waits, and
// os.ErrDeadlineExceeded at the deadline.
func (h *Host) Admit(socket net.Conn, deadline time.Time) error {
	if h.Admission.Enter(admission.Login) {
		return nil
	}
	left := make(chan struct{})
	ticket, _ := h.Poller.Add(socket, idle.HungUp, idle.Func(func() { close(left) }))
	defer h.Poller.Remove(ticket)
	switch err := h.Admission.Wait(admission.Login, deadline, left); {
	case errors.Is(err, admission.ErrTimeout):
		return os.ErrDeadlineExceeded
	case err != nil:
		return io.EOF
	}
	return nil
}

// ShortOfCPU returns the error for a login or request whose wait for admission has timed out.
func ShortOfCPU(waited time.Duration) *refusal.Error {
	return &refusal.Error{Cause: refusal.QueueTimeout, Detail: "this node is short of CPU", Remedy: "Retry later, or add nodes or cores.", Waited: waited}
}

// HungUp implements login.Gate.
func (*Host) HungUp(socket net.Conn) bool { return hungUp(socket) }
