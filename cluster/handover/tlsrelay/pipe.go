package tlsrelay

import (
	"crypto/tls"
	"errors"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/internal/netio/liveness"
	"sluice.internal/sluice.git/internal/platform/descriptors"
)

const (
	// requestBufferSize is the plaintext of the largest TLS record.
	requestBufferSize = 16 << 10
	// responseBufferSize exceeds the largest frame.
	responseBufferSize = 64 << 10
	// recordWait is how long a goroutine waits for the rest of a TLS record before it parks.
	recordWait = 100 * time.Millisecond
)

var (
	requestBuffers  = sync.Pool{New: func() any { return new([requestBufferSize]byte) }}
	responseBuffers = sync.Pool{New: func() any { return new([responseBufferSize]byte) }}
)

// pipe is one relayed client. Its directions are independent, so an attention passes while a response
// is blocked.
type pipe struct {
	relay   *Relay
	socket  net.Conn
	tlsConn *tls.Conn
	inner   *net.UnixConn // carries the plaintext to and from the serving process

	requests, responses direction
	link                link
	closed              atomic.Bool
}

// forwardRequests copies from the client until a read would block. readable means that the socket has input.
//
// The poller cannot see input that crypto/tls has buffered. A read with an expired deadline returns exactly
// that input, so the direction parks only after a read has timed out.
func (p *pipe) forwardRequests(readable bool) {
	b := requestBuffers.Get().(*[requestBufferSize]byte)
	defer requestBuffers.Put(b)
	expired := time.Unix(1, 0)
	deadline := expired
	if readable {
		deadline = time.Now().Add(recordWait)
	}
	for {
		_ = p.socket.SetReadDeadline(deadline) // if the socket is closed, the Read below reports it
		n, err := p.tlsConn.Read(b[:])
		if n > 0 {
			p.heard()
			if _, err := p.inner.Write(b[:n]); err != nil {
				// The session has ended. The other direction delivers its last response, and closes the pipe.
				_ = p.inner.CloseWrite()
				p.relay.running.Done()
				return
			}
		}
		switch {
		case err == nil:
			deadline = expired
		case !errors.Is(err, os.ErrDeadlineExceeded):
			p.endDirection()
			return
		case p.requests.park(p.relay.poller, p.socket):
			return
		default:
			deadline = time.Time{}
		}
	}
}

// forwardResponses copies to the client, and parks when no partial frame is buffered.
func (p *pipe) forwardResponses() {
	b := responseBuffers.Get().(*[responseBufferSize]byte)
	defer responseBuffers.Put(b)
	for buffered := 0; ; {
		n, err := p.inner.Read(b[buffered:])
		if err != nil {
			_ = p.send(b[:buffered]) // forward an incomplete last packet too: for jTDS, a fatal error is truncated on purpose
			break
		}
		buffered += n
		whole, err := completeFramesLength(b[:buffered])
		if p.send(b[:whole]) != nil {
			break
		}
		if errors.Is(err, errReset) {
			resetOnClose(p.socket)
		}
		if err != nil {
			break
		}
		buffered = copy(b[:], b[whole:buffered])
		if buffered == 0 && p.responses.park(p.relay.poller, p.inner) {
			return
		}
	}
	p.endDirection()
}

// send writes frames to the client. The session's timeouts decide how long a client may refuse to read,
// so send gives up only after the session has ended.
func (p *pipe) send(frames []byte) error {
	if len(frames) == 0 {
		return nil
	}
	p.setSending(true)
	defer p.setSending(false)
	sent := make(chan struct{})
	defer close(sent)
	slow := time.AfterFunc(p.relay.grace, func() { p.closeIfAbandoned(sent) })
	defer slow.Stop()
	return writeFrames(p.tlsConn, frames)
}

func (p *pipe) closeIfAbandoned(sent <-chan struct{}) {
	for !descriptors.PeerClosed(p.inner) {
		select {
		case <-sent:
			return
		case <-time.After(p.relay.grace):
		}
	}
	select {
	case <-sent:
	case <-time.After(p.relay.grace):
		p.close()
	}
}

// endDirection closes the pipe, and ends the calling direction.
func (p *pipe) endDirection() {
	p.close()
	p.relay.running.Done()
}

// close closes both sockets, and wakes parked directions, which then end. It sends no TLS close_notify,
// because SqlClient assumes that a readable connection is open, and would not recover its session.
func (p *pipe) close() {
	if p.closed.Swap(true) {
		return
	}
	p.relay.clients.Add(-1)
	p.socket.Close()
	p.inner.Close()
	p.relay.poller.Remove(p.requests.wake())
	p.relay.poller.Remove(p.responses.wake())
}

// resetOnClose makes the close of socket a TCP reset, unless that would discard a response.
func resetOnClose(socket net.Conn) {
	if tcp, ok := socket.(*net.TCPConn); ok && !liveness.HasUnackedData(tcp) {
		_ = tcp.SetLinger(0) // if this fails, the client sees an ordinary close
	}
}
