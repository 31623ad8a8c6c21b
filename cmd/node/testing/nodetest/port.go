package nodetest

import (
	"math/rand/v2"
	"net"
	"strconv"
	"testing"
)

// The kernel does not assign these ports to outgoing connections or to listeners on port 0, so they
// stay free while a node restarts. The next higher range belongs to scripts/rig.
const (
	firstPort = 15000
	lastPort  = 20000
)

// Port reserves a TCP port on 127.0.0.1, for a server that the test stops and restarts.
func Port(t *testing.T) int {
	t.Helper()
	for range 2000 {
		port := firstPort + rand.IntN(lastPort-firstPort)
		// Binding the same UDP port marks it as reserved for other tests.
		mark, err := net.ListenPacket("udp", loopbackAddr(port))
		if err != nil {
			continue
		}
		l, err := net.Listen("tcp", loopbackAddr(port))
		if err != nil {
			_ = mark.Close()
			continue
		}
		_ = l.Close()
		t.Cleanup(func() { _ = mark.Close() })
		return port
	}
	t.Fatal("no free port on 127.0.0.1")
	return 0
}

func loopbackAddr(port int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(port)) }
