package session

import (
	"net"
	"runtime"
	"testing"
	"time"
)

// Raising a budget takes a commit that says why. The counts include the test's server.
func TestAllocationsPerRequest(t *testing.T) {
	if raceEnabled {
		t.Skip("the race detector makes pools forget")
	}
	request, response := sampleExchange()
	for _, c := range []struct {
		name    string
		clients int // they take turns on one connection
		parked  bool
		budget  float64
	}{
		{"own connection", 1, false, 0},
		{"after another client", 2, false, 11},
		{"parked, after another client", 2, true, 13},
	} {
		t.Run(c.name, func(t *testing.T) {
			n := startNode(t, newServer(t, echoServer(request, response)).Addr(), transactionPooled(1))
			var conns []net.Conn
			for range c.clients {
				conns = append(conns, n.connect(credentials()).Conn())
			}
			if c.parked {
				n.parkEarly()
			}
			got, turn := make([]byte, len(response)), 0
			allocations := testing.AllocsPerRun(200, func() {
				turn++
				if err := roundTrip(conns[turn%len(conns)], request, got); err != nil {
					t.Fatal(err)
				}
			})
			t.Log(allocations)
			if allocations > c.budget {
				t.Errorf("%v allocations; the budget is %v", allocations, c.budget)
			}
		})
	}
}

// parkEarly makes every pause of a client count as long, without starting the sweep.
func (n *node) parkEarly() {
	n.t.Helper()
	if runtime.GOOS != "linux" {
		n.t.Skip("sessions are parked on Linux only")
	}
	n.srv.parker.SetDelay(time.Nanosecond)
	n.t.Cleanup(n.srv.StopParking)
}
