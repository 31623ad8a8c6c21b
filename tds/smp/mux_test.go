package smp

import (
	"bytes"
	"errors"
	"io"
	"net"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/tds"
)

// pair returns both ends of a connection over TCP.
func pair(t *testing.T, limit int) (client, server *Mux) {
	t.Helper()
	a, b := sockets(t)
	client, server = New(a, Client, limit), New(b, Server, limit)
	t.Cleanup(func() { _, _ = client.Close(), server.Close() })
	return client, server
}

func sockets(t *testing.T) (a, b net.Conn) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if a, err = net.Dial("tcp", l.Addr().String()); err != nil {
		t.Fatal(err)
	}
	if b, err = l.Accept(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = a.Close(), b.Close() })
	return a, b
}

func message(payload []byte) []byte {
	return tds.AppendMessage(nil, tds.PacketSQLBatch, 0, 0, tds.MinPacketSize, payload)
}

// open opens a session and returns both ends.
func open(t *testing.T, client, server *Mux) (c, s *Session) {
	t.Helper()
	c, err := client.Open()
	if err != nil {
		t.Fatal(err)
	}
	if s, err = server.Accept(); err != nil {
		t.Fatal(err)
	}
	if c.ID() != s.ID() {
		t.Fatalf("session %d is %d at the other end", c.ID(), s.ID())
	}
	return c, s
}

func TestSessionsEchoAtOnce(t *testing.T) {
	client, server := pair(t, 0)
	var all sync.WaitGroup
	for i := range 20 {
		c, s := open(t, client, server)
		all.Go(func() { // echoes the data, which is many times the flow-control window
			if _, err := io.Copy(s, s); err != nil {
				t.Error(err)
			}
			_ = s.Close()
		})
		all.Go(func() {
			want := bytes.Repeat([]byte{byte(i)}, 100_000)
			all.Go(func() {
				if _, err := c.Write(message(want)); err != nil {
					t.Error(err)
				}
			})
			m, err := tds.ReadMessage(c, nil, 1<<20)
			if err != nil || !bytes.Equal(m.Payload, want) {
				t.Errorf("session %d: %d bytes, %v", i, len(m.Payload), err)
			}
			_ = c.Close()
		})
	}
	all.Wait()
	for _, m := range []*Mux{client, server} {
		waitFor(t, m, func() bool { return m.state.Open() == 0 && len(m.sessions) == 0 })
	}
}

// waitFor waits until a condition on the mux is true.
func waitFor(t *testing.T, m *Mux, holds func() bool) {
	t.Helper()
	testwait.Until(t, "the multiplexer reaches the expected state", func() bool {
		m.mu.Lock()
		defer m.mu.Unlock()
		return holds()
	})
}

func TestSessionThatNobodyReadsHoldsUpNoOther(t *testing.T) {
	client, server := pair(t, 0)
	idle, unread := open(t, client, server)
	busy, other := open(t, client, server)
	stuck := make(chan error, 1)
	_ = idle.SetWriteDeadline(time.Now().Add(50 * time.Millisecond))
	go func() {
		_, err := idle.Write(message(make([]byte, 100_000)))
		stuck <- err
	}()
	if err := <-stuck; !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatal(err)
	}
	server.mu.Lock()
	if n := len(unread.packets); n > Window {
		t.Errorf("%d packets are held", n)
	}
	server.mu.Unlock()
	if _, err := busy.Write(message([]byte("hello"))); err != nil {
		t.Fatal(err)
	}
	if m, err := tds.ReadMessage(other, nil, 100); err != nil || string(m.Payload) != "hello" {
		t.Fatalf("%q, %v", m.Payload, err)
	}
}

func TestEnds(t *testing.T) {
	client, server := pair(t, 0)
	c, s := open(t, client, server)
	_ = s.SetReadDeadline(time.Now().Add(time.Millisecond))
	if _, err := s.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Error("after its deadline:", err)
	}
	_ = s.SetReadDeadline(time.Time{})
	_, _ = c.Write(message([]byte("last")))
	_ = c.Close()
	if m, err := tds.ReadMessage(s, nil, 100); err != nil || string(m.Payload) != "last" {
		t.Errorf("what came before the end: %q, %v", m.Payload, err)
	}
	if _, err := s.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Error("after the end:", err)
	}
	if _, err := c.Write(message(nil)); !errors.Is(err, net.ErrClosed) {
		t.Error("after our own end:", err)
	}
	c, s = open(t, client, server)
	_ = server.Close()
	if _, err := c.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Error("after the connection's end:", err)
	}
	if _, err := s.Read(make([]byte, 1)); !errors.Is(err, net.ErrClosed) {
		t.Error("after closing it:", err)
	}
	if _, err := server.Accept(); !errors.Is(err, net.ErrClosed) {
		t.Error("accepting:", err)
	}
}

func TestWhoBreaksTheRulesIsHungUpOn(t *testing.T) {
	for name, c := range map[string]struct {
		send []byte
		why  string
	}{
		"no frame":          {tds.AppendMessage(nil, tds.PacketSQLBatch, 0, 0, 4096, make([]byte, 20)), "begins with 0x01"},
		"no such session":   {Header{Flag: Data, Session: 1, Length: HeaderSize + 8, Seq: 1}.Append(nil), "not open"},
		"too many sessions": {Header{Flag: Syn, Session: 1, Length: HeaderSize}.Append(Header{Flag: Syn, Length: HeaderSize}.Append(nil)), "more than 1"},
	} {
		t.Run(name, func(t *testing.T) {
			peer, ours := sockets(t)
			m := New(ours, Server, 1)
			defer func() { _ = m.Close() }()
			if _, err := peer.Write(c.send); err != nil {
				t.Fatal(err)
			}
			_ = peer.SetReadDeadline(time.Now().Add(10 * time.Second))
			if _, err := io.ReadAll(peer); errors.Is(err, os.ErrDeadlineExceeded) {
				t.Fatal("the connection stays open")
			}
			if err := m.Err(); !errors.Is(err, ErrProtocol) || !strings.Contains(err.Error(), c.why) {
				t.Errorf("%v instead of %q", err, c.why)
			}
		})
	}
}
