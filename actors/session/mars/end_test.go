package mars

import (
	"bytes"
	"errors"
	"net"
	"sync"
	"testing"
	"time"

	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/smp"
	"sluice.internal/sluice.git/tds/tdstest"
)

// client is a session that serves no requests.
type client struct {
	conn    net.Conn
	refused int
}

func (*client) Go(f func())                 { go f() }
func (*client) Ended() bool                 { return false }
func (c *client) Disconnect()               { _ = c.conn.Close() }
func (*client) Flushed()                    {}
func (*client) Version() tds.Version        { return tds.V74 }
func (*client) StopWaiting()                {}
func (*client) Branch(*Lane, []byte) Branch { return nil }

func (*client) Message(body []byte) []byte {
	return tds.AppendMessage(nil, tds.PacketReply, 0, 0, tds.DefaultPacketSize, body)
}

func (c *client) Refusal(tds.PacketType, []byte) []byte {
	c.refused++
	return tds.Done{Status: tds.DoneError}.Append(nil, tds.V74)
}

// newFramedConn returns a MARS connection that is past its login.
func newFramedConn(conn net.Conn) (*Conn, *client) {
	c := &client{conn: conn}
	m := New(conn, c, newMemory(1<<20)).mars
	m.framed = true
	return m, c
}

// Closing a client frees its buffers and wakes the goroutines that wait for it, even if
// none is reading its connection.
func TestClosingAClientWithMARSFreesWhatItHolds(t *testing.T) {
	conn, _ := tdstest.Pair(t)
	m, _ := newFramedConn(conn)
	m.mu.Lock()
	m.reserve(1000)
	m.receiving = true // simulates the state after a panic in the reader
	m.mu.Unlock()
	branch, done := &Lane{Conn: conn, mars: m, branch: true, stream: &stream{}}, make(chan error)
	go func() {
		_, err := branch.Read(make([]byte, 1))
		done <- err
	}()
	_ = m.main.Close()
	select {
	case err := <-done:
		if !errors.Is(err, net.ErrClosed) {
			t.Error(err)
		}
	case <-time.After(time.Minute):
		t.Fatal("a request on a branch waits for a client that is gone")
	}
	if held := m.memory.usedBytes.Load(); held != 0 {
		t.Errorf("%d bytes are held for nobody", held)
	}
}

// A client that does not read cannot make the node queue unlimited control frames.
func TestFramesWithoutDataAreBounded(t *testing.T) {
	conn, other := tdstest.Pair(t)
	m, _ := newFramedConn(conn)
	m.flushing = true // simulates a blocked write to a client that does not read
	var b []byte
	for range 2 * maxControlFrames {
		b = smp.Header{Flag: smp.Syn, Length: smp.HeaderSize, Window: smp.Window}.Append(b)
		b = smp.Header{Flag: smp.Fin, Length: smp.HeaderSize, Window: smp.Window}.Append(b)
	}
	var writing sync.WaitGroup
	writing.Go(func() {
		_, _ = other.Write(b)
		_ = other.CloseWrite()
	})
	err := error(nil)
	for err == nil {
		err = m.readFrame()
	}
	_ = conn.Close()
	writing.Wait()
	if !errors.Is(err, smp.ErrProtocol) || len(m.control) > maxControlFrames+1 {
		t.Errorf("%v, with %d frames", err, len(m.control))
	}
}

// Queued requests use bounded memory, however many a client sends.
func TestRequestsThatWaitAreBounded(t *testing.T) {
	conn, _ := tdstest.Pair(t)
	m, c := newFramedConn(conn)
	m.main.stream = new(stream) // this stream occupies the main lane, so all others must queue
	packet := make([]byte, tds.MaxPacketSize)
	packet[0] = byte(tds.PacketSQLBatch)
	rowCount := bytes.Clone(packet)
	rowCount[1] = byte(tds.StatusEOM)
	m.mu.Lock()
	defer m.mu.Unlock()
	for id := range uint16(maxStreams) {
		for _, b := range [][]byte{packet, packet, packet, rowCount} {
			m.handlePacket(m.streamByID(id+1), b)
		}
	}
	if got := m.queuedBytes(); got > maxQueuedBytes || got < maxQueuedBytes/2 {
		t.Errorf("%d bytes wait", got)
	}
	if c.refused+len(m.waiting) != maxStreams {
		t.Errorf("%d requests wait, and %d were answered", len(m.waiting), c.refused)
	}
}

// panicking is a connection that panics.
type panicking struct{ net.Conn }

func (panicking) Read([]byte) (int, error)  { panic("read") }
func (panicking) Write([]byte) (int, error) { panic("write") }

// A panic ends only its own session, and leaves each mutex in the state that its
// deferred calls expect.
func TestPanicsInFramesAreContained(t *testing.T) {
	conn, _ := tdstest.Pair(t)
	m, _ := newFramedConn(panicking{conn})
	if err := m.state.Pass(smp.Client, smp.Header{Flag: smp.Syn, Window: smp.Window}); err != nil {
		t.Fatal(err)
	}
	for what, f := range map[string]func(){
		"read": func() { _, _ = m.main.Read(make([]byte, 1)) },
		"write": func() {
			m.main.stream = &stream{}
			_, _ = m.main.Write(tds.AppendMessage(nil, tds.PacketReply, 0, 0, 4096, []byte{1}))
		},
	} {
		func() {
			defer func() {
				if v := recover(); v != what {
					t.Errorf("%v instead of %s", v, what)
				}
			}()
			f()
		}()
		if !m.mu.TryLock() || !m.sendMu.TryLock() {
			t.Fatalf("a panic of a %s leaves a lock", what)
		}
		m.sendMu.Unlock()
		m.mu.Unlock()
	}
}
