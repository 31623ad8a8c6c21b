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
	replyTimeout     = 30 * time.Second // timeout for writing a reply
)

// Call sends a request to a peer and returns the reply of its LinkConfig.Answer. It
// uses a dedicated connection, so it never delays a message. After an error, the peer
// may still have executed the request. The peer's version must support calls: an older
// one would treat the connection as a persistent message link.
func (l *Links) Call(ctx context.Context, to string, request []byte) ([]byte, error) {
	if len(request) > MaxRequest {
		return nil, fmt.Errorf("request of %d bytes, limit %d: %w", len(request), MaxRequest, ErrTooLarge)
	}
	if l.ctx.Err() != nil {
		return nil, ErrClosed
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
	ours := l.hello
	ours.call = true
	conn, err := l.connect(ctx, to, ours)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	if err := conn.SetDeadline(time.Time{}); err != nil {
		return nil, err
	}
	if err := writeBody(conn, request); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNoReply, err)
	}
	reply, err := readBody(conn, MaxReply)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNoReply, err)
	}
	return reply, nil
}

// serveCall serves a call after the hello exchange.
func (l *Links) serveCall(from string, conn net.Conn) {
	if l.cfg.Answer == nil {
		return
	}
	select {
	case l.callSlots <- struct{}{}:
		defer func() { <-l.callSlots }()
	default:
		return
	}
	request, err := readBody(conn, MaxRequest) // still under the deadline of the hello exchange
	if err != nil || conn.SetDeadline(time.Time{}) != nil {
		return
	}
	ctx, cancel := context.WithTimeout(l.ctx, MaxCallTime)
	defer cancel()
	l.wg.Go(func() {
		_, _ = conn.Read(make([]byte, 1)) // the caller sends nothing more, so this returns on close
		cancel()
	})
	reply := l.cfg.Answer(ctx, from, request)
	if len(reply) <= MaxReply && conn.SetWriteDeadline(time.Now().Add(replyTimeout)) == nil {
		_ = writeBody(conn, reply) // if this fails, the calling peer reports the missing reply
	}
}

// writeBody writes b as message frames, terminated by an empty frame.
func writeBody(w io.Writer, b []byte) error {
	for part := range slices.Chunk(b, MaxMessage) {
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
		kind, part, err := readFrame(r, min(MaxMessage, limit-len(body)))
		switch {
		case err != nil:
			return nil, err
		case kind != frameMessage:
			return nil, fmt.Errorf("frame of kind %d in a call: %w", kind, ErrNotPeer)
		case len(part) == 0:
			return body, nil
		}
		body = append(body, part...)
	}
}
