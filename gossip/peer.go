package gossip

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// peer is the state of the link to one peer. Its goroutine dials, sends and reconnects.
type peer struct {
	links    *Links
	id       string
	queue    *outbox
	lastUsed atomic.Value // time.Time of the last message in either direction

	// stop ends the sending goroutine, and is nil if there is none. The field "in"
	// is the peer's inbound connection. Links.mu guards both.
	stop context.CancelFunc
	in   *inbound

	connected                atomic.Bool
	sent, received, dropped  atomic.Uint64
	bytesSent, bytesReceived atomic.Uint64

	errMu     sync.Mutex
	lastErr   error
	errAt     time.Time
	downSince time.Time // first failure since the last connection
}

// errGone ends the goroutine of a peer that Resolve no longer knows.
var errGone = fmt.Errorf("address is no longer known: %w", ErrUnknownPeer)

// enqueue queues a message. The caller must hold Links.mu, so that nothing is queued
// while the peer is being retired.
func (p *peer) enqueue(msg []byte, urgent bool, now time.Time) error {
	if !p.queue.push(outgoing{msg, now}, urgent) {
		p.dropped.Add(1)
		return fmt.Errorf("%s: %w", p.id, errFull)
	}
	p.lastUsed.Store(now)
	return nil
}

// stillFresh reports whether m is recent enough to send, and counts it as dropped if
// not.
func (p *peer) stillFresh(m outgoing) bool {
	if time.Since(m.at) > maxWait {
		p.dropped.Add(1)
		return false
	}
	return true
}

func (p *peer) fail(err error) {
	p.errMu.Lock()
	p.lastErr, p.errAt = err, time.Now()
	if p.downSince.IsZero() {
		p.downSince = p.errAt
	}
	p.errMu.Unlock()
	p.links.noteMismatch(p.id, err)
}

// stats returns the peer's statistics. The caller must hold Links.mu.
func (p *peer) stats() PeerStats {
	s := PeerStats{
		ID: p.id, Connected: p.connected.Load(), Inbound: p.in != nil, Queued: p.queue.len(),
		Sent: p.sent.Load(), Received: p.received.Load(), Dropped: p.dropped.Load(),
		BytesSent: p.bytesSent.Load(), BytesReceived: p.bytesReceived.Load(),
	}
	p.errMu.Lock()
	defer p.errMu.Unlock()
	if p.lastErr != nil {
		s.LastError = p.lastErr.Error()
	}
	return s
}

// run sends queued messages, connecting on demand.
func (p *peer) run(ctx context.Context) {
	backoff := firstBackoff
	for await(ctx, p.queue.ready) {
		m, _ := p.queue.pop()
		for !m.at.IsZero() && p.stillFresh(m) {
			conn, err := p.links.connect(ctx, p.id, p.links.hello)
			if err == nil {
				began := time.Now()
				m, err = p.serve(ctx, conn, m)
				if time.Since(began) > maxBackoff {
					backoff = firstBackoff
				}
			}
			if ctx.Err() != nil {
				return
			}
			p.fail(err)
			if errors.Is(err, errGone) {
				p.dropped.Add(1)
				p.retire()
				return
			}
			if !await(ctx, time.After(backoff+rand.N(backoff/2))) {
				return
			}
			backoff = min(2*backoff, maxBackoff)
		}
	}
}

// retire drops the queue and lets the next Send start over.
func (p *peer) retire() {
	p.links.mu.Lock()
	defer p.links.mu.Unlock()
	for {
		if _, ok := p.queue.pop(); !ok {
			break
		}
		p.dropped.Add(1)
	}
	p.stop = nil
}

// connect dials a peer and exchanges hellos.
func (l *Links) connect(ctx context.Context, id string, ours hello) (net.Conn, error) {
	addr, ok := l.cfg.Resolve(id)
	if !ok {
		return nil, errGone
	}
	dialCtx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	conn, err := l.cfg.Dial(dialCtx, addr)
	if err != nil {
		return nil, fmt.Errorf("dial: %w", err)
	}
	end := context.AfterFunc(ctx, func() { conn.Close() })
	defer end()
	err = conn.SetDeadline(time.Now().Add(helloTimeout))
	c := conn
	if err == nil {
		c, err = l.dialHandshake(ctx, conn, id, ours)
	}
	if err != nil {
		conn.Close()
		return nil, fmt.Errorf("%s: %w", addr, err)
	}
	return c, nil
}

