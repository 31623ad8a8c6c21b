package fleet_test

import (
	"net"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
)

// Nodes can connect to each other over IPv6.
func TestFleetOfIPv6(t *testing.T) {
	l, err := net.Listen("tcp", "[::1]:0")
	if err != nil {
		t.Skipf("this machine has no IPv6 loopback: %v", err)
	}
	l.Close()
	for _, advertised := range []string{"::1", ""} {
		t.Run("advertised "+advertised, func(t *testing.T) {
			r := nodetest.NewFleet(t, 8, "node-1")
			for _, name := range []string{"node-1", "node-2"} {
				c := r.Config(name)
				c.Gossip.BindAddr, c.Gossip.AdvertiseAddr = "::1", advertised
				r.Start(c)
			}
			nodetest.Eventually(t, "both nodes have a link to the other", func() bool {
				for _, n := range r.Nodes {
					connected, _ := n.Metric(t, "proxy_peers_connected")
					received, _ := n.Metric(t, `proxy_peer_messages_total{direction="in"}`)
					if connected != 1 || received == 0 {
						return false
					}
				}
				return true
			})
		})
	}
}
