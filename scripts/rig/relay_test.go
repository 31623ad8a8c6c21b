package rig

import (
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"time"

	"sluice.internal/sluice.git/sandbox"
)

// startRelayedServer starts a server behind a relay.
func startRelayedServer(t *testing.T) (relay *Relay, accept func() *net.TCPConn) {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = ln.Close() })
	relay, err = startRelay("127.0.0.1", ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := relay.Close(); err != nil {
			t.Error(err)
		}
	})
	return relay, func() *net.TCPConn {
		c, err := ln.Accept()
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = c.Close() })
		_ = c.SetDeadline(time.Now().Add(10 * time.Second))
		return c.(*net.TCPConn)
	}
}

func dialRelay(t *testing.T, r *Relay) *net.TCPConn {
	t.Helper()
	c, err := net.Dial("tcp", r.Address())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	_ = c.SetDeadline(time.Now().Add(10 * time.Second))
	return c.(*net.TCPConn)
}

// Data arrives delayed and in order, even if its sender has disconnected.
func TestRelayIsLate(t *testing.T) {
	relay, accept := startRelayedServer(t)
	client := dialRelay(t, relay)
	server := accept()
	const delay = 60 * time.Millisecond
	relay.Link.Set(sandbox.Shape{Delay: delay, Jitter: delay / 2})
	start := time.Now()
	for _, word := range []string{"one ", "two ", "three"} {
		if _, err := client.Write([]byte(word)); err != nil {
			t.Fatal(err)
		}
	}
	if err := client.Close(); err != nil {
		t.Fatal(err)
	}
	got, err := io.ReadAll(server)
	if err != nil || string(got) != "one two three" {
		t.Errorf("%q, %v", got, err)
	}
	if took := time.Since(start); took < delay/2 {
		t.Errorf("it took %v", took)
	}
}

func TestRelayCarriesAnswersAndEnds(t *testing.T) {
	relay, accept := startRelayedServer(t)
	client := dialRelay(t, relay)
	server := accept()
	if _, err := server.Write([]byte("answer")); err != nil {
		t.Fatal(err)
	}
	if err := server.Close(); err != nil {
		t.Fatal(err)
	}
	if got, err := io.ReadAll(client); err != nil || string(got) != "answer" {
		t.Errorf("%q, %v", got, err)
	}
}

// If the server is unreachable, the connection is closed instead of hanging.
func TestRelayToNobody(t *testing.T) {
	relay, err := startRelay("127.0.0.1", "127.0.0.1:1")
	if err != nil {
		t.Fatal(err)
	}
	defer relay.Close() //nolint:errcheck // nothing is pending
	client, err := net.Dial("tcp", relay.Address())
	if err != nil {
		return // the reset arrived during the dial
	}
	defer client.Close() //nolint:errcheck // it has been reset
	_ = client.SetDeadline(time.Now().Add(10 * time.Second))
	if _, err := client.Read(make([]byte, 1)); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		t.Error("there was an answer")
	}
}