func (l *Links) dialHandshake(ctx context.Context, conn net.Conn, id string, ours hello) (net.Conn, error) {
	if l.tls != nil {
		c := tls.Client(conn, l.tls)
		if err := c.HandshakeContext(ctx); err != nil {
			return nil, handshakeError(err)
		}
		conn = c
	}
	if _, err := conn.Write(ours.frame()); err != nil {
		return nil, fmt.Errorf("greet: %w", alertError(err))
	}
	theirs, err := readHello(conn)
	if errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("connection closed before the greeting; the remote endpoint may require a secret key, or is not a Sluice node: %w", err)
	}
	if err != nil {
		return nil, alertError(err)
	}
	if err := l.hello.check(theirs); err != nil {
		return nil, err
	}
	if theirs.id != id {
		return nil, fmt.Errorf("connected to %s: %w", sanitize(theirs.id), errOtherPeer)
	}
	return conn, nil
}

// serve sends m and later messages until the connection breaks. It detects a dead
// connection by missing pongs, because TCP may take minutes. unsent is a message that
// was dequeued but not written.
func (p *peer) serve(ctx context.Context, conn net.Conn, m outgoing) (unsent outgoing, err error) {
	end := context.AfterFunc(ctx, func() { conn.Close() })
	p.connected.Store(true)
	p.errMu.Lock()
	p.downSince = time.Time{}
	p.errMu.Unlock()
	broken := make(chan error, 1)
	var reads sync.WaitGroup
	reads.Go(func() { broken <- readPongs(conn) })
	defer func() {
		end()
		p.connected.Store(false)
		conn.Close()
		reads.Wait()
	}()
	w := bufio.NewWriterSize(conn, linkBuffer)
	tick := time.NewTicker(pingEvery)
	defer tick.Stop()
	for ping := false; ; {
		select {
		case err := <-broken:
			return m, err
		default:
		}
		if ping || !m.at.IsZero() {
			if err := p.write(conn, w, m); err != nil {
				return outgoing{}, fmt.Errorf("write: %w", err)
			}
		}
		m, ping = outgoing{}, false
		select {
		case <-ctx.Done():
			return outgoing{}, ctx.Err()
		case err := <-broken:
			return outgoing{}, err
		case <-p.queue.ready:
			m, _ = p.queue.pop()
		case <-tick.C:
			ping = true
		}
	}
}

// flushAfter limits the batch of messages that shares one write deadline.
const flushAfter = 64

// write sends m and up to flushAfter more queued messages, or a ping if m is empty.
func (p *peer) write(conn net.Conn, w *bufio.Writer, m outgoing) error {
	if err := conn.SetWriteDeadline(time.Now().Add(writeTimeout)); err != nil {
		if !m.at.IsZero() {
			p.dropped.Add(1)
		}
		return err
	}
	var h [frameHeader]byte // write errors may be ignored below: bufio returns them again from Flush
	if m.at.IsZero() {
		_, _ = w.Write(appendFrameHeader(h[:0], framePing, 0))
		return w.Flush()
	}
	for n := 0; ; n++ {
		if p.stillFresh(m) {
			_, _ = w.Write(appendFrameHeader(h[:0], frameMessage, len(m.msg)))
			if _, err := w.Write(m.msg); err != nil {
				p.dropped.Add(1)
				return err
			}
			p.sent.Add(1)
			p.bytesSent.Add(uint64(len(m.msg)))
		}
		if n == flushAfter {
			return w.Flush()
		}
		var ok bool
		if m, ok = p.queue.pop(); !ok {
			return w.Flush()
		}
	}
}

// readPongs reads pongs until the connection breaks or times out.
func readPongs(conn net.Conn) error {
	for {
		if err := conn.SetReadDeadline(time.Now().Add(idleTimeout)); err != nil {
			return fmt.Errorf("read: %w", err)
		}
		kind, _, err := readFrame(conn, 0)
		switch {
		case errors.Is(err, io.EOF):
			return fmt.Errorf("peer closed the connection: %w", err)
		case err != nil:
			return fmt.Errorf("read: %w", err)
		case kind != framePong:
			return fmt.Errorf("frame of kind %d instead of a pong: %w", kind, errNotPeer)
		}
	}
}
