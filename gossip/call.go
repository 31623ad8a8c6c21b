package gossip

import (
	"context"
	"fmt"
	"io"
	"net"
	"slices"
	"time"
)

// Limits of calls.
const (
	MaxRequest = 1 << 20  // maximum request size, in bytes
	MaxReply   = 16 << 20 // maximum reply size, in bytes
	// MaxCallTime is the longest time that a call may run.
	MaxCallTime = 15 * time.Minute

	maxIncomingCalls = 32
	maxIdleCallers   = 256              // inbound connections that wait for another call
	reuseTimeout     = time.Second      // timeout of the ping on an idle connection
	replyTimeout     = 30 * time.Second // timeout for writing a reply
)

// Call sends a request to a peer and returns the reply of its LinkConfig.Answer. It
// has a connection to itself, so it never delays a message. After an error, the peer
// may still have executed the request.
func (l *Links) Call(ctx context.Context, to string, request []byte) ([]byte, error) {
	if len(request) > MaxRequest {
		return nil, fmt.Errorf("request of %d bytes, limit %d: %w", len(request), MaxRequest, errTooLarge)
	}
	if l.ctx.Err() != nil {
		return nil, errClosed
	}
	ctx, cancel := context.WithTimeout(ctx, MaxCallTime)
	defer cancel()
	defer context.AfterFunc(l.ctx, cancel)()
	reply, err := l.exchange(ctx, to, request)
	if err != nil && ctx.Err() != nil {
		return nil, ctx.Err()
	}
	return reply, err
}

func (l *Links) exchange(ctx context.Context, to string, request []byte) ([]byte, error) {
	conn, err := l.callConn(ctx, to)
	if err != nil {
		return nil, err
	}
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	reply, err := roundTrip(conn, request)
	if stop() && err == nil {
		l.idleCalls.put(to, conn)
	} else {
		conn.Close()
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errNoReply, err)
	}
	return reply, nil
}

// callConn returns a connection on which the peer has just responded: that of an earlier call, or
// else a new one. A request is thus never lost because a connection broke while it was idle.
func (l *Links) callConn(ctx context.Context, to string) (net.Conn, error) {
	if conn := l.idleCalls.take(to); conn != nil {
		if _, known := l.cfg.Resolve(to); known && answersPing(ctx, conn) {
			return conn, nil
		}
		conn.Close()
	}
	ours := l.hello
	ours.call = true
	return l.connect(ctx, to, ours)
}

// answersPing asks the peer to accept another call.
func answersPing(ctx context.Context, conn net.Conn) bool {
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	if conn.SetDeadline(time.Now().Add(reuseTimeout)) != nil {
		return false
	}
	if _, err := conn.Write(appendFrameHeader(nil, framePing, 0)); err != nil {
		return false
	}
	kind, _, err := readFrame(conn, 0)
	return err == nil && kind == framePong
}

func roundTrip(conn net.Conn, request []byte) ([]byte, error) {
	if err := conn.SetDeadline(time.Time{}); err != nil {
		return nil, err
	}
	if err := writeBody(conn, request); err != nil {
		return nil, err
	}
	return readBody(conn, MaxReply)
}

// serveCalls serves a connection's calls, one at a time, after the hello exchange. The caller
// announces each further call with a ping.
func (l *Links) serveCalls(from string, conn net.Conn) {
	for l.cfg.Answer != nil {
		pinged := l.serveCall(from, conn)
		if pinged == nil || conn.SetDeadline(time.Now().Add(idleTimeout)) != nil || !l.awaitPing(pinged) {
			return
		}
		if conn.SetDeadline(time.Now().Add(helloTimeout)) != nil {
			return
		}
		if _, err := conn.Write(appendFrameHeader(nil, framePong, 0)); err != nil {
			return
		}
	}
}

// awaitPing waits for the result of serveCall, unless too many connections are waiting already.
func (l *Links) awaitPing(pinged <-chan bool) bool {
	defer l.idleCallers.Add(-1)
	return l.idleCallers.Add(1) <= maxIdleCallers && <-pinged
}

// serveCall serves one call. If it sent the reply, it returns a channel that reports whether the
// caller's next frame is a ping. Otherwise it returns nil.
func (l *Links) serveCall(from string, conn net.Conn) <-chan bool {
	select {
	case l.callSlots <- struct{}{}:
		defer func() { <-l.callSlots }()
	default:
		return nil
	}
	request, err := readBody(conn, MaxRequest) // still under the deadline of the hello or the ping
	if err != nil || conn.SetDeadline(time.Time{}) != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(l.ctx, MaxCallTime)
	defer cancel()
	pinged := make(chan bool, 1)
	l.wg.Go(func() {
		kind, _, err := readFrame(conn, 0) // before the reply, this returns only if the caller gives up
		cancel()
		pinged <- err == nil && kind == framePing
	})
	reply := l.cfg.Answer(ctx, from, request)
	if len(reply) > MaxReply || conn.SetWriteDeadline(time.Now().Add(replyTimeout)) != nil || writeBody(conn, reply) != nil {
		return nil // the calling peer reports the missing reply
	}
	return pinged
}

// writeBody writes b as message frames, terminated by an empty frame.
func writeBody(w io.Writer, b []byte) error {
	for part := range slices.Chunk(b, maxMessage) {
		if _, err := w.Write(append(appendFrameHeader(nil, frameMessage, len(part)), part...)); err != nil {
			return err
		}
	}
	_, err := w.Write(appendFrameHeader(nil, frameMessage, 0))
	return err
}

// readBody reads what writeBody wrote, up to limit bytes.
func readBody(r io.Reader, limit int) (body []byte, err error) {
	for {
		kind, part, err := readFrame(r, min(maxMessage, limit-len(body)))
		switch {
		case err != nil:
			return nil, err
		case kind != frameMessage:
			return nil, fmt.Errorf("frame of kind %d in a call: %w", kind, errNotPeer)
		case len(part) == 0:
			return body, nil
		}
		body = append(body, part...)
	}
}
