package gossip

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"time"
)

// inbound is a connection on which a peer sends. done is closed when its goroutine will
// deliver no more messages.
type inbound struct {
	conn net.Conn
	done chan struct{}
}

const acceptPause = 50 * time.Millisecond

func (l *Links) accept() {
	for {
		conn, err := l.listener.Accept()
		if err != nil {
			if l.ctx.Err() != nil || errors.Is(err, net.ErrClosed) {
				return
			}
			// The usual cause is the file descriptor limit.
			l.log.Warn("gossip: failed to accept peer link", "err", err)
			if !await(l.ctx, time.After(acceptPause)) {
				return
			}
			continue
		}
		select {
		case l.helloSlots <- struct{}{}:
		default:
			conn.Close() // a real peer will retry
			continue
		}
		l.wg.Go(func() { l.receive(conn) })
	}
}

// receive exchanges hellos on an accepted connection and serves it until it closes.
func (l *Links) receive(raw net.Conn) {
	end := context.AfterFunc(l.ctx, func() { raw.Close() })
	defer end()
	defer raw.Close()
	conn, theirs, err := l.acceptHandshake(raw)
	<-l.helloSlots
	if err != nil {
		if l.ctx.Err() == nil {
			l.problems.rejected.Add(1)
			l.noteMismatch(hostOf(raw), err)
		}
		return
	}
	if theirs.call {
		l.serveCalls(theirs.id, conn)
		return
	}
	p, in, err := l.attach(theirs.id, conn)
	if err != nil {
		l.log.Warn("gossip: peer link rejected", "peer", theirs.id, "err", err)
		return
	}
	err = l.read(p, conn)
	close(in.done)
	l.mu.Lock()
	if p.in == in {
		p.in = nil
	}
	l.mu.Unlock()
	if l.ctx.Err() == nil && !errors.Is(err, io.EOF) && !errors.Is(err, net.ErrClosed) {
		p.fail(fmt.Errorf("inbound: %w", err))
	}
}

func hostOf(c net.Conn) string {
	host, _, err := net.SplitHostPort(c.RemoteAddr().String())
	if err != nil {
		return c.RemoteAddr().String()
	}
	return host
}

// acceptHandshake performs the accepting side of the handshake, and returns the dialer's hello.
// It sends our hello before checking theirs, so that both sides can report a mismatch.
func (l *Links) acceptHandshake(conn net.Conn) (_ net.Conn, _ hello, err error) {
	if err := conn.SetDeadline(time.Now().Add(helloTimeout)); err != nil {
		return nil, hello{}, err
	}
	if l.tls != nil {
		c := tls.Server(conn, l.tls)
		if err := c.HandshakeContext(l.ctx); err != nil {
			return nil, hello{}, handshakeError(err)
		}
		conn = c
	}
	theirs, err := readHello(conn)
	if err != nil {
		return nil, hello{}, err
	}
	if _, err := conn.Write(l.hello.frame()); err != nil {
		return nil, hello{}, fmt.Errorf("greet: %w", err)
	}
	if err := l.hello.check(theirs); err != nil {
		return nil, hello{}, err
	}
	return conn, theirs, nil
}

// attach makes conn the peer's inbound connection. It first closes any older one and
// waits for its reader, so that messages of the two are not interleaved.
func (l *Links) attach(from string, conn net.Conn) (*peer, *inbound, error) {
	in := &inbound{conn: conn, done: make(chan struct{})}
	l.mu.Lock()
	p, err := l.peer(from)
	if err != nil {
		l.mu.Unlock()
		return nil, nil, err
	}
	old := p.in
	p.in = in
	l.mu.Unlock()
	if old != nil {
		old.conn.Close()
		<-old.done
	}
	return p, in, nil
}

// read delivers messages and answers pings.
func (l *Links) read(p *peer, conn net.Conn) error {
	r := bufio.NewReaderSize(conn, linkBuffer)
	pong := appendFrameHeader(nil, framePong, 0)
	for {
		if err := conn.SetReadDeadline(time.Now().Add(idleTimeout)); err != nil {
			return err
		}
		kind, data, err := readFrame(r, maxMessage)
		if err != nil {
			return err
		}
		switch kind {
		case frameMessage:
			p.received.Add(1)
			p.bytesReceived.Add(uint64(len(data)))
			p.lastUsed.Store(time.Now())
			l.cfg.Handle(p.id, data)
		case framePing:
			if err := conn.SetWriteDeadline(time.Now().Add(writeTimeout)); err != nil {
				return err
			}
			if _, err := conn.Write(pong); err != nil {
				return err
			}
		default:
			return fmt.Errorf("frame of kind %d: %w", kind, errNotPeer)
		}
	}
}
