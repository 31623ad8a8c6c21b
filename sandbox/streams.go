package sandbox

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/smp"
)

// A login with MARS has several streams of requests and one engine session: its
// transaction, temporary tables and settings belong to all of them. Requests run one at
// a time, each to completion. SQL Server interleaves some requests, but no client can
// rely on that: there, too, a batch starts with the state of the last completed batch.

// maxStreams is how many streams a login may have open.
const maxStreams = 1024

// streams are the MARS streams of one login. It is nil without MARS.
type streams struct {
	turn chan struct{} // semaphore, held by the running request
	wg   sync.WaitGroup

	mu  sync.Mutex
	all map[*session]struct{}
}

func newStreams() *streams {
	return &streams{turn: make(chan struct{}, 1), all: map[*session]struct{}{}}
}

func (m *streams) each(f func(*session)) {
	if m == nil {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for s := range m.all {
		f(s)
	}
}

// runStreams serves all streams until the connection ends.
func (s *session) runStreams() error {
	in := s.conn.stream
	if s.conn.encrypted {
		in = &frameRules{Conn: in}
	}
	mux := smp.New(in, smp.Server, maxStreams)
	var failed error
	var once sync.Once
	fail := func(err error) {
		once.Do(func() { failed = err })
		_ = mux.Close()
	}
	for {
		link, err := mux.Accept()
		if err != nil {
			fail(err)
			break
		}
		s.streams.wg.Go(func() {
			if err := s.serveStream(link); err != nil {
				fail(err)
			}
		})
	}
	s.streams.wg.Wait()
	return failed
}

// serveStream serves one stream to its end. An error ends all streams.
func (s *session) serveStream(link *smp.Session) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("sandbox: panic in a stream: %v", p)
		}
	}()
	c := *s.conn
	c.stream = &bufferedStream{Conn: link}
	t := &session{
		conn: &c, in: newPacketReader(link), engine: s.engine, version: s.version, packetSize: s.packetSize,
		spid: s.spid, encryption: s.encryption, streams: s.streams,
	}
	t.ctx, t.cancel = context.WithCancelCause(c.srv.ctx)
	t.in.watch = newWatch(t.in, &c.srv.watchdog, t.handleInput)
	t.in.applyNegotiated(t.packetSize, t.version.AtLeast(tds.V73A))
	t.out = newResponseWriter(&c, t.spid, t.packetSize)
	t.sink.ses, t.sink.out = t, t.out
	s.streams.mu.Lock()
	s.streams.all[t] = struct{}{}
	s.streams.mu.Unlock()
	defer func() {
		_ = link.Close()
		t.in.watch.disarm()
		t.in.watch.collect()
		t.cancel(errGone)
		s.streams.mu.Lock()
		delete(s.streams.all, t)
		s.streams.mu.Unlock()
	}()
	if err := t.run(); !errors.Is(err, io.EOF) && !errors.Is(err, errGone) && !errors.Is(err, io.ErrClosedPipe) {
		return err
	}
	return nil // the client has ended the stream
}

// enter waits until no other MARS stream of the login is running a request. It then buffers this
// stream's output until session.leave. A direct write could block all streams, because the client
// may not read this stream until another one has responded.
func (s *session) enter(ctx context.Context) error {
	if s.streams == nil {
		return nil
	}
	select {
	case s.streams.turn <- struct{}{}:
	default:
		s.in.watch.arm()
		select {
		case s.streams.turn <- struct{}{}:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	s.conn.stream.(*bufferedStream).holding = true
	return nil
}

func (s *session) leave() {
	if s.streams == nil {
		return
	}
	<-s.streams.turn
	if err := s.conn.stream.(*bufferedStream).release(); err != nil && s.out.err == nil {
		s.out.err = err
	}
}

// kill ends the MARS connection, immediately if no stream has a request running.
func (m *streams) kill(c *conn) {
	busy := false
	m.each(func(s *session) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.killed = true
		busy = busy || s.busy
		s.cancel(errKilled)
	})
	if !busy {
		c.abort()
		return
	}
	_ = c.raw.SetDeadline(time.Now().Add(killGrace))
}

// bufferedStream is a stream whose writes can be buffered and sent later. Only one goroutine writes.
type bufferedStream struct {
	net.Conn
	holding bool
	held    []byte
}

func (h *bufferedStream) Write(b []byte) (int, error) {
	if h.holding {
		h.held = append(h.held, b...)
		return len(b), nil
	}
	return h.Conn.Write(b)
}

func (h *bufferedStream) release() error {
	held := h.held
	h.holding, h.held = false, nil
	if len(held) == 0 {
		return nil
	}
	_, err := h.Conn.Write(held)
	return err
}

// frameRules is like recordRules, but for MARS frames: no TLS record may cross the end of a frame.
type frameRules struct {
	net.Conn
	buf  []byte // unread bytes of the last record
	room [smp.MaxFrame + 1]byte
	left int // remaining bytes of the current frame
}

func (r *frameRules) Read(b []byte) (int, error) {
	if len(r.buf) == 0 {
		n, err := r.Conn.Read(r.room[:])
		if n == 0 {
			return 0, err
		}
		if r.buf = r.room[:n]; r.left == 0 {
			h, err := smp.ParseHeader(r.buf)
			if err != nil {
				return 0, fmt.Errorf("%w: a TLS record begins with no frame: %w", errProtocol, err)
			}
			r.left = h.Length
		}
		if r.left -= n; r.left < 0 {
			return 0, fmt.Errorf("%w: a TLS record holds more than a frame", errProtocol)
		}
	}
	n := copy(b, r.buf)
	r.buf = r.buf[n:]
	return n, nil
}
