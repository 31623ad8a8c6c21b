package rawio_test

import (
	"bytes"
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"time"

	"sluice.internal/sluice.git/internal/netio/rawio"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/tds/tdstest"
)

func pair(t *testing.T) (wrapped net.Conn, other *net.TCPConn) {
	a, b := tdstest.Pair(t)
	w := rawio.Wrap(a)
	if w == net.Conn(a) && rawio.Supported {
		t.Fatal("it was not wrapped")
	}
	if rawio.Unwrap(w) != net.Conn(a) {
		t.Fatal("it is lost in its wrapper")
	}
	return w, b
}

// A write that exceeds the socket buffer arrives complete, even if the peer reads slowly.
func TestWritesWaitForRoom(t *testing.T) {
	w, other := pair(t)
	sent := bytes.Repeat([]byte("0123456789abcdef"), 1<<20)
	done := make(chan error, 1)
	go func() {
		n, err := w.Write(sent)
		if err == nil && n != len(sent) {
			err = io.ErrShortWrite
		}
		_ = w.Close()
		done <- err
	}()
	got, err := io.ReadAll(other)
	if err != nil || !bytes.Equal(got, sent) {
		t.Errorf("%d bytes of %d, %v", len(got), len(sent), err)
	}
	if err := <-done; err != nil {
		t.Error(err)
	}
}

func TestReads(t *testing.T) {
	w, other := pair(t)
	b := make([]byte, 10)
	if n, err := w.Read(nil); n != 0 || err != nil {
		t.Errorf("into nothing: %d, %v", n, err)
	}
	_ = w.SetReadDeadline(time.Now().Add(time.Millisecond))
	n, err := w.Read(b)
	var temporary interface{ Temporary() bool }
	if n != 0 || !errors.Is(err, os.ErrDeadlineExceeded) || !errors.As(err, &temporary) || !temporary.Temporary() {
		t.Errorf("after the deadline: %d, %v", n, err) // TLS can continue only after a temporary error
	}
	_ = w.SetReadDeadline(time.Time{})
	if _, err := other.Write([]byte("hello")); err != nil {
		t.Fatal(err)
	}
	if n, err := w.Read(b); err != nil || string(b[:n]) != "hello" {
		t.Errorf("%q, %v", b[:n], err)
	}
	_ = other.CloseWrite()
	if n, err := w.Read(b); n != 0 || !errors.Is(err, io.EOF) {
		t.Errorf("at the end: %d, %v", n, err)
	}
	_ = other.SetLinger(0)
	_ = other.Close()
	testwait.Until(t, "the reset arrives", func() bool {
		_, err = w.Write(b)
		return err != nil
	})
	if !errors.Is(err, syscall.EPIPE) && !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("to nobody: %v", err)
	}
	_ = w.Close()
	if _, err := w.Read(b); !errors.Is(err, net.ErrClosed) {
		t.Errorf("after the close: %v", err)
	}
}
