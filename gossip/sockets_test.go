package gossip

import (
	"bytes"
	"io"
	"log"
	"net"
	"testing"

	"github.com/hashicorp/memberlist"
)

func loopbackSockets(t *testing.T) *sockets {
	t.Helper()
	s, err := openSockets("127.0.0.1", 0, log.New(io.Discard, "", 0))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Shutdown() })
	return s
}

func TestPacketsTakeOnlyTheirOwnMemory(t *testing.T) {
	s := loopbackSockets(t)
	sent := [][]byte{{}, []byte("first"), bytes.Repeat([]byte("x"), 9000), []byte("last")}
	var received [][]byte
	for _, b := range sent {
		if _, err := s.WriteToAddress(b, memberlist.Address{Addr: s.addr().String()}); err != nil {
			t.Fatal(err)
		}
		if len(b) > 0 {
			received = append(received, (<-s.PacketCh()).Buf)
		}
	}
	for i, want := range sent[1:] {
		if got := received[i]; !bytes.Equal(got, want) || cap(got) > 2*len(want) {
			t.Errorf("got %.10q in %d bytes, want %.10q", got, cap(got), want)
		}
	}
}

func TestAdvertisedAddress(t *testing.T) {
	s := loopbackSockets(t)
	for configured, want := range map[string]string{"": s.addr().String(), "192.0.2.1": "192.0.2.1:7", "2001:db8::1": "[2001:db8::1]:7"} {
		ip, port, err := s.FinalAdvertiseAddr(configured, 7)
		if got := (&net.TCPAddr{IP: ip, Port: port}).String(); err != nil || got != want {
			t.Errorf("%q: got %s, want %s; %v", configured, got, want, err)
		}
	}
	if _, _, err := s.FinalAdvertiseAddr("node-1", 7); err == nil {
		t.Error("a host name was accepted")
	}
}
