package testport

import (
	"net"
	"testing"
)

// Among this many random ports, some would almost certainly repeat.
func TestPortIsNotAssignedAgain(t *testing.T) {
	reserved := map[string]bool{}
	for range 300 {
		addr := Reserve(t)
		if reserved[addr] {
			t.Fatalf("%s was assigned twice", addr)
		}
		reserved[addr] = true
	}
}

func TestServerCanBindThePort(t *testing.T) {
	addr := Reserve(t)
	if c, err := net.Dial("tcp", addr); err == nil {
		c.Close()
		t.Fatalf("%s accepts connections without a server", addr)
	}
	l, err := net.Listen("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	l.Close()
}
